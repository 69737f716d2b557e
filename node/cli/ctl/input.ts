/**
 * Reads words, lines and passwords from standard input. Each call consumes only what it returns: a pasted password and its
 * confirmation may arrive in one chunk.
 */
import type { Readable } from "node:stream";
import { ReadStream } from "node:tty";
import { LineDecoder } from "../../../src/base/text.ts";
import type { CommandIo } from "../base/command-io.ts";
import { CtlError, Exit } from "./exit.ts";
import { PasswordEntry } from "./password-entry.ts";

export class Input {
  readonly #io: CommandIo;
  #stdin: Readable;
  /** Received but not consumed yet. */
  readonly #rest = new LineDecoder("standard input");

  constructor(io: CommandIo) {
    this.#io = io;
    this.#stdin = io.stdin;
  }

  /** The bytes as they are, until the end of the input, which is Ctrl-D on a terminal. */
  async *pieces(): AsyncGenerator<Buffer, void, undefined> {
    do yield this.#rest.take();
    while (await this.#receive());
  }

  /** Without the newline. Null at the end of the input; text without a newline at its end is not a line. */
  async line(): Promise<string | null> {
    const { text, isWhole } = await this.#lineOrRest();
    return isWhole ? text : null;
  }

  /** The first word of a line. Empty if there is none. */
  async word(): Promise<string> {
    const { text } = await this.#lineOrRest();
    return /^\s*(\S*)/.exec(text)?.[1] ?? "";
  }

  /**
   * A line without blanks around it, not echoed on a terminal. A new password must be text. One for a login may have been set
   * from other bytes, by an earlier release.
   */
  async password(prompt: string, use: "new" | "login" = "login"): Promise<string> {
    const { stderr } = this.#io;
    const terminal = this.#terminal();
    // Raw mode turns the echo off, which must happen before the user can type.
    terminal?.setRawMode(true);
    stderr.write(prompt);
    try {
      const text =
        terminal === null ? (await this.#lineOrRest(use === "login")).text : await this.#typed();
      return text.trim();
    } finally {
      terminal?.setRawMode(false);
      stderr.write("\n");
    }
  }

  /** Restores the terminal, even during a pending read. */
  close(): void {
    const terminal = this.#terminal();
    if (terminal?.isRaw === true) terminal.setRawMode(false);
    this.#stdin.pause();
  }

  async #typed(): Promise<string> {
    const entry = new PasswordEntry();
    for (;;) {
      for (let [byte] = this.#rest.take(1); byte !== undefined; [byte] = this.#rest.take(1)) {
        const state = entry.type(byte);
        if (state === "done") return entry.text;
        if (state === "interrupted") throw new CtlError(Exit.signal, "");
      }
      if (!(await this.#receive())) return entry.text;
    }
  }

  async #lineOrRest(
    isLoose = false,
  ): Promise<{ readonly text: string; readonly isWhole: boolean }> {
    for (;;) {
      const text = this.#rest.next(isLoose);
      if (text !== null) return { text, isWhole: true };
      if (!(await this.#receive())) return { text: this.#rest.last(isLoose), isWhole: false };
    }
  }

  #terminal(): ReadStream | null {
    return this.#stdin instanceof ReadStream ? this.#stdin : null;
  }

  /** Waits for the next chunk; false at the end. Input is paused otherwise, so that later input is left to the shell. */
  async #receive(): Promise<boolean> {
    const { signal } = this.#io;
    signal.throwIfAborted();
    const stdin = this.#stdin;
    const { promise, resolve, reject } = Promise.withResolvers<boolean>();
    const onData = (chunk: Buffer | string): void => {
      this.#rest.add(typeof chunk === "string" ? Buffer.from(chunk) : chunk);
      resolve(true);
    };
    const onEnd = (): void => {
      // After Ctrl-D a terminal can be read again.
      if (stdin instanceof ReadStream) this.#stdin = new ReadStream(0);
      resolve(false);
    };
    const onAbort = (): void => reject(signal.reason as Error);
    if (stdin.readableEnded || stdin.destroyed) return false;
    stdin.on("data", onData).on("end", onEnd).on("error", reject);
    signal.addEventListener("abort", onAbort);
    stdin.resume();
    try {
      return await promise;
    } finally {
      stdin.pause();
      stdin.off("data", onData).off("end", onEnd).off("error", reject);
      signal.removeEventListener("abort", onAbort);
    }
  }
}
