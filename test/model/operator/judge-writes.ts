/**
 * operator-15: each acknowledged write is on some copy that is kept, unless a fault or a person has destroyed it. Only a deletion
 * by the operator or a seed can break that, so each is checked as it happens. `StoredBackups.onExpire` does the same for backups.
 */
import type { Journal } from "../../../operator/cluster/model/journal.ts";
import { isTerminating } from "../../../operator/cluster/model/kube-types.ts";
import { PERSISTENT_VOLUME_CLAIM } from "../../../operator/kube/resources.ts";
import { type Disk, idOf, writesOf } from "./consensus.ts";
import type { World } from "./world.ts";

/** Includes what is set aside. A member whose data is damaged or wrong has no writes of its own. */
function writesOn({ lineages, odd }: World, disk: Disk): readonly number[] {
  const lineage = lineages.get(disk.identity?.clusterId.toString(16) ?? "");
  const isCopy = lineage !== undefined && !disk.isDamaged && !odd.has(idOf(disk));
  const own = isCopy ? writesOf(lineage.entries.slice(0, disk.index)) : [];
  return [own, ...(disk.setAside?.values() ?? [])].flat();
}

/** Returns the writes on all claims that are not being deleted, except for the claim with this UID. */
export function keptWrites(world: World, except: string | null = null): ReadonlySet<number> {
  const disks = world.api.store
    .all(PERSISTENT_VOLUME_CLAIM)
    .filter((claim) => claim.metadata.uid !== except && !isTerminating(claim))
    .flatMap(({ metadata }) => world.disks.get(metadata.uid ?? "") ?? []);
  return new Set(disks.flatMap((disk) => writesOn(world, disk)));
}

/** Returns the acknowledged writes that no kept disk has once this claim is deleted, and that no followed cluster has either. */
export function writesLostWith(
  world: World,
  uid: string,
  acknowledged: readonly number[],
): readonly number[] {
  const disk = world.disks.get(uid);
  const lineage = world.lineages.get(disk?.identity?.clusterId.toString(16) ?? "");
  if (disk === undefined || lineage?.isGivenUp !== false) return [];
  const [held, kept] = [new Set(writesOn(world, disk)), keptWrites(world, uid)];
  return [...acknowledged, ...world.source.lost].filter((id) => held.has(id) && !kept.has(id));
}

/** Returns the IDs of members with the right data that wrong data has outvoted. No fault makes a majority wrong at once. */
export function wronglyOutvoted({ odd }: World, { comparison }: Journal): readonly string[] {
  const { groups = [], outvoted = [] } = comparison?.mismatch ?? {};
  const winners = groups.flat().filter((id) => !outvoted.includes(id));
  return winners.every((id) => odd.has(id)) ? outvoted.filter((id) => !odd.has(id)) : [];
}
