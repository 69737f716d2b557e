/**
 * The alarm that freezes a cluster while another one takes over from it. It is etcd's alarm CORRUPT, so that it works on an etcd
 * too: writes are refused, reads go on. The member id that it names belongs to no member, and marks it as a freeze. A Quorate
 * then also refuses what would be wrong once the other one takes writes: linearizable reads, renewals of leases, and changes of
 * users.
 *
 * A freeze stays after the switch. If anything cleared it, both clusters would take writes.
 */

/** "frez". The lower half of the id is random, and names one switch. */
const MARK = 0x6672657an;

/** `random` has 32 bits. */
export function freezeId(random: number): bigint {
  return (MARK << 32n) | BigInt(random >>> 0);
}

/** Whether the member id of a CORRUPT alarm says that another cluster took over, or is about to. */
export function isFreezeId(memberId: bigint): boolean {
  return memberId >> 32n === MARK;
}

/** For a cluster that finds a freeze at its source that is not its own. */
export function describeRivalFreeze(id: bigint): string {
  return `the followed cluster was frozen by another switch, with the alarm CORRUPT of member ${id}`;
}

/** An alarm as members list it among their errors. The id is decimal. */
const CORRUPT = /memberID:(\d+) alarm:CORRUPT/g;

/** Whether the errors in the status of a member name a freeze. */
export function reportsFreeze(errors: readonly string[]): boolean {
  return errors.some((text) =>
    [...text.matchAll(CORRUPT)].some(([, id = "0"]) => isFreezeId(BigInt(id))),
  );
}
