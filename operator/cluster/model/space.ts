/** How full the members' databases are. */
import type { MemberState } from "../../members/port.ts";

/** Share of the quota at which the condition and the alert warn. */
export const SPACE_LOW = 0.8;
/** The member's default quota, for members that report none. */
const DEFAULT_QUOTA = 2 * 2 ** 30;

/** By default, the share of the quota that the member itself counts as used. */
export function shareOf(
  { dbSize, dbSizeQuota, quotaUsedBytes }: MemberState,
  bytes: number = quotaUsedBytes ?? dbSize,
): number {
  return bytes / (dbSizeQuota > 0 ? dbSizeQuota : DEFAULT_QUOTA);
}
