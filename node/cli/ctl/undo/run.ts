/**
 * Runs `quorate ctl undo`: finds the target revision, makes the plan, asks for confirmation, and writes the keys.
 *
 * A compaction can remove the old values at any time. So the planned writes, called steps, are kept with their values in a
 * `Spool`, and the values that cannot be written are saved in a file by `Leftovers`.
 */
import { ClientError, CompactedError } from "../../../../src/client/client.ts";
import { isStreamRetryable } from "../../../../src/client/retry.ts";
import type { HistoryPoint } from "../../../../src/reports/archived-changes.ts";
import { describeChanges } from "../../../../src/reports/history.ts";
import {
  ARCHIVE_ADVICE,
  changeOf,
  type Deletion,
  findDeletions,
  readableRevision,
  readRevision,
  revisionAt,
  type Scope,
} from "../../../../src/reports/past-revision.ts";
import { shownKey } from "../../../../src/reports/report.ts";
import type { Action, Step } from "../changes/compare.ts";
import { PastPairs } from "../changes/past-pairs.ts";
import { confirm, planSteps } from "../changes/plan.ts";
import { type ClusterScope, openScope } from "../changes/read.ts";
import { countOf, isAllDone, startProgressLine, Tally, writeCountOf } from "../changes/report.ts";
import { parseRevisions, type Revisions } from "../changes/revisions.ts";
import { Spool } from "../changes/spool.ts";
import { type Outcome, Writer } from "../changes/write.ts";
import { badArgs, CtlError, Exit } from "../exit.ts";
import { keyOf } from "../past.ts";
import type { UndoContext } from "./flags.ts";
import { Leftovers } from "./leftovers.ts";
import { MarkedObjectFinder } from "./marked.ts";
import {
  planText,
  resultText,
  type ShownDeletion,
  type UndoPlan,
  type UndoResult,
} from "./report.ts";

/**
 * The revision to go back to, and how it was chosen. `UndoPlan` describes each field. There are three cases:
 * - With --revision=7, an --at of that time, or --written=8, only `revision` is set, to 7.
 * - With --deletion=8, `revision` is 7 and `onlyDeletion` is 8: only the keys that revision 8 deleted come back.
 * - Without those flags, undo finds the latest deletion itself, puts it in `deletion`, and goes to the revision before it. Under
 *   a prefix, the fields from `deletions` on describe the other deletions, which the user may have meant instead.
 */
type Target = Pick<
  UndoPlan,
  | "revision"
  | "deletion"
  | "onlyDeletion"
  | "deletions"
  | "largerDeletion"
  | "earlierDeletions"
  | "searchedFrom"
>;

/** The fields of a `Target` that has no other deletions to report. */
const NO_OTHER_DELETIONS = {
  onlyDeletion: null,
  deletions: [],
  largerDeletion: null,
  earlierDeletions: null,
  searchedFrom: null,
};

/** Resolves with the exit code. `point` is the value of --revision or --at, or null if neither is given. */
export async function undo(
  ctl: UndoContext,
  name: string,
  point: HistoryPoint | null,
): Promise<number> {
  const written = ctl.flags.written === null ? null : parseRevisions(ctl.flags.written);
  if (ctl.flags.written !== null && written === null)
    throw badArgs("--written takes revisions above 1 in ascending order, such as 7 or 7-9,12");
  const { key } = await keyOf(ctl, name, ctl.flags.prefix);
  const [client, { signal }] = [await ctl.client(), ctl.io];
  const range = ctl.flags.prefix ? { prefix: key } : key;
  const scope = await openScope(client, range, signal);
  await using spool = new Spool();
  const plan = await makePlan(ctl, scope, { point, written }, spool).catch((thrown: unknown) => {
    if (!(thrown instanceof CompactedError)) throw thrown;
    throw new CtlError(Exit.error, `the revision was compacted just now. ${ARCHIVE_ADVICE}`);
  });
  if (ctl.format === "simple") ctl.print(planText(plan));
  let result: UndoResult | null = null;
  try {
    const writeCount = writeCountOf(plan.plan);
    if (ctl.flags["dry-run"]) {
      ctl.warn("Dry run: nothing was written.");
      return Exit.success;
    }
    if (writeCount === 0) ctl.warn("Nothing to write.");
    else {
      if (ctl.flags.yes) refuseToGuess(plan);
      else await confirm(ctl, planText(plan), writeCount);
      await write(ctl, scope, plan, spool, (reached) => (result = reached));
    }
    return isComplete(plan, result) ? Exit.success : Exit.incomplete;
  } finally {
    if (ctl.format === "json") ctl.print(`${JSON.stringify({ ...plan, result })}\n`);
  }
}

/** What --revision or --at, and --written, have named. */
interface Choice {
  readonly point: HistoryPoint | null;
  readonly written: Revisions | null;
}

async function findTarget(
  scope: Scope,
  { point, written }: Choice,
  onlyDeletion: number | null,
): Promise<Target> {
  const [firstWritten] = written?.[0] ?? [];
  if (firstWritten !== undefined)
    return { revision: firstWritten - 1, deletion: null, ...NO_OTHER_DELETIONS };
  if (onlyDeletion !== null)
    return { ...NO_OTHER_DELETIONS, revision: onlyDeletion - 1, deletion: null, onlyDeletion };
  if (point !== null) {
    const revision = point.kind === "time" ? await revisionAt(scope, point.unixMs) : point.revision;
    return { revision, deletion: null, ...NO_OTHER_DELETIONS };
  }
  return await findLatestDeletionTarget(scope);
}

/** Returns the target that undoes the latest deletion. Rejects if the store has no deletion of the key, or under the prefix. */
async function findLatestDeletionTarget(scope: Scope): Promise<Target> {
  const found = await findDeletions(scope);
  if (found === null) throw new CtlError(Exit.error, await whyNoDeletion(scope));
  const { first, largest, latest, recent, searchedFrom } = found;
  const { count: deletionCount, keys: deletedKeyCount } = found;
  const target = { revision: latest.revision - 1, deletion: await showDeletion(scope, latest) };
  if (!("prefix" in scope.range)) return { ...target, ...NO_OTHER_DELETIONS };
  // If there are several deletions, offer the recent ones and the largest one, latest first.
  const isLargestRecent = recent.some(({ revision }) => revision === largest.revision);
  const recentAndLargest = isLargestRecent ? recent : [largest, ...recent];
  const choices = deletionCount === 1 ? [] : recentAndLargest.toReversed();
  return {
    ...target,
    onlyDeletion: null,
    deletions: await Promise.all(choices.map((each) => showDeletion(scope, each))),
    searchedFrom,
    // Report the earlier deletions too, because one kubectl command deletes each of its objects at a separate revision.
    earlierDeletions:
      deletionCount === 1
        ? null
        : {
            count: deletionCount - 1,
            keys: deletedKeyCount - latest.count,
            first: await showDeletion(scope, first),
          },
    largerDeletion: largest.count > latest.count ? await showDeletion(scope, largest) : null,
  };
}

async function whyNoDeletion({ client, range, signal }: Scope): Promise<string> {
  const older = `The store has no deletions from before its last compaction. ${ARCHIVE_ADVICE}`;
  if ("prefix" in range)
    return `found no deletion under this prefix. To undo other changes, add --at or --revision.\n${older}`;
  const row = await client.kv.get(range, { signal });
  return row === null
    ? `found no deletion of this key. If it is a prefix, add --prefix.\n${older}`
    : `found no deletion of this key. To undo its latest change, add --revision=${row.modRevision - 1}`;
}

async function showDeletion(scope: Scope, deletion: Deletion): Promise<ShownDeletion> {
  const { revision, count, firstKey: key } = deletion;
  const change = await changeOf(scope, { key, modRevision: revision });
  const [shown] = await describeChanges([change], {});
  const unixMs = shown === undefined || shown.isTimeVague ? null : shown.unixMs;
  // If the author is unknown, `user` is null, and `by` has only a placeholder.
  return { revision, count, unixMs, by: shown?.user === null ? null : (shown?.by ?? null) };
}

async function makePlan(
  ctl: UndoContext,
  scope: ClusterScope,
  choice: Choice,
  spool: Spool,
): Promise<UndoPlan> {
  const { flags } = ctl;
  const target = await findTarget(scope, choice, flags.deletion);
  const past = new PastPairs(scope, await readableRevision(scope, target.revision));
  const pairs = choice.written === null ? past.all(flags.deletion) : past.writtenAt(choice.written);
  const rules = {
    overwrites: flags.overwrite,
    deletesNew: flags["delete-new"],
    dropsLeases: flags["drop-leases"],
    retakesLocks: flags["retake-locks"],
    skipsLeased: flags["skip-leased"],
  };
  const tally = new Tally<Action>(flags["show-keys"]);
  const leased = new Tally<"recreate">(flags["show-keys"]);
  // Kubernetes would again delete the objects that come back marked for deletion, so the plan reports them.
  const marked = new MarkedObjectFinder();
  for await (const { step, pair } of planSteps(ctl.io, pairs, rules, tally)) {
    if (step.action === "recreate" && step.lease !== 0n) leased.add("recreate", step.key);
    await marked.add(step, pair.wanted?.modRevision ?? 0);
    if (!flags["dry-run"]) await spool.add(step);
  }
  const foundNoKey = Object.keys(tally.groups).length === 0;
  if (foundNoKey) {
    if (flags.written !== null)
      throw new CtlError(
        Exit.error,
        `revision ${flags.written} wrote no such key in the cluster ${scope.cluster}`,
      );
    if (flags.deletion !== null)
      throw new CtlError(
        Exit.error,
        `revision ${flags.deletion} deleted no such key. --dry-run without --deletion lists the deletions`,
      );
    const when = `now or at revision ${target.revision}`;
    throw new CtlError(
      Exit.error,
      flags.prefix
        ? `no key has this prefix, ${when}. Check the prefix, or go back further`
        : `this key does not exist, ${when}. If it is a prefix, add --prefix`,
    );
  }
  const { range } = scope;
  return {
    cluster: scope.cluster,
    key: shownKey("prefix" in range ? range.prefix : range),
    isPrefix: flags.prefix,
    ...target,
    onlyWritten: flags.written,
    plan: tally.groups,
    withLiveLease: leased.groups.recreate ?? null,
    marked: await marked.report(scope),
    cutAfter: past.cutAfter && shownKey(past.cutAfter),
  };
}

/**
 * `plan.deletion` is set if undo has picked the latest deletion itself. If an earlier deletion is at least as large, the user may
 * have meant that one instead, so --yes is not enough.
 */
function refuseToGuess(plan: UndoPlan): void {
  const { deletion, deletions } = plan;
  const isEquallyLarge = (other: ShownDeletion): boolean =>
    other.revision !== deletion?.revision && other.count === deletion?.count;
  const alternative = plan.largerDeletion ?? deletions.find(isEquallyLarge);
  if (deletion !== null && alternative !== undefined)
    throw badArgs(
      `nothing was written, because an earlier deletion is at least as large as the latest one. Choose one with --deletion=${alternative.revision} or --deletion=${deletion.revision}, or go back further with --revision`,
    );
}

/** Writes the planned steps. Prints the result and passes it to `onResult` even if a write fails and this function rejects. */
async function write(
  ctl: UndoContext,
  { client, range, signal, revision }: Scope,
  plan: UndoPlan,
  spool: Spool,
  onResult: (result: UndoResult) => void,
): Promise<void> {
  const tally = new Tally<Outcome>(ctl.flags["show-keys"]);
  const leftovers = new Leftovers();
  const progress = startProgressLine(ctl.io, "Processed");
  const failures: unknown[] = [];
  // The revision with which the user can undo this undo. If it cannot be read, nothing is written, but the values are saved.
  const revisionBefore = await readRevision(client, range, signal).catch((thrown: unknown) => {
    failures.push(thrown);
    return revision;
  });
  for await (const steps of spool.batches()) {
    // A step stays in this map, and is saved to the file, if it gets no outcome, if it exceeds the size limit of a request
    // (`tooLarge`), or if the store has no room for its value (`noSpace`).
    const stepsToSave = new Map(steps.map((step) => [step.key, step]));
    const onOutcome = ({ key }: Step, outcome: Outcome): void => {
      tally.add(outcome, key);
      progress.count();
      const doesNotFit = outcome === "tooLarge" || outcome === "noSpace";
      if (!doesNotFit) stepsToSave.delete(key);
    };
    const writer = new Writer({ client, signal, onOutcome, dropsLeases: ctl.flags["drop-leases"] });
    // After a failure, nothing more is written, but the loop goes on to save the remaining values.
    if (failures.length === 0)
      await writer.write(steps).catch((thrown: unknown) => failures.push(thrown));
    await leftovers.add([...stepsToSave.values()]);
  }
  progress[Symbol.dispose]();
  const result = { outcomes: tally.groups, revisionBefore, savedFile: leftovers.path };
  onResult(result);
  if (ctl.format === "simple") ctl.print(resultText(plan, result));
  if (failures.length > 0) ctl.warn(adviceAfter(failures[0], plan));
  else if (tally.groups.noSpace) ctl.warn(spaceAdvice("A prefix has reached its size limit", plan));
  if (leftovers.note !== null) ctl.warn(leftovers.note);
  if (failures.length > 0) throw failures[0];
}

function repeatText({ revision, onlyDeletion, onlyWritten }: UndoPlan): string {
  let flag = `--revision=${revision}`;
  if (onlyDeletion !== null) flag = `--deletion=${onlyDeletion}`;
  if (onlyWritten !== null) flag = `--written=${onlyWritten}`;
  return `run undo again with ${flag}, which skips the keys that are back.`;
}

function spaceAdvice(cause: string, plan: UndoPlan): string {
  return `${cause}. Make room without compacting beyond revision ${plan.revision}, for example by raising the limit. Then ${repeatText(plan)}`;
}

function adviceAfter(failure: unknown, plan: UndoPlan): string {
  const repeat = repeatText(plan);
  if (!(failure instanceof ClientError)) return `To continue, ${repeat}`;
  if (failure.is("noSpace")) return spaceAdvice("The store has reached its quota", plan);
  if (failure.is("permissionDenied"))
    return `As a user who may write these keys and the other keys of their leases, ${repeat}`;
  const isUnsure = failure.outcomeUnknown || isStreamRetryable(failure.code);
  return `${isUnsure ? "The last transaction may have been applied too. " : ""}To continue, ${repeat}`;
}

/** Returns whether the undo has brought everything back. Under a prefix, new keys that were kept do not make it incomplete. */
function isComplete(
  { plan: keysByAction, isPrefix, cutAfter, deletion, onlyDeletion }: UndoPlan,
  result: UndoResult | null,
): boolean {
  const keptNewCount = isPrefix ? 0 : countOf(keysByAction, "keepNew", "keepLeased");
  const skippedCount =
    countOf(keysByAction, "keepChanged", "changedSince", "leaseEnded") + keptNewCount;
  // The keys of locks are skipped without --retake-locks. If a deletion had such keys and there was nothing else to write (so
  // `result` is null), the user must have meant a different deletion.
  const undoesDeletion = (deletion ?? onlyDeletion) !== null;
  const isWrongDeletion = undoesDeletion && result === null && keysByAction.lock !== undefined;
  // If a compaction interrupted the planning, the plan lacks the keys after `cutAfter`.
  const coversAllKeys = cutAfter === null;
  return (
    skippedCount === 0 && isAllDone(result?.outcomes ?? {}) && coversAllKeys && !isWrongDeletion
  );
}
