/**
 * Computes the condition ArchiveReady, and the status of a cluster's archive. "Store" means the bucket or volume that holds the
 * archive. Pure.
 *
 * Most facts come from the report of the archiver's pod. While that pod does not answer, the previous status stands in for it.
 */
import { timeText } from "../../src/base/time-text.ts";
import { durationMs } from "../../src/process/duration.ts";
import type { ArchiveStatus, DefaultedArchiveSpec, SeenDifference } from "../api/gen/types.ts";
import type { ArchiveState } from "../cluster/model/backup-port.ts";
import type { Read } from "../cluster/model/observed-state.ts";
import type { ArchiveReport } from "./archive-report.ts";
import { hasOnlySmallProgress } from "../cluster/status/still.ts";
import type { ClusterReason } from "../api/conditions.ts";

export interface ArchiveFacts {
  /** Milliseconds since 1970. */
  readonly now: number;
  readonly spec: DefaultedArchiveSpec;
  /** Why there can be no archive now, such as a missing store; null if nothing prevents it. */
  readonly obstacle: {
    readonly reason: ClusterReason<"ArchiveReady">;
    readonly message: string;
  } | null;
  /** Why the archiver is stopped on purpose; null if it should run. */
  readonly stopReason: "Hibernating" | "Following" | "NotBegun" | "Restoring" | null;
  /** What the archiver's pod says about the archive. If the pod does not answer, `known` is false and `why` has the cause. */
  readonly report: Read<ArchiveReport>;
  /** Why the last proof failed; null if it did not. */
  readonly proofFailure: string | null;
  /** A difference between members that the last proof has seen. */
  readonly difference?: SeenDifference;
  /** When the archiver's Deployment was created, in milliseconds since 1970. */
  readonly deployedUnixMs: number;
  /** The previous status. */
  readonly previousStatus: ArchiveStatus | undefined;
}

const MINUTE_MS = 60_000;
const DAY_MS = 86_400_000;
const PERIODS_MS = { Never: null, Daily: DAY_MS, Weekly: 7 * DAY_MS } as const;
/** The most gaps that the schema of the status allows. */
const GAPS_MAX = 16;
/** The fields of the status that change all the time while the archive works. */
const PROGRESS_FIELDS = {
  time: "restorableTo",
  seconds: "lagSeconds",
  counter: "revision",
} as const;

/** Returns the time between two proofs, or null if the spec turns them off. */
export function proofPeriodMs({ prove }: Pick<DefaultedArchiveSpec, "prove">): number | null {
  return PERIODS_MS[prove];
}

/**
 * Returns the condition and the status of the archive. The message must not contain values that change constantly, because each
 * change causes a write of the status.
 */
export function archiveState(facts: ArchiveFacts): ArchiveState {
  const [conditionStatus, reason, message] = judge(facts);
  const lastKnown = facts.report.known ? statusOf(facts.report.value) : facts.previousStatus;
  // The previous message is dropped. The status has a message only while the condition is not True.
  const { message: _, ...fields } = lastKnown ?? {};
  const isProofNewer = (facts.difference?.time ?? "") > (fields.difference?.time ?? "");
  const next: ArchiveStatus = {
    ...fields,
    ...(isProofNewer ? { difference: facts.difference } : {}),
    ...(conditionStatus === "True" ? {} : { message }),
  };
  return {
    condition: { type: "ArchiveReady", status: conditionStatus, reason, message },
    // Keeps the previous status if the archive has only advanced by less than a minute.
    status: hasOnlySmallProgress(facts.previousStatus, next, PROGRESS_FIELDS)
      ? facts.previousStatus
      : next,
  };
}

/**
 * The archiver's problems that often end by themselves, as when a member restarts. They are reported only once the archive is
 * behind.
 */
const TRANSIENT_PROBLEMS: ReadonlySet<string> = new Set([
  "ClusterUnavailable",
  "Interrupted",
  "Failed",
]);

/** The message for each reason why the archiver is stopped on purpose. */
const STOPPED_MESSAGES = {
  Hibernating: "spec.replicas is 0: the data does not change, so nothing is archived",
  Following: "archiving starts when this cluster begins to accept writes",
  NotBegun: "archiving starts once the cluster has been created or recovered",
  Restoring: "the archive's pod is stopped, so that the restore can use its volume",
} as const;

type Judgment = readonly [
  status: "True" | "False" | "Unknown",
  reason: ClusterReason<"ArchiveReady">,
  message: string,
];

/** Returns the condition. Each of the checks `judge…` returns null if it has nothing to report, and the first report counts. */
function judge(facts: ArchiveFacts): Judgment {
  const { report, obstacle, stopReason } = facts;
  if (obstacle !== null) return ["False", obstacle.reason, obstacle.message];
  if (stopReason !== null) return ["Unknown", stopReason, STOPPED_MESSAGES[stopReason]];
  const problem = report.known ? report.value.problem : null;
  if (problem !== null && !TRANSIENT_PROBLEMS.has(problem.reason))
    return ["False", "StoreFails", problem.message];
  // A gap that is over can stay for as long as an earlier cluster is kept, so it must not hide a failed proof.
  const judgments = [judgeLag(facts), judgeGaps(facts), judgeProof(facts)].filter(
    (each) => each !== null,
  );
  const fault = judgments.find(([status]) => status === "False");
  return fault ?? judgments[0] ?? ["True", "UpToDate", "every change is stored"];
}

/** Reports an archive that has no full snapshot yet, or that is too far behind the cluster. */
function judgeLag({ now, spec, report, previousStatus }: ArchiveFacts): Judgment | null {
  const restorableTo = report.known
    ? report.value.restorableTo
    : (previousStatus?.restorableTo ?? null);
  const why = report.known ? (report.value.problem?.message ?? "") : report.why;
  const because = why === "" ? "" : `: ${why}`;
  if (restorableTo === null)
    return ["False", "Behind", `no full snapshot is complete yet${because}`];
  const lagSeconds = report.known ? report.value.lagSeconds : null;
  const lagMs = lagSeconds === null ? now - Date.parse(restorableTo) : lagSeconds * 1000;
  // The archive may lag by a minute plus two of its intervals. While the pod does not answer, it gets another minute, because the
  // lag then comes from the previous status, which can be that old.
  const statusAgeMsMax = lagSeconds === null ? MINUTE_MS : 0;
  const lagMsMax = MINUTE_MS + 2 * durationMs(spec.interval) + statusAgeMsMax;
  if (lagMs <= lagMsMax) return null;
  const what =
    "the latest changes are not stored; status.archive.restorableTo shows the last restorable time";
  return ["False", "Behind", `${what}${because}`];
}

/**
 * Reports the latest gap, a period to which the cluster cannot be restored. A gap is no longer a fault once later changes can be
 * restored.
 */
function judgeGaps({ report }: ArchiveFacts): Judgment | null {
  const last = report.known ? report.value.gaps.at(-1) : undefined;
  if (!report.known || last === undefined) return null;
  const { restorableTo } = report.value;
  const isOver = restorableTo !== null && Date.parse(restorableTo) >= Date.parse(last.to);
  const what = `nothing between ${last.from} and ${last.to} can be restored`;
  return isOver
    ? ["True", "Gap", `${what}; every later change is stored`]
    : [
        "False",
        "Gap",
        `${what}, and later changes cannot be restored until the next full snapshot`,
      ];
}

/** Reports a proof that has failed or is overdue. */
function judgeProof({
  now,
  spec,
  report,
  proofFailure,
  deployedUnixMs,
  previousStatus,
}: ArchiveFacts): Judgment | null {
  const periodMs = proofPeriodMs(spec);
  if (periodMs === null) return null;
  if (proofFailure !== null)
    return ["False", "NotProved", `the last test restore failed: ${proofFailure}`];
  const provedAt = report.known ? report.value.provedAt : (previousStatus?.provedAt ?? null);
  // A proof is overdue two periods after the last successful one, or after the archiver was deployed, whichever is later.
  const countedFrom = Math.max(deployedUnixMs, Date.parse(provedAt ?? "") || 0);
  if (now - countedFrom <= 2 * periodMs) return null;
  return [
    "False",
    "NotProved",
    `the archive has not passed a test restore since ${timeText(countedFrom)}`,
  ];
}

/** Converts the archiver's report to the cluster's `status.archive`. */
export function statusOf(report: ArchiveReport): ArchiveStatus {
  const {
    restorableFrom,
    restorableTo,
    revision,
    lagSeconds,
    gaps,
    provedAt,
    leftBehind = [],
    difference,
  } = report;
  return {
    ...(restorableFrom === null ? {} : { restorableFrom }),
    ...(restorableTo === null ? {} : { restorableTo, revision }),
    lagSeconds: Math.round(lagSeconds),
    ...(gaps.length === 0 ? {} : { gaps: gaps.slice(-GAPS_MAX) }),
    ...(provedAt === null ? {} : { provedAt }),
    ...(leftBehind.length === 0 ? {} : { leftBehind: [...leftBehind] }),
    ...(difference === undefined
      ? {}
      : { difference: { ...difference, members: [...difference.members] } }),
  };
}
