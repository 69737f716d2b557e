/** What keeps failing for a client although the cluster is not at fault, such as a request that is too large. */
import { isServerError } from "../../api/api-errors.ts";
import { span } from "../../base/time-text.ts";
import { errorText } from "../event-text.ts";
import type { Evidence } from "./evidence.ts";
import { type Fault, joined, periodOf, runsOf, sum } from "./fault.ts";
import { clientText, counted, list } from "./words.ts";

/** A healthy client fails in bursts, as when its token expires or a compaction ends its watches. Then it recovers. */
const KEEPS_FAILING = { calls: 20, forMs: 20_000, pauseMsMax: 60_000 };

export function clientFaults(evidence: Evidence): Fault[] {
  const failures = evidence.events
    // A client cancels a call whose result it no longer needs.
    .filter(
      ({ kind, cause }) => kind === "failedCalls" && cause !== "cancelled" && !isServerError(cause),
    )
    .map((event) => ({ ...event, ...periodOf(event, evidence) }));
  const byClient = Map.groupBy(failures, ({ cause, method, address, user }) =>
    JSON.stringify([cause, method, address, user]),
  );
  return [...byClient].flatMap(([subject, alike]) =>
    runsOf(alike, KEEPS_FAILING.pauseMsMax).flatMap((run): Fault[] => {
      const [first] = run;
      const { fromMs, untilMs, isOngoing } = joined(run);
      const count = sum(run, (event) => event.count);
      const isLasting = count >= KEEPS_FAILING.calls && untilMs - fromMs >= KEEPS_FAILING.forMs;
      if (first === undefined || !isLasting) return [];
      const calls = `${counted(count, "call")}${first.method && `, such as ${first.method},`}`;
      const members = list(run.map(({ member }) => member));
      const cause = `${clientText(first)} ${isOngoing ? "keeps" : "kept"} failing with ${errorText(first.cause)}: ${calls} to ${members} in ${span(untilMs - fromMs)}.`;
      const period = { fromMs, untilMs, isOngoing };
      return [
        {
          ...period,
          kind: "failingClient",
          member: null,
          subject,
          severity: "warning",
          cause,
          weight: count,
        },
      ];
    }),
  );
}
