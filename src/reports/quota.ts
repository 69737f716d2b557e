/** A member that does not report what counts toward its quota, such as etcd, counts the size of its files. */
export function countedTowardQuota(reportedBytes: number | undefined, fileBytes: number): number {
  return reportedBytes || fileBytes;
}
