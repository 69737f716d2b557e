/**
 * The rule of `doctor` for clients: it warns of a client that gets nothing done although the cluster is not at fault. The other
 * errors of clients are notes, which have the severity null, and appear in the summary at the end of the report.
 */
import { isServerError } from "../../api/api-errors.ts";
import { FAILING, TURNED_AWAY } from "../../api/client-failures.ts";
import { assertDefined } from "../../base/assert.ts";
import { span } from "../../base/time-text.ts";
import { withoutPort } from "../../base/urls.ts";
import { failureText } from "../event-text.ts";
import type { ShownEvent } from "../events-report.ts";
import type { Evidence } from "./evidence.ts";
import {
  type Fault,
  coveringPeriod,
  overlaps,
  type Period,
  periodOf,
  QUIET_MS,
  splitIntoSeries,
  sum,
} from "./fault.ts";
import { clientText, counted, list } from "./words.ts";

/** Rejections for size or permission. Repeating such a request cannot help, so the success of other requests is no progress. */
const FINAL_ERRORS: ReadonlySet<string> = new Set([
  "requestTooLarge",
  "tooManyOps",
  "permissionDenied",
  "authFailed",
  "userEmpty",
]);
/** Errors that are not even worth a note. `etcdctl auth enable` expects this one, and then adds the role. */
const EXPECTED_ERRORS: ReadonlySet<string> = new Set(["rootRoleNotExist"]);
/** A client keeps losing its lease after this many losses, with at most `pauseMsMax` between them. */
const LOSING = { leases: 3, pauseMsMax: 600_000 };

const LEASE_HISTORY = "`quorate ctl lease history` says why each lease ended.";
const REMEDIES: ReadonlyMap<string, string> = new Map([
  ["leaseNotFound", `Have it get a new lease when its lease has ended. ${LEASE_HISTORY}`],
  ["compacted", "Have it read the current state, and continue from that revision."],
  ["invalidAuthToken", "Have it log in again when its token is rejected, or restart it."],
  [
    TURNED_AWAY,
    "Correct its endpoints, their scheme, its CA, or the format of its requests. It must use gRPC or the HTTP API under /v3/. Its own log says more.",
  ],
]);
const TLS_REMEDY =
  "Give it a valid certificate, or stop it. Check that it uses https and trusts the members' CA, and that their --trusted-ca-file has its CA (docs/tls.md).";

type Failure = ShownEvent & Period;

export function clientFaults(evidence: Evidence): Fault[] {
  const failures = evidence.events
    .filter((event) => isClientFailure(event, evidence))
    .map((event) => ({ ...event, ...periodOfAttempts(event, evidence) }));
  const withoutProgress = failures.filter(showsNoProgress);
  const warnings = seriesOf(withoutProgress)
    .filter(isLasting)
    .map((series) => faultOf(series, "warning"));
  // A member records the failures of a `failingClient` as `failedCalls` too.
  const notes = seriesOf(failures.filter(({ kind }) => kind !== "failingClient"))
    .map((series) => faultOf(series, null))
    .filter(
      (note) => !warnings.some((one) => one.subject === note.subject && overlaps(one, note, 0)),
    );
  return [...warnings, ...lostLeaseFaults(evidence, failures), ...notes];
}

function isClientFailure(event: ShownEvent, evidence: Evidence): boolean {
  const { kind, cause, reason } = event;
  if (kind === "failedCalls") return !isServerError(cause) && !EXPECTED_ERRORS.has(cause);
  if (kind !== "rejectedConnections") return kind === "failingClient";
  // Without a reason, the connections were too many, or sent nothing, as health checks do.
  if (reason === "") return false;
  // While a link is down, the handshakes on the port for peers are part of that finding. Otherwise, a client has the wrong port.
  const isCut = (other: ShownEvent): boolean =>
    other.kind === "peerUnreachable" &&
    overlaps(periodOf(other, evidence), periodOf(event, evidence), QUIET_MS);
  return cause === "clientTls" || !evidence.events.some(isCut);
}

/** A client that backs off is still failing until it has missed two of its usual attempts. */
function periodOfAttempts(event: ShownEvent, evidence: Evidence): Period {
  const usualPauseMs = event.durationMs / Math.max(1, event.count - 1);
  return periodOf(event, evidence, Math.max(QUIET_MS, 2 * usualPauseMs));
}

function showsNoProgress({ kind, cause }: Failure): boolean {
  if (kind === "rejectedConnections") return true;
  if (kind === "failingClient") return !FINAL_ERRORS.has(cause);
  return FINAL_ERRORS.has(cause);
}

function subjectOf({ cause, method, address, user, reason }: ShownEvent): string {
  // The reason of a failed handshake is left out, because one fault may end a handshake in several ways.
  return JSON.stringify([cause, method, address, user, cause === TURNED_AWAY ? reason : ""]);
}

/** Returns each series of failures of one client, with one method and one error, at all members together. */
function seriesOf(failures: readonly Failure[]): Failure[][] {
  return [...Map.groupBy(failures, subjectOf).values()].flatMap((alike) =>
    splitIntoSeries(alike, FAILING.pauseMsMax),
  );
}

function isLasting(series: readonly Failure[]): boolean {
  const { fromMs, untilMs } = coveringPeriod(series);
  return sum(series, ({ count }) => count) >= FAILING.calls && untilMs - fromMs >= FAILING.forMs;
}

function faultOf(series: readonly Failure[], severity: "warning" | null): Fault {
  const latest = assertDefined(series.at(-1), "a series is not empty");
  const { fromMs, untilMs, isOngoing } = coveringPeriod(series);
  const count = sum(series, (event) => event.count);
  const period = { fromMs, untilMs, isOngoing, weight: count };
  const fault = { ...period, member: null, subject: subjectOf(latest), severity };
  const where = `to ${list(series.map(({ member }) => member))} in ${span(untilMs - fromMs)}`;
  const client = clientText(latest);
  if (latest.kind === "rejectedConnections") {
    const state =
      severity === null ? "failed to connect" : `${isOngoing ? "is" : "was"} locked out`;
    const port = latest.cause === "peerTls" ? " on the port for peers" : "";
    const cause = `${client} ${state} because its TLS handshake fails${port}: ${latest.reason}. It made ${counted(count, "attempt")} ${where}.`;
    const advice = { effect: "That client is not served.", remedy: TLS_REMEDY };
    return { ...fault, kind: "rejectedConnections", cause, ...advice };
  }
  const failing = severity === null ? "failed" : `${isOngoing ? "keeps" : "kept"} failing`;
  const calls = `${counted(count, "call")}${latest.method && `, such as ${latest.method},`}`;
  const hint = severity === null && latest.cause === "leaseNotFound" ? ` ${LEASE_HISTORY}` : "";
  const remedy = REMEDIES.get(latest.cause);
  return {
    ...fault,
    kind: "failingClient",
    cause: `${client} ${failing} with ${failureText(latest)}: ${calls} ${where}.${hint}`,
    ...(remedy !== undefined && { remedy }),
  };
}

/**
 * Returns a fault for each host that gets nothing done with its leases: they expire while it is connected, and it then tries to
 * use them. A client that lets a lease expire on purpose does not use it again.
 */
function lostLeaseFaults(evidence: Evidence, failures: readonly Failure[]): Fault[] {
  const lateUses = failures.filter(
    ({ cause, method }) => cause === "leaseNotFound" && method !== "Lease/LeaseRevoke",
  );
  const losses = evidence.events
    .filter(({ kind, cause }) => kind === "leaseEnded" && cause === "clientSilent")
    .map((end) => ({ ...end, address: withoutPort(end.address), ...periodOf(end, evidence) }))
    .filter((end) =>
      lateUses.some((use) => use.address === end.address && overlaps(use, end, FAILING.forMs)),
    );
  return [...Map.groupBy(losses, ({ address }) => address)].flatMap(([address, ofHost]) =>
    splitIntoSeries(ofHost, LOSING.pauseMsMax)
      // Leases that end together are one loss.
      .filter((series) => splitIntoSeries(series, 1_000).length >= LOSING.leases)
      .map((series): Fault => {
        const { fromMs, untilMs } = coveringPeriod(series);
        const cause = `${clientText({ address, user: "" })} lost ${counted(series.length, "lease")} in ${span(untilMs - fromMs)}, because it renewed them too late.`;
        const remedy = `Find what pauses that client, or give it a longer TTL. ${LEASE_HISTORY}`;
        const fault = { kind: "leasesEnded", member: null, severity: "warning" } as const;
        return { ...fault, fromMs, untilMs, isOngoing: false, subject: address, cause, remedy };
      }),
  );
}
