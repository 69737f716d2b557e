/**
 * Computes the quota that a spec asks for. `volumes.ts` decides when the members get it.
 *
 * There are two defaults. A cluster that starts empty gets one that leaves room on its volumes to restore a full database. Any
 * other cluster gets a higher one, because its data may come from a cluster that had it. The journal records only the lower
 * default, so a journal that is lost, or was written by 0.5.0 or earlier, never lowers a quota.
 */
import type { QuorateClusterSpec } from "../../api/gen/types.ts";
import { quantityOf } from "../../api/quantity.ts";
import type { PinnedSettings } from "./journal.ts";

/** The higher default, as a share of the volume. The rest is for the WAL, snapshots, and the copy during a defragmentation. */
const QUOTA_SHARE = 0.4;
/** A restore of a full database needs a volume of this many times the quota, plus `LOG_BYTES`. */
const RESTORE_FACTOR = 4;
const LOG_BYTES = 2 ** 30;

export type QuotaDefault = Pick<PinnedSettings, "leavesRestoreRoom">;

/** The size of the database in bytes at which members reject writes. */
export function askedQuota(
  { server, storage }: QuorateClusterSpec,
  { leavesRestoreRoom }: QuotaDefault,
): number {
  if (server?.quotaBackend !== undefined) return quantityOf(server.quotaBackend);
  const volumeBytes = quantityOf(storage.size);
  if (leavesRestoreRoom !== true) return Math.floor(volumeBytes * QUOTA_SHARE);
  // On a small volume, the longest log would leave nothing for the database.
  return Math.floor((volumeBytes - Math.min(LOG_BYTES, volumeBytes / 2)) / RESTORE_FACTOR);
}

/** Returns the size of a volume on which a cluster with a full quota can restore its own backup. */
export function volumeBytesForRestore(quotaBytes: number): number {
  return RESTORE_FACTOR * quotaBytes + LOG_BYTES;
}

/** Returns the settings with the lower default, or with the higher one. */
export function withRestoreRoom(pinned: PinnedSettings, leavesRoom: boolean): PinnedSettings {
  const { leavesRestoreRoom: _before, ...others } = pinned;
  return leavesRoom ? { ...others, leavesRestoreRoom: true } : others;
}
