/**
 * Rules of `doctor` that find the clients that fail or wait although the cluster is not at fault, such as those whose requests
 * are too large.
 */
import { isServerError } from "../../api/api-errors.ts";
import { assertDefined } from "../../base/assert.ts";
import { span } from "../../base/time-text.ts";
import { errorText } from "../event-text.ts";
import type { Evidence } from "./evidence.ts";
import {
  type Fault,
  coveringPeriod,
  ongoingPeriod,
  periodOf,
  splitIntoSeries,
  sum,
} from "./fault.ts";
import { clientText, counted, list } from "./words.ts";

/**
 * A client counts as failing only after this many `calls` have failed over `forMs`, with at most `pauseMsMax` between failures. A
 * healthy client fails in bursts and then recovers, as when its token expires or a compaction ends its watches.
 */
const KEEPS_FAILING = { calls: 5, forMs: 20_000, pauseMsMax: 60_000 };
const LONG_LOCK_WAIT_MS = 30_000;

/** Returns a fault if a client has been waiting for a lock for a long time. */
export function lockFaults(evidence: Evidence): Fault[] {
  const { lockWaitMs: waitMs = 0 } = evidence;
  if (waitMs < LONG_LOCK_WAIT_MS) return [];
  const fault = { kind: "stuckClient", member: null, severity: "warning" } as const;
  const cause = `A client has been waiting for a lock for ${span(waitMs)}.`;
  return [{ ...ongoingPeriod(evidence, waitMs), ...fault, cause }];
}

/**
 * Returns a fault for each series of calls that one client made to one method, and that failed with the same error. A series that
 * is too short gets the severity null. It is then not a finding of its own, but the summary at the end of the report mentions the
 * latest such series.
 */
export function clientFaults(evidence: Evidence): Fault[] {
  const failures = evidence.events
    .filter(({ kind, cause }) => kind === "failedCalls" && !isServerError(cause))
    .map((event) => ({ ...event, ...periodOf(event, evidence) }));
  const bySubject = Map.groupBy(failures, ({ cause, method, address, user }) =>
    JSON.stringify([cause, method, address, user]),
  );
  return [...bySubject].flatMap(([subject, sameFailures]) =>
    splitIntoSeries(sameFailures, KEEPS_FAILING.pauseMsMax).map((series): Fault => {
      const first = assertDefined(series[0], "a run is not empty");
      const { fromMs, untilMs, isOngoing } = coveringPeriod(series);
      const count = sum(series, (event) => event.count);
      const isLasting = count >= KEEPS_FAILING.calls && untilMs - fromMs >= KEEPS_FAILING.forMs;
      // A client also cancels a call whose result it no longer needs.
      const severity = isLasting && first.cause !== "cancelled" ? "warning" : null;
      const keeps = isOngoing ? "keeps" : "kept";
      const failing = severity === null ? "failed" : `${keeps} failing`;
      // Empty if the event names no method.
      const suchAsMethod = first.method && `, such as ${first.method},`;
      const calls = `${counted(count, "call")}${suchAsMethod}`;
      const members = list(series.map(({ member }) => member));
      const cause = `${clientText(first)} ${failing} with ${errorText(first.cause)}: ${calls} to ${members} in ${span(untilMs - fromMs)}.`;
      const period = { fromMs, untilMs, isOngoing, weight: count };
      return { ...period, kind: "failingClient", member: null, subject, severity, cause };
    }),
  );
}
