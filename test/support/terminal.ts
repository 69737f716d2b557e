/**
 * Runs a command on a terminal, with typed input. `script` of util-linux, which every Linux distribution has, creates the
 * terminal, because Node cannot.
 */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { until } from "./tools.ts";

const SHOWN_WITHIN_MS = 30_000;
const EXIT = /<exit (\d+), (-?)echo>/;

export interface TerminalEnd {
  /** The value of `$?` in the shell. */
  readonly code: number;
  /** Whether the terminal echoes typed text again. */
  readonly echoes: boolean;
}

export class Terminal {
  readonly #script: ChildProcess;
  #failure: Error | null = null;
  #output = "";
  #seen = 0;

  /** `command` is a line for the shell. */
  constructor(command: string, environment: Readonly<Record<string, string>> = {}) {
    // The shell survives Ctrl-C, to print how the command has ended.
    const line = `trap : INT; ${command}; echo "<exit $?, $(stty -a | grep -o -e '-*echo ' | tr -d ' ')>"`;
    this.#script = spawn("script", ["-qfec", line, "/dev/null"], {
      env: { ...process.env, SHELL: "/bin/sh", ...environment },
      stdio: ["pipe", "pipe", "inherit"],
    });
    this.#script.on("error", (error) => {
      this.#failure = new Error("no terminal without `script`: install util-linux", {
        cause: error,
      });
    });
    this.#script.stdout?.setEncoding("utf8").on("data", (text: string) => (this.#output += text));
  }

  /** Everything that the terminal showed so far. */
  get output(): string {
    return this.#output;
  }

  /** The lines that remain visible, without the note about the exit. Knows carriage returns, and erasing a line. */
  get screen(): readonly string[] {
    const lines = this.#output.replace(EXIT, "").split("\r\n");
    return lines.map((line) =>
      (line.split("\r\u001B[K").at(-1) ?? "")
        .split("\r")
        .reduce((below, text) => text + below.slice(text.length))
        .trimEnd(),
    );
  }

  /** Keys: `\r` is Return, `\u0003` Ctrl-C, `\u0004` Ctrl-D. */
  type(keys: string): void {
    this.#script.stdin?.write(keys);
  }

  /** Waits until `text` appears after the previous match. */
  async shows(text: string | RegExp, withinMs: number = SHOWN_WITHIN_MS): Promise<string> {
    let found = "";
    const isShown = (): boolean => {
      if (this.#failure !== null) throw this.#failure;
      const rest = this.#output.slice(this.#seen);
      const match = typeof text === "string" ? text : (text.exec(rest)?.[0] ?? null);
      const at = match === null ? -1 : rest.indexOf(match);
      if (match === null || at < 0) return false;
      this.#seen += at + match.length;
      found = match;
      return true;
    };
    await until(`the terminal shows ${String(text)}`, withinMs, isShown).catch((error: unknown) => {
      throw new Error(`the terminal showed: ${this.#output}`, { cause: error });
    });
    return found;
  }

  /** Waits until the command has ended. */
  async end(): Promise<TerminalEnd> {
    const shown = await this.shows(EXIT);
    const [, code, off] = EXIT.exec(shown) ?? [];
    if (this.#script.exitCode === null) await once(this.#script, "exit");
    return { code: Number(code), echoes: off === "" };
  }

  /** Like closing the window: the session is hung up, and its input and output are closed. */
  async close(): Promise<void> {
    if (this.#script.exitCode !== null || this.#script.signalCode !== null) return;
    this.#script.kill("SIGKILL");
    await once(this.#script, "exit");
  }
}
