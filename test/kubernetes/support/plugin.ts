/** Runs `kubectl quorate`, which kubectl finds on PATH as it does for users. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, dirname, join } from "node:path";
import { installPackage } from "../../support/package.ts";
import { type Finished, run, tool } from "../../support/tools.ts";

const WAIT_MS_MAX = 300_000;

/** The npm package is installed here. */
const HOME = mkdtempSync(join(tmpdir(), "e2e-plugin-"));
process.once("exit", () => rmSync(HOME, { recursive: true, force: true }));
await installPackage(HOME);
const PATH = [join(HOME, "node_modules/.bin"), process.env["PATH"] ?? ""].join(delimiter);

export class Plugin {
  readonly #namespace: string;

  constructor(namespace: string) {
    this.#namespace = namespace;
  }

  /** Runs `kubectl quorate WORDS` in the namespace. Resolves with any exit code. */
  async try(...words: readonly string[]): Promise<Finished> {
    const command = [tool("kubectl"), "quorate", ...words, "--namespace", this.#namespace];
    return await run(command, { timeoutMs: WAIT_MS_MAX, env: { PATH } });
  }

  /** Runs a command line that the operator has printed. Throws its error. */
  async shell(line: string): Promise<void> {
    const env = { PATH: [dirname(tool("kubectl")), PATH].join(delimiter) };
    const { code, stderr } = await run(["sh", "-c", line], { timeoutMs: WAIT_MS_MAX, env });
    if (code !== 0) throw new Error(`${line}: ${stderr}`);
  }

  /** The command's output. Throws its error. */
  async run(...words: readonly string[]): Promise<string> {
    const { code, stdout, stderr } = await this.try(...words);
    if (code !== 0) throw new Error(`kubectl quorate ${words.join(" ")}: ${stderr}`);
    return stdout.trimEnd();
  }
}
