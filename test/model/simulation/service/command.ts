/** Runs `npm run sim` for a test. */
import { fileURLToPath } from "node:url";
import { type Finished, run } from "../../../support/tools.ts";

const RUN = fileURLToPath(new URL("run.ts", import.meta.url));
const TIMEOUT_MS = 3_600_000;

/** In a process of its own, because `node:test` reports each rejected promise, and members that end leave some. */
export function simulate(...words: string[]): Promise<Finished> {
  const command = [process.execPath, "--disable-warning=ExperimentalWarning", RUN, ...words];
  return run(command, { timeoutMs: TIMEOUT_MS });
}
