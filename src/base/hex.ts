/** Formats an ID as etcdctl prints a lease's ID, with Go's `%016x`. */
export function hex16(id: bigint): string {
  return id < 0n ? `-${(-id).toString(16).padStart(15, "0")}` : id.toString(16).padStart(16, "0");
}
