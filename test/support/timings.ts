/**
 * Times that tests measure along the way. A busy machine can exceed any limit, so a test only records them, and
 * `npm run bench -- timings` enforces the limits.
 */
import { appendFileSync } from "node:fs";

/** Each figure must stay below its limit on two idle cores. In milliseconds, unless the name says otherwise. */
export const TIMINGS = {
  "archive lag while its store is away": { test: "conformance/archive", limit: 10_000 },
  "p99 of puts during a catch-up, as a ratio": { test: "conformance/catchup", limit: 5 },
  "findings about a busy, healthy cluster": { test: "conformance/doctor-incidents", limit: 1 },
  // No election that waits for the timeout is this fast, since the last heartbeat is at most 200 ms old, and a tick takes 100 ms.
  "failover, median": { test: "conformance/failover", limit: 700 },
  "failover, p95": { test: "conformance/failover", limit: 2_500 },
  "failover, longest": { test: "conformance/failover", limit: 5_000 },
  "freeze during a switch": { test: "conformance/follow", limit: 10_000 },
  "slowest write during a switch": { test: "conformance/follow", limit: 20_000 },
  "freeze with a million keys": { test: "conformance/follow-million", limit: 2_000 },
  "kube-apiserver outage": { test: "conformance/kubernetes", limit: 10_000 },
  // The controller manager exits after 10 s without a renewal, and another one could take its Lease after 15 s.
  "silence of watches during a stall": { test: "conformance/kubernetes-stall", limit: 10_000 },
  "time between renewals during a stall": { test: "conformance/kubernetes-stall", limit: 15_000 },
  "last failed write of a stall": { test: "conformance/kubernetes-stall", limit: 10_000 },
  "restart with a million keys": { test: "conformance/million", limit: 5_000 },
  "put during a read of a million keys": { test: "conformance/million", limit: 250 },
  "operator takeover after SIGTERM": { test: "conformance/operator/operator", limit: 5_000 },
  "operator takeover after SIGKILL": { test: "conformance/operator/operator", limit: 20_000 },
  "call beside an excessive client": { test: "process/excess/*", limit: 1_500 },
  "refusal of an excessive request": { test: "process/excess/*", limit: 3_000 },
  "read beside a silent member, in attempts": { test: "process/client/failover", limit: 1 },
  "write beside a silent member, in attempts": { test: "process/client/failover", limit: 1 },
  "read after the leader is killed": { test: "process/client/failover", limit: 5_000 },
  "leadership transfer after SIGTERM": { test: "process/cluster", limit: 5_000 },
  "pause during a move to TLS": { test: "process/move-to-tls", limit: 2_500 },
  "pause when the leader is removed": { test: "process/removal", limit: 4_000 },
  "pause when a follower is removed": { test: "process/removal", limit: 2_000 },
} as const;

const FILE = process.env["TIMINGS_FILE"];

/** Whether the benchmark runs this test. */
export const IS_TIMED: boolean = FILE !== undefined;

/** The benchmark measures a load at its full size. A test checks the data with a small one. */
export function timedSize(full: number, small: number): number {
  return IS_TIMED ? full : small;
}

export function recordTiming(name: keyof typeof TIMINGS, figure: number): void {
  if (FILE !== undefined) appendFileSync(FILE, `${name}\t${figure}\n`);
}
