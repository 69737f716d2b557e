/**
 * Decides from where a new cluster is restored, before `planRestoreStep` restores it. There are two decisions:
 *
 * - If `spec.bootstrap` has changed, the creation of the cluster begins again.
 * - For `restoreNewest`, one Job searches the archive and another one the backups. The newer result becomes the source of the
 *   restore. The cluster starts empty only if every Job has succeeded and found nothing.
 */
import { unreachable } from "../../../../src/base/assert.ts";
import type { LeftBehind, LineageStatus, RestoreSource } from "../../../api/gen/types.ts";
import { isSameJson } from "../../../base/json.ts";
import { type Action, stalled, wait } from "../../model/action.ts";
import type { Search } from "../../model/backup-port.ts";
import type { ClusterView } from "../../model/cluster-view.ts";
import { type Operation, askedSource, finished, isSearching } from "../../model/journal.ts";
import { withSource } from "../../model/lineage.ts";
import { REMEDIES } from "../../model/remedies.ts";
import { type OperationStart, begin, proceed, stepMs } from "../../model/step.ts";
import { NODE_LOST } from "../../model/transfer-pod.ts";
import { initialDataSource } from "../restore/restore-source.ts";
import { firstOperation, planUnfinishedCopyDeletion, priorClaimsOf } from "./cluster-creation.ts";

/** The pause after a search has failed. */
const RETRY_MS = 30_000;

type Restore = Operation<"Restore">;
type SearchFailure = NonNullable<Restore["searchFailure"]>;

/** Returns null if the restore can go on with its source. */
export function planInitialSource(view: ClusterView, operation: Restore): Action | null {
  const { inPlace, restored, source } = operation;
  if (inPlace || restored !== null || source.followed !== undefined) return null;
  if (!isSameJson(askedSource(source), initialDataSource(view.observed.cluster)))
    return planSourceChange(view, operation);
  return isSearching(operation) ? planSearch(view, operation) : null;
}

/**
 * Gives up the restore, unless its Job may be writing or has succeeded. An earlier Job may have been killed after it wrote the
 * data, so the claims are examined like any that are older than the cluster.
 */
function planSourceChange(view: ClusterView, operation: Restore): Action | null {
  const { observed } = view;
  const job = observed.restore;
  if (job !== null && job.kind !== "absent") {
    const isIdle = job.kind === "running" && job.idleMs !== undefined;
    const hasFailed = job.kind === "failed" && job.reason !== NODE_LOST;
    return isIdle || hasFailed ? { kind: "deleteJob", name: job.name } : null;
  }
  const start = firstOperation(observed, operation.size);
  return (
    planUnfinishedCopyDeletion(observed) ??
    beginInstead(view, operation, start, "spec.bootstrap has changed")
  );
}

function beginInstead(
  view: ClusterView,
  { size }: Restore,
  start: OperationStart,
  why: string,
): Action {
  const ended = finished(view.journal, "Abandoned", why, view.observed.now);
  return begin(view, start, { ...ended, size: start.type === "Restore" ? 0 : size });
}

function planSearch(view: ClusterView, operation: Restore): Action {
  const { searches = [] } = view.observed;
  const { searchFailure } = operation;
  // The last failure stays in the status while the search is repeated.
  const lastFailure =
    searchFailure === undefined ? null : stalled(searchFailure.reason, searchFailure.message);
  if (lastFailure !== null && stepMs(view, operation) < RETRY_MS) return lastFailure;
  if (searches.length === 0) return wait("AwaitSource", "the search has not been read yet");
  const steps = searches.flatMap((search) => planSearchJob(view, operation, search) ?? []);
  const [first] = steps;
  if (first === undefined) return planSearchResult(view, operation, searches);
  const waiting = first.kind === "wait" && first.stalled ? first : (lastFailure ?? first);
  return steps.find(({ kind }) => kind !== "wait") ?? waiting;
}

/** Returns null once the Job has succeeded. */
function planSearchJob(view: ClusterView, operation: Restore, search: Search): Action | null {
  const { place, progress } = search;
  switch (progress.kind) {
    case "absent": {
      const { source } = progress;
      if (source.kind === "missing") return stalled(source.reason, source.message);
      return { kind: "createJob", job: { purpose: "search", place, origin: source.origin } };
    }
    case "running": {
      const note = progress.note === "" ? "" : `: ${progress.note}`;
      return wait("AwaitSource", `a Job is looking for the newest state in the ${place}${note}`);
    }
    case "held":
      return { kind: "deletePod", ...progress.pod };
    case "lost":
      return searchAgain(view, operation, operation.searchFailure);
    case "failed":
      return searchAgain(view, operation, failureOf(progress.reason, progress.message));
    case "succeeded":
      return null;
    default:
      return unreachable(progress);
  }
}

function failureOf(reason: SearchFailure["reason"], why: string): SearchFailure {
  const message = `the cluster does not start until its newest state is known: ${why}. ${REMEDIES.correctSearch()}`;
  return { reason, message };
}

/**
 * A new nonce gives the Jobs other names, so `planLeftoverJobs` deletes the old ones. The new Jobs try the operator's image
 * again, because the members' image may be from a release that cannot search.
 */
function searchAgain(
  view: ClusterView,
  operation: Restore,
  searchFailure: SearchFailure | undefined,
): Action {
  const { step } = operation;
  const nonce = view.observed.entropy;
  return proceed(view, operation, { step, nonce, searchFailure, lacksOperatorImage: false });
}

interface Candidate {
  readonly state: LeftBehind;
  readonly source: RestoreSource;
}

function planSearchResult(
  view: ClusterView,
  operation: Restore,
  searches: readonly Search[],
): Action {
  const { source: asked, step } = operation;
  const [newest, other] = searches
    .flatMap(candidateOf)
    .toSorted((a, b) => b.state.revision - a.state.revision);
  if (newest === undefined) {
    const priorClaims = priorClaimsOf(view.observed);
    const start = { type: "Bootstrap", step: "AwaitPods", priorClaims, nonce: null } as const;
    const why = "no earlier cluster has left any files, so the cluster starts empty";
    return beginInstead(view, operation, { ...start, foundNothingIn: asked }, why);
  }
  const hasRevisionFallen =
    other !== undefined &&
    other.state.clusterID !== newest.state.clusterID &&
    other.state.revision < newest.state.revision &&
    Date.parse(other.state.time) > Date.parse(newest.state.time);
  if (hasRevisionFallen) {
    const why = `the archive and the backups end with unrelated clusters, ${describe(newest.state)} and ${describe(other.state)}`;
    return searchAgain(view, operation, failureOf("NotFound", why));
  }
  const source = { ...asked, ...newest.source };
  const lineage = inheritedLineage(searches);
  return proceed(view, operation, { step, source, searchFailure: undefined }, { lineage });
}

/** The last cluster may have recorded its predecessors in only one of the folders, so the new cluster records them again. */
function inheritedLineage(searches: readonly Search[]): LineageStatus {
  return searches
    .flatMap(({ progress }) => (progress.kind === "succeeded" ? progress.result.continued : []))
    .toSorted((a, b) => a.time.localeCompare(b.time))
    .reduce((lineage, { clusterID, time }) => withSource(lineage, clusterID, Date.parse(time)), {});
}

function candidateOf({ folder, progress }: Search): Candidate[] {
  if (progress.kind !== "succeeded" || progress.result.newest === null) return [];
  const { newest: state } = progress.result;
  const { clusterID, key } = state;
  if (key === undefined) return [{ state, source: { archive: { ...folder, clusterID } } }];
  const { storeRef, pvc } = folder;
  const source =
    storeRef === undefined
      ? { pvc: { claimName: pvc?.claimName ?? "", path: key } }
      : { store: { storeRef, key } };
  return [{ state, source }];
}

function describe({ clusterID, time, revision }: LeftBehind): string {
  return `${clusterID} (until ${time}, revision ${revision})`;
}
