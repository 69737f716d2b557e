/**
 * Defines the alarm that freezes a cluster during a switch, in which another cluster takes over from it. The alarm is etcd's
 * CORRUPT, so that it also works on etcd: writes are rejected, and reads continue. The alarm names a member id that belongs to no
 * member, which identifies it as a freeze. A frozen Quorate cluster also rejects the requests that would be wrong once the other
 * cluster accepts writes: linearizable reads, renewals of leases, and changes of users.
 *
 * A freeze stays after the switch. If anything cleared it, both clusters would take writes.
 */
import { type AlarmMember, AlarmType } from "./gen/maintenance.ts";

/** The upper half of a freeze's member id: "frez" in ASCII. The lower half is random, and identifies one switch. */
const FREEZE_ID_PREFIX = 0x6672657an;

/** Returns the member id for a new freeze. `random` has 32 bits. */
export function freezeId(random: number): bigint {
  return (FREEZE_ID_PREFIX << 32n) | BigInt(random >>> 0);
}

/** Whether the member id of a CORRUPT alarm says that another cluster took over, or is about to. */
export function isFreezeId(memberId: bigint): boolean {
  return memberId >> 32n === FREEZE_ID_PREFIX;
}

export function isFreeze({ alarm, memberId }: AlarmMember): boolean {
  return alarm === AlarmType.corrupt && isFreezeId(memberId);
}

/**
 * Returns the message for a cluster that cannot take over, because the cluster that it follows is already frozen for another
 * switch. `id` is the member id of that freeze.
 */
export function describeRivalFreeze(id: bigint): string {
  return `the followed cluster was frozen by another switch, with the alarm CORRUPT of member ${id}`;
}

/** An alarm as members list it among their errors. The id is decimal. */
const CORRUPT_ALARM_PATTERN = /memberID:(\d+) +alarm:CORRUPT/g;

/** Whether the errors in the status of a member name a freeze. */
export function reportsFreeze(errors: readonly string[]): boolean {
  return errors.some((text) =>
    [...text.matchAll(CORRUPT_ALARM_PATTERN)].some(([, id = "0"]) => isFreezeId(BigInt(id))),
  );
}

/** Whether those errors name a CORRUPT alarm that is no freeze. etcd leaves out the member id if it is 0. */
export function reportsCorruption(errors: readonly string[]): boolean {
  return errors.some((text) => text.includes("alarm:CORRUPT") && !reportsFreeze([text]));
}
