/** The entry point of the commands that scripts and probes call in loops. A build makes one script of it. */
import { programOf } from "../base/runtime/program.ts";
import { frequentCommandOf, run } from "./ctl/ctl.ts";
import { runInProcess } from "./in-process.ts";

/** Runs a frequent command of `ctl`, and returns true. Does nothing for any other command. */
export async function maybeRun(args: readonly string[]): Promise<boolean> {
  const ctlArgs = programOf() === "etcdctl" ? args : args.slice(1);
  if (frequentCommandOf(ctlArgs) === undefined) return false;
  await runInProcess((io) => run(ctlArgs, io));
  return true;
}
