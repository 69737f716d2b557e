/** The program of a simulated archiver is the shipped one: `quorate archive`. */
import { run } from "../../../../../node/cli/archive/commands.ts";
import { runAsProcess } from "../../../../../operator/run-as-process.ts";
import { setVerifying } from "../../../../../src/base/assert.ts";

export async function main(args: readonly string[]): Promise<void> {
  setVerifying(true);
  await runAsProcess({ run }, args);
}
