/**
 * Decides from where a new cluster is restored, before `planRestoreStep` restores it. There are two decisions:
 *
 * - If `spec.bootstrap` has changed, the creation of the cluster begins again.
 * - For `restoreNewest`, one Job searches the archive and another one the backups. `chooseNewest` combines their results into
 *   the source of the restore. The cluster starts empty only if every Job has succeeded and found nothing.
 */
import { chooseNewest } from "../../../../src/backup/newest-state.ts";
import { unreachable } from "../../../../src/base/assert.ts";
import type { LeftBehind, LineageStatus, RestoreSource } from "../../../api/gen/types.ts";
import { digestOf } from "../../../base/digest.ts";
import { isSameJson } from "../../../base/json.ts";
import { type Action, stalled, wait } from "../../model/action.ts";
import type { Search } from "../../model/backup-port.ts";
import type { ClusterView } from "../../model/cluster-view.ts";
import {
  type Journal,
  type Operation,
  askedSource,
  finished,
  isSearching,
} from "../../model/journal.ts";
import { withSource } from "../../model/lineage.ts";
import { withRestoreRoom } from "../../model/quota.ts";
import { REMEDIES } from "../../model/remedies.ts";
import { type OperationStart, begin, proceed, stepMs } from "../../model/step.ts";
import { hasWrites, skippedText } from "../../model/stored-states.ts";
import { NODE_LOST } from "../../model/transfer-pod.ts";
import { initialDataSource } from "../restore/restore-source.ts";
import {
  firstOperation,
  planUnfinishedCopyDeletion,
  priorClaimsOf,
  startsEmpty,
} from "./cluster-creation.ts";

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
  changes: Partial<Journal> = {},
): Action {
  const ended = finished(view.journal, "Abandoned", why, view.observed.now);
  const pinned = withRestoreRoom(view.journal.pinned, startsEmpty(start));
  return begin(view, start, {
    ...ended,
    ...changes,
    pinned,
    size: start.type === "Restore" ? 0 : size,
  });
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

function planSearchResult(
  view: ClusterView,
  operation: Restore,
  searches: readonly Search[],
): Action {
  const { source: asked, step } = operation;
  const { states, skipped } = statesToChooseFrom(searches);
  const [newest, ...others] = states;
  if (others.length > 0)
    return searchAgain(
      view,
      operation,
      failureOf("NotFound", describeChoice(view, searches, { states, skipped })),
    );
  const digest = digestOf(view.observed.cluster.spec.bootstrap);
  const skippedBySearch = skipped.length === 0 ? undefined : { digest, messages: skipped };
  if (newest === undefined) {
    const priorClaims = priorClaimsOf(view.observed);
    const start = { type: "Bootstrap", step: "AwaitPods", priorClaims, nonce: null } as const;
    const why = "no earlier cluster has left any files, so the cluster starts empty";
    return beginInstead(view, operation, { ...start, foundNothingIn: asked }, why, {
      skippedBySearch,
    });
  }
  const source = { ...asked, ...sourceOf(newest, searches) };
  const changes = { lineage: inheritedLineage(searches), skippedBySearch };
  return proceed(view, operation, { step, source, searchFailure: undefined }, changes);
}

interface Options {
  /** The newest is first. Several states are from unrelated clusters, between which a person has to choose. */
  readonly states: readonly LeftBehind[];
  readonly skipped: readonly string[];
}

/** A cluster that never had a write is no rival to one that has, so it needs no choice. */
function statesToChooseFrom(searches: readonly Search[]): Options {
  const choice = chooseNewest(
    searches.flatMap(({ progress }) => (progress.kind === "succeeded" ? [progress.result] : [])),
  );
  const { skipped } = choice;
  if (choice.kind !== "unclear")
    return { states: choice.kind === "found" ? [choice.newest] : [], skipped };
  const written = choice.candidates.filter(hasWrites);
  const states = written.length > 0 ? written : choice.candidates.slice(0, 1);
  const empty = choice.candidates
    .filter((state) => !states.includes(state))
    .map((state) => `the cluster ${describe(state)} has no keys`);
  return { states, skipped: [...skipped, ...empty] };
}

function describeChoice(
  { observed }: ClusterView,
  searches: readonly Search[],
  { states, skipped }: Options,
): string {
  const { name, namespace = "" } = observed.cluster.metadata;
  const offers = states.map((state) => {
    const bootstrap = { restoreNewest: null, restoreFrom: sourceOf(state, searches) };
    const command = REMEDIES.startFrom(name, namespace, JSON.stringify({ spec: { bootstrap } }));
    return `To start from ${describe(state)}: ${command}`;
  });
  const notes = skipped.length === 0 ? [] : [skippedText(skipped)];
  const what =
    "the stored data ends with unrelated clusters, of which the first has the highest revision";
  return [what, ...offers, ...notes].join(". ");
}

/** The last cluster may have recorded its predecessors in only one of the folders, so the new cluster records them again. */
function inheritedLineage(searches: readonly Search[]): LineageStatus {
  return searches
    .flatMap(({ progress }) => (progress.kind === "succeeded" ? progress.result.continued : []))
    .toSorted((a, b) => a.time.localeCompare(b.time))
    .reduce((lineage, { clusterID, time }) => withSource(lineage, clusterID, Date.parse(time)), {});
}

/** Only a backup has a key. */
function sourceOf({ clusterID, key }: LeftBehind, searches: readonly Search[]): RestoreSource {
  const { folder = {} } =
    searches.find(({ place }) => (place === "archive") === (key === undefined)) ?? {};
  if (key === undefined) return { archive: { ...folder, clusterID } };
  const { storeRef, pvc } = folder;
  return storeRef === undefined
    ? { pvc: { claimName: pvc?.claimName ?? "", path: key } }
    : { store: { storeRef, key } };
}

function describe({ clusterID, time, revision }: LeftBehind): string {
  return `${clusterID} (until ${time}, revision ${revision})`;
}
