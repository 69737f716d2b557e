/**
 * Reads a password from a terminal in raw mode, and handles the usual editing keys. Turning off only the echo would need the
 * program `stty`, which small images do not have.
 */
import { bytesOfWord, wordOf } from "../../../src/base/words.ts";

export type EntryState = "open" | "done" | "interrupted";

const CTRL_C = 0x03;
const CTRL_D = 0x04;
const BACKSPACE = 0x08;
const NEWLINE = 0x0a;
const RETURN = 0x0d;
const CTRL_U = 0x15;
const CTRL_W = 0x17;
const CTRL_Z = 0x1a;
const CTRL_BACKSLASH = 0x1c;
const DELETE = 0x7f;

const LAST_CHARACTER = /.$/su;
const LAST_WORD = /\S*\s*$/u;
const WHOLE_LINE = /.*$/su;

export class PasswordEntry {
  readonly #bytes: number[] = [];
  /**
   * How many bytes can no longer be edited. As on a terminal, Ctrl-D commits the bytes before it, and a second one ends the
   * entry.
   */
  #committed = 0;

  get text(): string {
    return wordOf(Buffer.from(this.#bytes));
  }

  /** Handles one typed byte. Ctrl-Z is ignored. */
  type(byte: number): EntryState {
    switch (byte) {
      case CTRL_C:
      case CTRL_BACKSLASH:
        return "interrupted";
      case NEWLINE:
      case RETURN:
        return "done";
      case CTRL_D:
        if (this.#bytes.length === this.#committed) return "done";
        this.#committed = this.#bytes.length;
        return "open";
      case BACKSPACE:
      case DELETE:
        this.#erase(LAST_CHARACTER);
        return "open";
      case CTRL_W:
        this.#erase(LAST_WORD);
        return "open";
      case CTRL_U:
        this.#erase(WHOLE_LINE);
        return "open";
      case CTRL_Z:
        return "open";
      default:
        this.#bytes.push(byte);
        return "open";
    }
  }

  #erase(pattern: RegExp): void {
    const editable = wordOf(Buffer.from(this.#bytes.slice(this.#committed)));
    const kept = bytesOfWord(editable.replace(pattern, ""));
    this.#bytes.length = this.#committed;
    this.#bytes.push(...kept);
  }
}
