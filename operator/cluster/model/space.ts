/** Computes how full the members' databases and disks are. */
import { FULL_BELOW, workBytes } from "../../../src/api/disk-room.ts";
import type { MemberState } from "../../members/port.ts";

/** Share of the quota, or of a volume, at which the condition and the alert warn. */
export const SPACE_LOW_SHARE = 0.8;
/** The member's default quota, for members that report none. */
const DEFAULT_QUOTA = 2 * 2 ** 30;

/** A revision that the cluster had reached by a time. */
export interface RevisionSample {
  readonly revision: number;
  readonly at: string;
}

/** Returns `bytes` as a share of the member's quota. `bytes` defaults to what the member itself counts toward the quota. */
export function shareOf(
  { dbSize, dbSizeQuota, disk }: MemberState,
  bytes: number = disk?.quotaUsedBytes ?? dbSize,
): number {
  return bytes / (dbSizeQuota > 0 ? dbSizeQuota : DEFAULT_QUOTA);
}

/**
 * Whether the space that is left for writes is small compared with the volume. A member keeps some space free for LevelDB's work,
 * and that space does not count. `volumeBytes` is the size of the claim, which is needed because a volume may be a folder on a
 * much larger file system.
 */
export function isDiskLow({ disk, dbSizeInUse }: MemberState, volumeBytes: number): boolean {
  if (disk?.size == null) return false;
  const { freeBytes, totalBytes } = disk.size;
  const roomBytes = freeBytes - FULL_BELOW * workBytes(dbSizeInUse);
  return roomBytes < (1 - SPACE_LOW_SHARE) * Math.min(totalBytes, volumeBytes);
}
