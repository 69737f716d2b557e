/** Turns pairs of keys into a plan, and asks the user to confirm it. */
import { columnsOf } from "../../../../src/base/terminal-text.ts";
import type { CommandIo } from "../../base/command-io.ts";
import type { Context } from "../context.ts";
import { badArgs, CtlError, Exit } from "../exit.ts";
import { type Action, decide, type Pair, type Rules, type Step, stepOf } from "./compare.ts";
import { keysText, type ProgressOptions, startProgressLine, type Tally } from "./report.ts";

/** Decides on each pair, counts it in `tally`, and yields it with its step if it needs a write. */
export async function* planSteps(
  io: CommandIo,
  pairs: AsyncIterable<Pair>,
  rules: Rules,
  tally: Tally<Action>,
  progressOptions: ProgressOptions = {},
): AsyncGenerator<{ readonly step: Step; readonly pair: Pair }, void, undefined> {
  using progress = startProgressLine(io, "Compared", progressOptions);
  for await (const pair of pairs) {
    const action = decide(pair, rules);
    tally.add(action, pair.key);
    progress.count();
    const step = stepOf(pair, action);
    if (step !== null) yield { step, pair };
  }
}

/** Asks whether to change `count` keys, and rejects unless the user agrees. The plan was printed if the format is `simple`. */
export async function confirm(ctl: Context, planText: string, count: number): Promise<void> {
  const { io } = ctl;
  if (!io.isTerminal || columnsOf(io.stdin) === null)
    throw badArgs("nothing was written: without a terminal, confirm the plan with --yes");
  // Show the plan on the terminal if it has not been printed there yet.
  if (ctl.format !== "simple" || columnsOf(io.stdout) === null) io.stderr.write(planText);
  io.stderr.write(`Change ${keysText(count)}? [y/N] `);
  const [answer = ""] = await ctl.input.words();
  if (!/^y(es)?$/i.test(answer))
    throw new CtlError(Exit.interrupted, "canceled: nothing was written");
}
