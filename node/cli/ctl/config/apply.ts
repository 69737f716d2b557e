/** Runs `quorate ctl apply`. */
import { toKey } from "../../../../src/base/bytes.ts";
import { shownKey } from "../../../../src/reports/report.ts";
import { REGISTRY } from "../../../../src/reports/resource-key.ts";
import { type Action, type Pair, pairsOf, type Step, type Wanted } from "../changes/compare.ts";
import { inputNameOf } from "../changes/key-file.ts";
import { confirm, planSteps } from "../changes/plan.ts";
import { type ClusterScope, exceedsLimits, openScope, rowsOf } from "../changes/read.ts";
import {
  countOf,
  groupLines,
  type Groups,
  keysText,
  startProgressLine,
  Tally,
  textOf,
  type Titles,
} from "../changes/report.ts";
import { revisionsText, spansOf } from "../changes/revisions.ts";
import {
  batchesOf,
  checkPermissions,
  fitsAlone,
  type Outcome,
  sizeOf,
  Writer,
} from "../changes/write.ts";
import type { Context } from "../context.ts";
import { badArgs, CtlError, Exit } from "../exit.ts";
import { ctlCommandLine } from "../own-command.ts";
import { quoted } from "./entries.ts";
import { prefixesOf, readFiles } from "./files.ts";
import type { APPLY_FLAGS } from "./flags.ts";

type Ctl = Context<typeof APPLY_FLAGS>;

interface Plan {
  readonly scope: ClusterScope;
  readonly prefix: Uint8Array;
  readonly groups: Groups<Action>;
  /** The deletions come last, so that a key that was moved is never missing under both names. */
  readonly steps: readonly Step[];
  /** The first key of kube-apiserver that a step changes. */
  readonly kubernetesKey: Uint8Array | null;
}

export interface ApplyResult {
  readonly outcomes: Groups<Outcome>;
  /** The revisions of the transactions, such as `7` or `7-9,12`. Null if none is known to be applied, and so is `undoCommand`. */
  readonly revisions: string | null;
  readonly undoCommand: string | null;
  /** Whether one more transaction may have been applied. */
  readonly isUnsure: boolean;
}

/** Only a member knows its limits, so it is asked to run any plan in one transaction, up to these sizes. */
const TXN_STEPS_MAX = 20_000;
const TXN_BYTES_MAX = 64 * 1024 ** 2;
/** How kube-apiserver begins a value of protobuf, or an encrypted or compressed one. It can use any prefix. */
const KUBERNETES_VALUES = ["k8s\0", "k8s:enc:", "\0k8s"];

const PLAN_TITLES: Titles<Action> = [
  ["recreate", "Create #"],
  ["overwrite", "Change #"],
  ["delete", "Delete #"],
  ["keepNew", "Keep # that the source does not have (see --prune)"],
  ["leased", "Leave out # with a lease"],
];
const CONFLICT_TITLES: Titles<Outcome> = [
  ["changedMeanwhile", "Another client changed # after the plan was made"],
];

export async function apply(ctl: Ctl, prefixWord: string, path: string): Promise<void> {
  const { flags } = ctl;
  const prefixes = prefixesOf(prefixWord, flags["from-prefix"]);
  const { prefix } = prefixes;
  if (prefix.length === 0 && !flags["allow-empty-prefix"])
    throw badArgs("the prefix is empty. If you mean all keys, add --allow-empty-prefix");
  if (flags.prune && !toKey(prefix).endsWith("/"))
    throw badArgs("--prune needs a prefix that ends in /, since /app would also match /apple");
  const wanted = await readFiles(ctl, path, prefixes);
  if (flags.prune && wanted.length === 0)
    throw badArgs(
      `${inputNameOf(path)} has no keys, so --prune would delete all keys under the prefix. If you want that, use del --prefix`,
    );
  const plan = await makePlan(ctl, prefix, wanted);
  if (ctl.format === "simple") ctl.print(planText(plan));
  let result: ApplyResult | null = null;
  try {
    const { steps, kubernetesKey } = plan;
    if (kubernetesKey !== null && !flags["allow-kubernetes"])
      throw badArgs(
        `nothing was written, because ${quoted(kubernetesKey)} belongs to kube-apiserver. Use kubectl, or add --allow-kubernetes`,
      );
    if (!flags.batches && batchesOf(steps).length > 1 && (flags["dry-run"] || !flags.yes))
      ctl.warn("With a member's default limits, this plan may need --batches.");
    if (flags["dry-run"]) ctl.warn("Dry run: nothing was written.");
    else if (steps.length === 0) ctl.warn("Nothing to write.");
    else {
      if (!flags.yes) await confirm(ctl, planText(plan), steps.length);
      await write(ctl, plan, (reached) => (result = reached));
    }
  } finally {
    if (ctl.format === "json") ctl.print(`${JSON.stringify({ ...planJson(plan), result })}\n`);
  }
}

async function makePlan(ctl: Ctl, prefix: Uint8Array, wanted: readonly Wanted[]): Promise<Plan> {
  const scope = await openScope(await ctl.client(), { prefix }, ctl.io.signal);
  const rules = { overwrites: true, deletesNew: ctl.flags.prune, ignoresLeased: true };
  const tally = new Tally<Action>(ctl.flags["show-keys"]);
  const [puts, deletions]: [Step[], Step[]] = [[], []];
  let kubernetesKey: Uint8Array | null = null;
  const pairs = pairsOf(wanted, rowsOf(scope));
  for await (const { step, pair } of planSteps(ctl.io, pairs, rules, tally)) {
    (step.action === "delete" ? deletions : puts).push(step);
    if (kubernetesKey === null && isOfKubernetes(pair)) kubernetesKey = step.key;
  }
  return { scope, prefix, groups: tally.groups, steps: puts.concat(deletions), kubernetesKey };
}

function isOfKubernetes({ key, present }: Pair): boolean {
  const name = toKey(key);
  if (name.startsWith(REGISTRY) || name === "compact_rev_key") return true;
  const start = present === undefined ? "" : toKey(present.value.subarray(0, 8));
  return KUBERNETES_VALUES.some((each) => start.startsWith(each));
}

function planText({ scope, prefix, groups }: Plan): string {
  const same = countOf(groups, "same");
  return textOf([
    `Cluster ${scope.cluster}`,
    `Plan for the prefix ${quoted(prefix)} at revision ${scope.revision}:`,
    ...groupLines(PLAN_TITLES, groups).map((line) => `  ${line}`),
    same > 0 ? `  Leave ${keysText(same)} with the same value.` : null,
  ]);
}

function planJson({ scope: { cluster, revision }, prefix, groups }: Plan): object {
  const { recreate: create, overwrite: change, keepNew: keep, ...others } = groups;
  return { cluster, prefix: shownKey(prefix), revision, plan: { create, change, keep, ...others } };
}

/** Writes the plan. Prints the result and passes it to `onResult` even if this function rejects. */
async function write(ctl: Ctl, plan: Plan, onResult: (result: ApplyResult) => void): Promise<void> {
  const { scope, steps } = plan;
  const tally = new Tally<Outcome>(ctl.flags["show-keys"]);
  using progress = startProgressLine(ctl.io, "Wrote");
  const writer = new Writer({
    client: scope.client,
    signal: scope.signal,
    strict: { planRevision: scope.revision, maySplit: ctl.flags.batches },
    onOutcome({ key }, outcome) {
      tally.add(outcome, key);
      progress.count();
    },
  });
  try {
    await (ctl.flags.batches ? writeInBatches(writer, plan) : writeAtOnce(writer, plan));
  } finally {
    progress[Symbol.dispose]();
    const spans = await spansOf(scope, writer.revisions);
    const revisions = spans.length === 0 ? null : revisionsText(spans);
    const undoCommand = revisions && undoCommandOf(ctl, plan, revisions);
    const result = { outcomes: tally.groups, revisions, undoCommand, isUnsure: writer.isUnsure };
    onResult(result);
    if (ctl.format === "simple") ctl.print(resultText(result, steps.length));
  }
}

async function writeAtOnce(writer: Writer, plan: Plan): Promise<void> {
  const { steps } = plan;
  const bytes = steps.reduce((sum, step) => sum + sizeOf(step), 0);
  try {
    if (steps.length <= TXN_STEPS_MAX && bytes <= TXN_BYTES_MAX) return await writer.write(steps);
  } catch (thrown) {
    if (!exceedsLimits(thrown)) throw thrown;
  }
  await checkLargest(plan);
  throw new CtlError(
    Exit.error,
    `the plan for ${keysText(steps.length)} does not fit into one transaction (see the member's --max-txn-ops and --max-request-bytes). To allow several, add --batches`,
  );
}

async function writeInBatches(writer: Writer, plan: Plan): Promise<void> {
  await checkPermissions(plan.scope.client, plan.prefix, plan.steps);
  await checkLargest(plan);
  for (const batch of batchesOf(plan.steps)) await writer.write(batch);
}

async function checkLargest({ scope, steps }: Plan): Promise<void> {
  const largest = steps.reduce((a, b) => (sizeOf(b) > sizeOf(a) ? b : a));
  if (await fitsAlone(scope.client, largest)) return;
  throw new CtlError(
    Exit.error,
    `the key ${quoted(largest.key)}, with ${largest.value.length} bytes, exceeds the member's --max-request-bytes`,
  );
}

function undoCommandOf(ctl: Ctl, { scope, prefix }: Plan, revisions: string): string {
  // With an escape instead of `--`, a script can append flags.
  const word = shownKey(prefix).text.replace(/^-/, String.raw`\x2d`);
  // If variables have the login, --user would hide the password in them.
  const flags = ctl.isOnLine("user") ? ctl.flags : { ...ctl.flags, user: "" };
  const words = ["undo", word, "--prefix", `--written=${revisions}`];
  return ctlCommandLine({ flags, io: ctl.io }, scope.client.endpoints, words);
}

function resultText(result: ApplyResult, planned: number): string {
  const { outcomes, revisions, undoCommand, isUnsure } = result;
  const done = countOf(outcomes, "done");
  const isPartial = done > 0 && done < planned;
  return textOf([
    ...groupLines(CONFLICT_TITLES, outcomes),
    done === 0 && !isUnsure ? "Nothing was written." : null,
    done > 0
      ? `Applied ${isPartial ? `${done} of ` : ""}${keysText(planned)} at revision ${revisions}.`
      : null,
    isUnsure
      ? "It is unknown whether the last transaction was applied. diff and history --prefix can tell."
      : null,
    isPartial ? "To write the other keys, run apply again." : null,
    undoCommand &&
      `To take back revision ${revisions}, until the next compaction, run:\n${undoCommand}`,
  ]);
}
