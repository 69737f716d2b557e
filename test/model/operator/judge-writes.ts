/**
 * operator-15: each acknowledged write is on some copy that is kept, unless a fault or a person has destroyed it. Only a deletion
 * by the operator can break that, so each one is checked as it happens. `StoredBackups.onExpire` does the same for backups.
 */
import type { Journal } from "../../../operator/cluster/model/journal.ts";
import { isTerminating } from "../../../operator/cluster/model/kube-types.ts";
import { PERSISTENT_VOLUME_CLAIM } from "../../../operator/kube/resources.ts";
import { type Disk, idOf, writesOf } from "./consensus.ts";
import type { World } from "./world.ts";

/** A disk that is damaged, or whose data is wrong, has none. */
function writesOn({ lineages, odd }: World, disk: Disk): ReadonlySet<number> {
  const lineage = lineages.get(disk.identity?.clusterId.toString(16) ?? "");
  const isCopy = lineage !== undefined && !disk.isDamaged && !odd.has(idOf(disk));
  return new Set(isCopy ? writesOf(lineage.entries.slice(0, disk.index)) : []);
}

/** Returns the acknowledged writes that no kept disk has once this claim is deleted. */
export function writesLostWith(
  world: World,
  uid: string,
  acknowledged: readonly number[],
): readonly number[] {
  const disk = world.disks.get(uid);
  const lineage = world.lineages.get(disk?.identity?.clusterId.toString(16) ?? "");
  if (disk === undefined || lineage?.isGivenUp !== false) return [];
  const others = world.api.store
    .all(PERSISTENT_VOLUME_CLAIM)
    .filter((claim) => claim.metadata.uid !== uid && !isTerminating(claim))
    .flatMap(({ metadata }) => world.disks.get(metadata.uid ?? "") ?? [])
    .map((other) => writesOn(world, other));
  const held = writesOn(world, disk);
  return acknowledged.filter((write) => held.has(write) && !others.some((each) => each.has(write)));
}

/** Returns the IDs of members with the right data that wrong data has outvoted. No fault makes a majority wrong at once. */
export function wronglyOutvoted({ odd }: World, { comparison }: Journal): readonly string[] {
  const { groups = [], outvoted = [] } = comparison?.mismatch ?? {};
  const winners = groups.flat().filter((id) => !outvoted.includes(id));
  return winners.every((id) => odd.has(id)) ? outvoted.filter((id) => !odd.has(id)) : [];
}
