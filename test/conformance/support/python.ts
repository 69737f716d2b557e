/** Runs the scripts in `python/`, with the clients of its `requirements.txt`. */
import { fileURLToPath } from "node:url";
import { run, tool, type Finished } from "../../support/tools.ts";

export async function runPython(script: string, words: readonly string[]): Promise<Finished> {
  const path = fileURLToPath(new URL(`../python/${script}`, import.meta.url));
  return await run([tool("python-clients"), path, ...words], { timeoutMs: 120_000 });
}
