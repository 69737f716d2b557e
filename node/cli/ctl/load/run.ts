/** Runs `quorate ctl load`, which writes keys that `quorate snapshot extract` has printed. */
import type { Action } from "../changes/compare.ts";
import { openKeyFile } from "../changes/key-file.ts";
import { planSteps } from "../changes/plan.ts";
import { pairsOfLines } from "../changes/read.ts";
import {
  countOf,
  groupLines,
  type Groups,
  isAllDone,
  keysText,
  OUTCOME_TITLES,
  Tally,
  textOf,
  type Titles,
} from "../changes/report.ts";
import { Batch, type Outcome, Writer } from "../changes/write.ts";
import type { LoadContext } from "./flags.ts";
import { Exit } from "../exit.ts";

const SKIP_TITLES: Titles<Action> = [
  ["keepChanged", "Kept # with another value (see --overwrite)"],
  ["leaseEnded", "Skipped # that had a lease, or may belong to a lock (see --drop-leases)"],
];

function resultText(planned: Groups<Action>, outcomes: Groups<Outcome>): string {
  const same = countOf(planned, "same");
  return textOf([
    `${keysText(countOf(outcomes, "done"))} written`,
    same > 0 ? `Left ${keysText(same)} with the same value.` : null,
    ...groupLines(SKIP_TITLES, planned),
    ...groupLines(OUTCOME_TITLES, outcomes),
  ]);
}

export async function load(ctl: LoadContext, path: string): Promise<number> {
  const { overwrite: overwrites, "drop-leases": dropsLeases, "show-keys": keysMax } = ctl.flags;
  const lines = await openKeyFile(ctl.input, path);
  const client = await ctl.client();
  const [planned, outcomes] = [new Tally<Action>(keysMax), new Tally<Outcome>(keysMax)];
  const writer = new Writer({
    client,
    dropsLeases,
    forcesLargePuts: overwrites,
    signal: ctl.io.signal,
    onOutcome: ({ key }, outcome) => outcomes.add(outcome, key),
  });
  const rules = { overwrites, dropsLeases, deletesNew: false };
  try {
    const batch = new Batch();
    for await (const { step } of planSteps(ctl.io, pairsOfLines(client, lines), rules, planned))
      await writer.write(batch.add(step) ?? []);
    await writer.write(batch.steps);
  } catch (thrown) {
    const written = keysText(countOf(outcomes.groups, "done"));
    ctl.warn(`Stopped after writing at least ${written}. To continue, repeat the command.`);
    throw thrown;
  }
  ctl.print(resultText(planned.groups, outcomes.groups));
  const isComplete =
    countOf(planned.groups, "keepChanged", "leaseEnded") === 0 && isAllDone(outcomes.groups);
  return isComplete ? Exit.success : Exit.incomplete;
}
