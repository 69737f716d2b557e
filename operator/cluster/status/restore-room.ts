/** Finds out, before anyone needs a restore, whether the first member's volume has room for one beside the present data. */
import { restoreSpaceBytes } from "../../../src/backup/transfer/space.ts";
import { roundedQuantity } from "../../api/quantity.ts";
import type { ClusterView } from "../model/cluster-view.ts";
import { volumeBytesForRestore } from "../model/quota.ts";
import { REMEDIES } from "../model/remedies.ts";
import { capacityOf } from "../model/volumes.ts";

const GIB = 2 ** 30;

/**
 * Returns a message if a restore of the newest backup, or of the present data, would be rejected for lack of space. Returns null
 * for a cluster that has neither an archive nor a backup in a file, because such a cluster has nothing to restore in place.
 */
export function restoreRoomMessage({ slots, observed }: ClusterView): string | null {
  const { name = "", state, claim } = slots[0] ?? {};
  const disk = state?.disk?.size;
  if (state == null || disk == null || claim == null) return null;
  const newest = observed.backups
    .flatMap(({ spec, status }) =>
      status?.phase === "Complete" && spec.destination.volumeSnapshot === undefined ? [status] : [],
    )
    .toSorted((a, b) => (a.completedAt ?? "").localeCompare(b.completedAt ?? ""))
    .at(-1);
  if (newest === undefined && observed.archive === null) return null;
  const neededBytes = restoreSpaceBytes(Math.max(newest?.sizeBytes ?? 0, state.dbSizeInUse));
  if (disk.freeBytes >= neededBytes) return null;
  // The size for a full quota does not change with writes. More is needed only if other files take the space, or if the values
  // are so small that a snapshot is much larger than the database.
  const forQuota = volumeBytesForRestore(state.dbSizeQuota);
  const forData = capacityOf(claim) + neededBytes - disk.freeBytes;
  const size = roundedQuantity(Math.ceil(Math.max(forQuota, forData) / GIB) * GIB, 2);
  return `a restore would fail, because the volume of ${name} has no room for the restored data beside the present data: ${REMEDIES.raiseVolumeSize()} to ${size}, or ${REMEDIES.removeOtherFiles()}`;
}
