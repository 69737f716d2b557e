/** The effects of alarms and damaged data on members. */
import { isFreezeId } from "../../../src/api/freeze-alarm.ts";
import { quorumOf } from "../../../operator/cluster/model/cluster-view.ts";
import { type Disk, type Running, idOf } from "./consensus.ts";
import type { World } from "./world.ts";

/** A member that a CORRUPT alarm names rejects reads and is not ready. */
export function isCondemned({ alarms }: World, id: string): boolean {
  return alarms.has(`CORRUPT ${id}`);
}

/** In a frozen cluster all members reject linearizable reads, and stay ready. */
export function isMuted(world: World, id: string): boolean {
  return isCondemned(world, id) || [...world.alarms].some(isFreeze);
}

/** `raised`: as `CORRUPT id`. */
export function isFreeze(raised: string): boolean {
  const [, id = ""] = raised.split(" ");
  return isFreezeId(BigInt(`0x${id}`));
}

/** A copy has the data of the member `from`, whether that is right or wrong. */
export function inherit({ odd }: World, disk: Disk, from: string): void {
  disk.snapshots = (disk.snapshots ?? 0) + 1;
  if (odd.has(from)) odd.add(idOf(disk));
  else odd.delete(idOf(disk));
}

/** What a member answers when it is asked for its hash. */
export function testimonyOf(
  { odd }: World,
  disk: Disk,
): { hash: number; isWitness: boolean; copyId: string } {
  const { snapshots = 0 } = disk;
  const id = idOf(disk);
  return { hash: odd.has(id) ? 2 : 1, isWitness: snapshots === 0, copyId: `${id}${snapshots}` };
}

/** Any alarm stops writes. */
export function refusesWrites({ alarms }: World): boolean {
  return alarms.size > 0;
}

/**
 * After a quorum recovery the survivor has a new ID in this model. Only its own alarms remain, and its history is the valid one.
 */
export function leaveOnly({ alarms, odd, sizes }: World, before: string, after: string): void {
  const kept = [...alarms].filter(
    (raised) => /^\S+ 0$/.test(raised) || raised.endsWith(` ${before}`),
  );
  alarms.clear();
  for (const raised of kept) alarms.add(raised.replace(` ${before}`, ` ${after}`));
  odd.delete(before);
  const size = sizes.get(before);
  if (size !== undefined) sizes.set(after, size);
}

/** Voters with all entries, if the cluster can lose any one of them for good and keep a healthy quorum. Otherwise empty. */
export function spareVoters(world: World): readonly Running[] {
  for (const lineage of world.lineages.values()) {
    const voters = lineage.seats.filter(({ learner }) => !learner);
    if (lineage.leader === null || voters.length < 3) continue;
    const ids = new Set(voters.map(({ id }) => id));
    const whole = world.running(lineage).filter(({ disk }) => {
      const id = idOf(disk);
      const isSound = !world.odd.has(id) && !isMuted(world, id);
      return ids.has(id) && isSound && disk.index === lineage.entries.length;
    });
    if (whole.length - 1 >= quorumOf(voters.length)) return whole;
  }
  return [];
}
