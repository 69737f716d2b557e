/**
 * Asks for comparisons that do not wait for the daily one: after a backup or the archiver has seen members differ, before a
 * scale-out, and before a member that works gives up its copy of the data. A request is a field of the journal, which
 * `comparison.ts` serves and clears.
 */
import { hasTrait } from "../../../api/operations.ts";
import { digestOf } from "../../../base/digest.ts";
import { type Action, type Wait, stalled, wait } from "../../model/action.ts";
import { type ClusterView, type MemberSlot, copyMs, isCaughtUp } from "../../model/cluster-view.ts";
import { reportedDifferences } from "../../model/differences.ts";
import {
  RELEASE_ANNOTATION,
  doubtOf,
  holdOf,
  isReleased,
  isSetAside,
  lastComparison,
} from "../../model/doubts.ts";
import { REMEDIES, inNamespace } from "../../model/remedies.ts";
import { STEP_MS, write } from "../../model/step.ts";
import { mismatchWait } from "../kept-claims.ts";

/** A comparison that was requested allows removals for this long. */
const VALID_MS = 300_000;
/** A member counts as damaged once it alone has failed this many attempts in a row to compute its hash. */
const FAILURES_MIN = 3;

/** Returns the voters that can be compared now. The others may have compacted the revision of a member that is far behind. */
export function caughtUpVoters(view: ClusterView): MemberSlot[] {
  return runningVoters(view).filter((slot) => view.leader === null || isCaughtUp(view, slot));
}

export function runningVoters(view: ClusterView): MemberSlot[] {
  return view.slots.filter(
    (slot) =>
      slot.member?.isLearner === false &&
      slot.state?.leader != null &&
      !isSetAside(view, slot) &&
      doubtOf(view, slot)?.isGivenUp !== true,
  );
}

/** Requests a comparison for each report of a difference, once. */
export function planReportedComparison(view: ClusterView): Action | null {
  const ids = reportedDifferences(view.observed).map(({ id }) => id);
  if (ids.every((id) => view.journal.handledDifferences?.includes(id))) return null;
  // A new request would start the comparison again, and frequent backups could then keep it from ever finishing.
  const { comparisonRequestedAt = nowText(view) } = view.journal;
  return write(view, { handledDifferences: ids, comparisonRequestedAt });
}

/**
 * Returns what must happen before a move, scaling, or the replacement of a member that works. Returns null if the running
 * members have just agreed. Without this, the leader's data would replace the others' even if only the leader is wrong.
 */
export function awaitComparison(view: ClusterView): Action | null {
  if (holdOf(view) !== null) return mismatchWait(view);
  if (view.voters.length < 2) return null;
  const { journal, observed } = view;
  if (journal.comparisonRequestedAt === undefined)
    return wereJustCompared(view) ? null : write(view, { comparisonRequestedAt: nowText(view) });
  if (isReleased(view, idOfRequest(view))) return null;
  const why = observed.hashTrouble === undefined ? "" : `: ${observed.hashTrouble.why}`;
  return (
    overdueComparisonWait(view) ??
    wait("AwaitHashes", `the members' data is being compared before a member leaves or joins${why}`)
  );
}

function wereJustCompared(view: ClusterView): boolean {
  const last = lastComparison(view);
  return (
    last?.wasRequested === true &&
    // Each removal needs a comparison of its own.
    last.members?.every((id) => view.memberList?.some((member) => member.id === id)) === true &&
    Math.abs(view.observed.now - Date.parse(last.at)) < VALID_MS &&
    caughtUpVoters(view).every(({ member }) => last.members?.includes(member?.id ?? ""))
  );
}

/** Whether this member keeps a comparison from finishing, for example because a sector of its disk is unreadable. */
export function failsToHash({ observed }: ClusterView, { name }: MemberSlot): boolean {
  const { failures = 0, members = [] } = observed.hashTrouble ?? {};
  return failures >= FAILURES_MIN && members.length === 1 && members[0] === name;
}

/** Returns the wait that reports a requested comparison that does not finish, or null if there is none. */
export function overdueComparisonWait(view: ClusterView): Wait | null {
  const { comparisonRequestedAt } = view.journal;
  const { hashes, hashTrouble, now, cluster } = view.observed;
  if (comparisonRequestedAt === undefined || hashes?.known !== false) return null;
  const id = idOfRequest(view);
  if (now < deadlineOf(view, comparisonRequestedAt) || isReleased(view, id)) return null;
  const { name, namespace = "" } = cluster.metadata;
  const damaged = view.slots.find((slot) => failsToHash(view, slot));
  const release = REMEDIES.releaseHold(name, namespace, `${RELEASE_ANNOTATION}=${id}`);
  const sentences = [
    hashTrouble === undefined
      ? "the comparison of the members' data is taking longer than expected"
      : `the members' data cannot be compared: ${hashTrouble.why}`,
    damaged !== undefined &&
      `If the volume of ${damaged.name} is damaged, run ${inNamespace(view, REMEDIES.replaceMember(name, damaged.name))}`,
    `Meanwhile, the operator removes no member that works, and does not scale out. To release this hold, run ${release}`,
  ];
  return stalled("ComparisonFailed", sentences.filter((each) => each !== false).join(". "));
}

/** Unless an attempt has failed, the members get extra time to read their data twice, since a mismatch is checked again. */
function deadlineOf(view: ClusterView, requestedAt: string): number {
  // A request can outlast a hibernation or a restore, during which nothing is compared.
  const start = view.journal.history.findLast((each) => hasTrait(each, "startsOrStops"));
  const since = Math.max(Date.parse(requestedAt), Date.parse(start?.finishedAt ?? requestedAt));
  return since + STEP_MS + (view.observed.hashTrouble === undefined ? 2 * copyMs(view) : 0);
}

function idOfRequest({ journal }: ClusterView): string {
  return digestOf([journal.clusterId, journal.comparisonRequestedAt]).slice(0, 10);
}

function nowText({ observed }: ClusterView): string {
  return new Date(observed.now).toISOString();
}
