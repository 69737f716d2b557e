/** How long a durable write may take, for a running member and for `--disk`. */

/** etcd recommends a 99th percentile below this. */
export const WRITE_WARNING_MS = 10;
/** At this duration, a single write takes a whole heartbeat interval. */
export const WRITE_PROBLEM_MS = 100;
