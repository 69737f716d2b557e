/**
 * The doctor's rules for the lasting ("standing") states that a member records as events: trouble with following another cluster,
 * backlogs (work that piles up), stuck clients, invalid TLS files, and damage. `quorate ctl doctor` gets one fault for each such
 * event. A short state is only a minor fault: the report shows it only if it explains something else, such as failed calls.
 */
import type { EventCauses, EventKind } from "../../api/event-kinds.ts";
import { isOfCluster, lastingStateText } from "../event-text.ts";
import type { ShownEvent } from "../events-report.ts";
import type { Evidence } from "./evidence.ts";
import { type Fault, periodOf } from "./fault.ts";

/**
 * An ongoing state is a minor fault until it has lasted this long. Shorter backlogs are normal in a busy cluster, and a standby
 * reconnects within this time.
 */
const ONGOING_MS_MIN = 8_000;
/** A state that has ended by itself or was repaired is a minor fault unless it lasted this long. */
const ENDED_MS_MIN = 60_000;

/** The fields of a fault that the table `VERDICTS` supplies. Without `effect` or `remedy`, the default text of `kind` applies. */
type Verdict = Pick<Fault, "kind" | "severity" | "effect" | "remedy">;

const RECREATE = "recreate this cluster from a new snapshot of it (docs/standby.md)";
const CHECK_AND_RECREATE = `If the followed cluster has lost data, promote this one or save its snapshot. Otherwise, ${RECREATE}.`;
/** The leader cannot find out whether the cluster at --follow-endpoints accepts writes too. */
const UNCONFIRMED: Verdict = {
  kind: "secondWriter",
  severity: "warning",
  effect: "If both accept writes, neither notices.",
  remedy:
    "Start or repair the other cluster, or correct the --follow flags. If it is permanently gone, remove --follow-endpoints (docs/standby.md).",
};
const SLOW_STORE: Verdict = {
  kind: "overloaded",
  severity: "warning",
  remedy: "Check the disk of its --data-dir, or slow down the clients that write most.",
};

const STUCK: Verdict = { kind: "stuckClient", severity: "warning" };

const INVALID_FILES: Verdict = {
  kind: "certificate",
  severity: "warning",
  effect: "The old certificates stay in use, but the member would not start with these files.",
  remedy: "Correct the file that its log names. The member loads it without a restart.",
};

/**
 * The verdicts by an event's `kind`, and then by its `cause`, which is a code. The kind `damageFound` has only the empty code.
 */
const VERDICTS: { readonly [Kind in EventKind]?: Readonly<Record<EventCauses[Kind], Verdict>> } = {
  following: {
    unreadable: { kind: "following", severity: "problem" },
    behind: {
      kind: "following",
      severity: "warning",
      remedy: "Check the network between the clusters, and the disks and CPUs of this one.",
    },
    outrun: {
      kind: "following",
      severity: "problem",
      remedy: `Check that the followed cluster is healthy. ${CHECK_AND_RECREATE}`,
    },
    replaced: {
      kind: "following",
      severity: "problem",
      remedy: `Find the cluster that accepts writes now, and ${RECREATE}.`,
    },
    differs: { kind: "following", severity: "problem", remedy: CHECK_AND_RECREATE },
    diverged: { kind: "following", severity: "problem", remedy: CHECK_AND_RECREATE },
  },
  secondWriter: {
    writes: { kind: "secondWriter", severity: "problem" },
    refused: UNCONFIRMED,
    unreachable: UNCONFIRMED,
  },
  backlog: {
    proposals: {
      kind: "overloaded",
      severity: "warning",
      remedy: "Slow down the clients that write most, or raise --proposal-budget-bytes.",
    },
    responses: {
      kind: "overloaded",
      severity: "warning",
      effect: "Large ranges wait.",
      remedy: "Have clients read large ranges in pages, or raise --response-budget-bytes.",
    },
    unapplied: {
      kind: "overloaded",
      severity: "warning",
      remedy: "Avoid very large deletes and transactions, and give it more CPU time.",
    },
    storeBuffer: SLOW_STORE,
    unstored: { ...SLOW_STORE, effect: "A restart would take long." },
    watcher: { kind: "slowWatcher", severity: "warning" },
  },
  stuckClient: { streams: STUCK, futureRevision: STUCK },
  invalidTlsFiles: { client: INVALID_FILES, peer: INVALID_FILES },
  damageFound: {
    "": {
      kind: "damaged",
      severity: "problem",
      effect: "It may not start again.",
      remedy:
        "Save a snapshot before you stop it. Then replace the member, or restore that snapshot if it has no peers (docs/recovery.md).",
    },
  },
};

export function standingFaults(evidence: Evidence): Fault[] {
  return evidence.events.flatMap((event): Fault[] => {
    const verdict = verdictOf(event);
    // When events come too fast to keep, a summary stands in for them. It has only their count.
    if (verdict === undefined || event.isSummary) return [];
    const period = periodOf(event, evidence);
    const hasLastedLong = event.durationMs >= (period.isOngoing ? ONGOING_MS_MIN : ENDED_MS_MIN);
    // The severity null marks a minor fault.
    const severity = hasLastedLong ? verdict.severity : null;
    // Faults with different subjects are not merged, so each cause of a stuck client gets its own finding.
    const ownSubject = verdict === STUCK ? { subject: `${event.member} ${event.cause}` } : {};
    return [
      {
        ...period,
        ...verdict,
        ...memberAndCauseOf(event, period.isOngoing),
        ...ownSubject,
        severity,
      },
    ];
  });
}

/** Looks the event up in `VERDICTS`. Its kind and cause can be any text, so inherited properties must not match. */
function verdictOf(event: ShownEvent): Verdict | undefined {
  const table: Readonly<Record<string, Readonly<Record<string, Verdict>>>> = VERDICTS;
  const causes = Object.hasOwn(table, event.kind) ? table[event.kind] : undefined;
  return Object.hasOwn(causes ?? {}, event.cause) ? causes?.[event.cause] : undefined;
}

/**
 * Returns the member, or null for a state of the whole cluster. A fault's `cause`, unlike an event's, is a sentence for the user.
 */
function memberAndCauseOf(event: ShownEvent, isOngoing: boolean): Pick<Fault, "member" | "cause"> {
  const member = isOfCluster(event) ? null : event.member;
  return { member, cause: `${lastingStateText(member ?? "This cluster", event, isOngoing)}.` };
}
