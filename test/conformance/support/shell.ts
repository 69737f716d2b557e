/** An interactive bash on a terminal, into which a test types. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { Terminal } from "../../support/terminal.ts";

/** `npm install` takes longest: half a minute of processor time, and many times that on a busy machine. */
const COMMAND_MS = 600_000;
const STOP_MS = 30_000;
const CTRL_C = "\u0003";

const PROMPT = /<exit \d+>\$ /;
const MORE = "<more> ";
const PASSWORD = /[Pp]assword[^\n]*: $/;
const CONFIRMATION = /\[y\/N\] $/;
const WAITING = new RegExp(`${PROMPT.source}|${MORE}|${PASSWORD.source}|${CONFIRMATION.source}`);

/**
 * Each command that fails prints its exit code, also within a loop or a function, as far as `set -e` would notice it. What is
 * typed is not shown, so that a test cannot take it for output.
 */
const BASHRC = `cd ~/quorate
PS1='<exit $?>$ ' PS2='${MORE}'
set -o errtrace
trap 'echo "<exit $?>" >&2' ERR
stty -echo
`;

/** Files in the home folder of the user that types. Shells begin in `~/quorate`. */
export function writeHome(home: string): void {
  writeFileSync(join(home, ".bashrc"), BASHRC);
  // An HTTP error is a failure, too.
  writeFileSync(join(home, ".curlrc"), "fail-with-body\n");
}

export class Shell {
  readonly #terminal: Terminal;
  #from = 0;
  /** Whether the last line was not the end of a command. */
  isWithinCommand = false;

  private constructor(terminal: Terminal) {
    this.#terminal = terminal;
  }

  /** `prefix` is written before the command that starts the shell. */
  static async open(environment: Readonly<Record<string, string>>, prefix = ""): Promise<Shell> {
    const shell = new Shell(new Terminal(`${prefix} bash --noediting -i`, environment));
    await shell.#terminal.shows(PROMPT);
    return shell;
  }

  /** What the terminal has shown since the command began. */
  get shown(): string {
    return this.#terminal.output.slice(this.#from).replaceAll("\r\n", "\n");
  }

  /** Types lines, and every password or confirmation that is asked for, until bash waits for the next line. */
  async type(lines: string): Promise<void> {
    if (!this.isWithinCommand) this.#from = this.#terminal.output.length;
    for (const line of lines.split("\n")) {
      this.#terminal.type(`${line}\r`);
      for (;;) {
        const prompt = await this.#terminal.shows(WAITING, COMMAND_MS);
        this.isWithinCommand = prompt === MORE;
        if (PASSWORD.test(prompt)) this.#terminal.type("secret\r");
        else if (CONFIRMATION.test(prompt)) this.#terminal.type("y\r");
        else break;
      }
    }
  }

  /** Types a command that keeps running, and waits until it shows `ready`, or has ended. */
  async begin(command: string, ready: RegExp): Promise<void> {
    this.#from = this.#terminal.output.length;
    this.#terminal.type(`${command.replaceAll("\n", "\r")}\r`);
    await this.#terminal.shows(new RegExp(`${ready.source}|${PROMPT.source}`), COMMAND_MS);
  }

  /** Ends with Ctrl-C what `begin` has started. Throws if it has ended already. */
  async interrupt(): Promise<void> {
    if (PROMPT.test(this.shown)) throw new Error(`ended by itself:\n${this.shown}`);
    this.#terminal.type(CTRL_C);
    await this.#terminal.shows(PROMPT, STOP_MS);
  }

  async close(): Promise<void> {
    await this.#terminal.close();
  }
}
