/** The command load: writes keys that `quorate snapshot extract` has printed. It compares and writes them as `undo` does. */
import type { Client } from "../../../src/client/client.ts";
import * as flag from "../../../src/process/flag.ts";
import type { KeyLine } from "../base/key-lines.ts";
import { decide, isStep, type Rules, type Skip, type Step } from "./changes/compare.ts";
import { openKeyFile } from "./changes/key-file.ts";
import { GroupSize, readKeys } from "./changes/read.ts";
import {
  countOf,
  groupLines,
  type Groups,
  isAllDone,
  keysText,
  OUTCOME_TITLES,
  SHOW_KEYS_FLAG,
  startProgressLine,
  Tally,
  textOf,
  type Titles,
} from "./changes/report.ts";
import { Batch, type Outcome, type WriteOptions, writeSteps } from "./changes/write.ts";
import { command } from "./context.ts";
import { Exit } from "./exit.ts";

const SKIP_TITLES: Titles<Skip["action"]> = [
  ["keepChanged", "Kept # with another value (see --overwrite)"],
  ["leaseEnded", "Skipped # that had a lease, or may belong to a lock (see --drop-leases)"],
];

/** Yields a decision for each line. */
async function* decisionsOf(
  client: Client,
  lines: AsyncIterable<KeyLine>,
  rules: Rules,
): AsyncGenerator<Step | Skip, void, undefined> {
  const groupSize = new GroupSize();
  const decideAll = async (group: readonly KeyLine[]): Promise<(Step | Skip)[]> => {
    const rows = await readKeys(
      client,
      group.map(({ key }) => key),
    );
    groupSize.adaptTo([...group, ...rows.filter((row) => row !== null)]);
    return group.map(({ key, value, isLeased }, at) => {
      const present = rows[at] ?? undefined;
      // A line has no lease ID, so only the values are compared.
      const unleased = present && {
        value: present.value,
        modRevision: present.modRevision,
        lease: 0n,
      };
      return decide(key, { value, lease: isLeased ? "ended" : 0n }, unleased, rules);
    });
  };
  let group: KeyLine[] = [];
  for await (const line of lines) {
    if (group.push(line) < groupSize.keys) continue;
    yield* await decideAll(group);
    group = [];
  }
  if (group.length > 0) yield* await decideAll(group);
}

function resultText(skipped: Groups<Skip["action"]>, outcomes: Groups<Outcome>): string {
  const same = countOf(skipped, "same");
  return textOf([
    `${keysText(countOf(outcomes, "done"))} written`,
    same > 0 ? `Left ${keysText(same)} with the same value.` : null,
    ...groupLines(SKIP_TITLES, skipped),
    ...groupLines(OUTCOME_TITLES, outcomes),
  ]);
}

export const LOAD_COMMAND = command({
  words: "load",
  usage: "FILE",
  help: "creates the missing keys from the output of 'snapshot extract' or 'archive extract'; if FILE is -, reads standard input",
  misuse: "load needs one argument, the file with the keys, or - for standard input",
  flags: {
    overwrite: flag.boolean(false, "also replace keys that have another value"),
    "drop-leases": flag.boolean(
      false,
      "also write keys that had a lease; these keys never expire, so a lock among them stays taken",
    ),
    ...SHOW_KEYS_FLAG,
  },
  async run(ctl, [path]) {
    const { overwrite: overwrites, "drop-leases": dropsLeases, "show-keys": keysMax } = ctl.flags;
    const lines = await openKeyFile(ctl.input, path);
    const client = await ctl.client();
    const [skipped, outcomes] = [new Tally<Skip["action"]>(keysMax), new Tally<Outcome>(keysMax)];
    const options: WriteOptions = {
      client,
      dropsLeases,
      forcesLargePuts: overwrites,
      signal: ctl.io.signal,
      onOutcome: ({ key }, outcome) => outcomes.add(outcome, key),
    };
    const rules = { overwrites, dropsLeases, deletesNew: false };
    try {
      using progress = startProgressLine(ctl.io, "Compared");
      const batch = new Batch();
      for await (const decision of decisionsOf(client, lines, rules)) {
        progress.count();
        if (isStep(decision)) await writeSteps(options, batch.add(decision) ?? []);
        else skipped.add(decision.action, decision.key);
      }
      await writeSteps(options, batch.steps);
    } catch (thrown) {
      const written = keysText(countOf(outcomes.groups, "done"));
      ctl.warn(`Stopped after writing at least ${written}. To continue, repeat the command.`);
      throw thrown;
    }
    ctl.print(resultText(skipped.groups, outcomes.groups));
    const isComplete =
      countOf(skipped.groups, "keepChanged", "leaseEnded") === 0 && isAllDone(outcomes.groups);
    return isComplete ? Exit.success : Exit.incomplete;
  },
});
