/** Runs kubectl, for the steps that users take with it. */
import { run, tool } from "../../support/tools.ts";

/** Resolves with the output, and throws the error. `input` is sent as JSON. */
export async function kubectl(words: readonly string[], input?: object): Promise<string> {
  const stdin = JSON.stringify(input) ?? "";
  const { code, stdout, stderr } = await run([tool("kubectl"), ...words], {
    stdin,
    timeoutMs: 300_000,
  });
  if (code !== 0) throw new Error(`kubectl ${words.join(" ")}: ${stderr}`);
  return stdout;
}
