/**
 * Entry point: `quorate-operator FLAGS` runs the operator, and `quorate-operator transfer …` runs in the Jobs of backups.
 * `quorate-operator archive …` does the same as `quorate archive …`, and is the command that the archivers' pods run.
 */
import { exactArguments } from "../src/process/exact-words.ts";
import { endOnUnhandledSignals } from "../src/process/first-process.ts";
import { ensurePromptExit } from "../src/process/prompt-exit.ts";

endOnUnhandledSignals();
ensurePromptExit();
const [command, ...rest] = exactArguments();
if (command === "transfer" || command === "archive") {
  const { runAsProcess } = await import("./run-as-process.ts");
  const program =
    command === "transfer"
      ? await import("./transfer/transfer.ts")
      : await import("../node/cli/archive/commands.ts");
  await runAsProcess(program, rest);
} else {
  const { main } = await import("./process.ts");
  await main(process.argv.slice(2));
}
