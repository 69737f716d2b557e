/**
 * Returns the bytes that count toward a member's quota. If the member reports none, as etcd does, the size of its files counts.
 */
export function countedTowardQuota(reportedBytes: number | undefined, fileBytes: number): number {
  return reportedBytes || fileBytes;
}
