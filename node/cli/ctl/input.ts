/**
 * Reads words, lines and passwords from standard input, for `quorate ctl`. Each call consumes only what it returns: a pasted
 * password and its confirmation may arrive in one chunk.
 */
import type { Readable } from "node:stream";
import { ReadStream } from "node:tty";
import { LineDecoder } from "../../../src/base/text.ts";
import type { CommandIo } from "../base/command-io.ts";
import { badArgs, CtlError, Exit } from "./exit.ts";
import { PasswordEntry } from "./password-entry.ts";

export class Input {
  readonly #io: CommandIo;
  /** Null until the input is first used. */
  #opened: Readable | null = null;
  /** Received but not consumed yet. */
  readonly #buffered = new LineDecoder("standard input");

  constructor(io: CommandIo) {
    this.#io = io;
  }

  get #stdin(): Readable {
    return (this.#opened ??= this.#io.stdin);
  }

  /** Yields the raw bytes of the input until it ends. On a terminal, Ctrl-D ends it. */
  async *pieces(): AsyncGenerator<Buffer, void, undefined> {
    do yield this.#buffered.take();
    while (await this.#receive());
  }

  /** Returns the next line without its newline, or null at the end of the input. Text after the last newline is discarded. */
  async line(): Promise<string | null> {
    const { text, isWhole } = await this.#lineOrRest();
    return isWhole ? text : null;
  }

  /** Reads a line, and returns its words. */
  async words(): Promise<readonly string[]> {
    const { text } = await this.#lineOrRest();
    return text.match(/\S+/g) ?? [];
  }

  /** Prompts for a password, and returns it without surrounding whitespace. A terminal does not echo it. */
  async password(prompt: string): Promise<string> {
    const { stderr } = this.#io;
    const terminal = this.#terminal();
    // Raw mode turns the echo off, which must happen before the user can type.
    terminal?.setRawMode(true);
    stderr.write(prompt);
    try {
      const text =
        terminal === null ? (await this.#lineOrRest()).text : await this.#typedPassword();
      if (!text.isWellFormed()) throw badArgs("the password must be valid UTF-8");
      return text.trim();
    } finally {
      terminal?.setRawMode(false);
      stderr.write("\n");
    }
  }

  /** Restores the terminal, even during a pending read. */
  close(): void {
    if (this.#opened === null) return;
    const terminal = this.#terminal();
    if (terminal?.isRaw === true) terminal.setRawMode(false);
    this.#stdin.pause();
  }

  async #typedPassword(): Promise<string> {
    const entry = new PasswordEntry();
    for (;;) {
      for (
        let [byte] = this.#buffered.take(1);
        byte !== undefined;
        [byte] = this.#buffered.take(1)
      ) {
        const state = entry.type(byte);
        if (state === "done") return entry.text;
        if (state === "interrupted") throw new CtlError(Exit.signal, "");
      }
      if (!(await this.#receive())) return entry.text;
    }
  }

  /** Returns the next line. At the end of the input, returns the text after the last newline, with `isWhole` false. */
  async #lineOrRest(): Promise<{ readonly text: string; readonly isWhole: boolean }> {
    for (let isOpen = true; ;) {
      const text = this.#buffered.next();
      if (text !== null) return { text, isWhole: true };
      if (!isOpen) return { text: this.#buffered.last(), isWhole: false };
      isOpen = await this.#receive();
      if (!isOpen) this.#buffered.end();
    }
  }

  #terminal(): ReadStream | null {
    return this.#stdin instanceof ReadStream ? this.#stdin : null;
  }

  /**
   * Waits for the next chunk of input, and returns false at the end. Between calls the input is paused, so that later input is
   * left to the shell.
   */
  async #receive(): Promise<boolean> {
    const { signal } = this.#io;
    signal.throwIfAborted();
    const stdin = this.#stdin;
    const { promise, resolve, reject } = Promise.withResolvers<boolean>();
    const onData = (chunk: Buffer | string): void => {
      this.#buffered.add(typeof chunk === "string" ? Buffer.from(chunk) : chunk);
      resolve(true);
    };
    const onEnd = (): void => {
      // After Ctrl-D a terminal can be read again.
      if (stdin instanceof ReadStream) this.#opened = new ReadStream(0);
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
