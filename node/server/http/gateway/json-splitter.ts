/**
 * Cuts the body of a request to the HTTP API into JSON values while it arrives. Each character is read only twice: when it
 * arrives, and when its value is complete. A body therefore costs the same whether it arrives in many small pieces or in one.
 */
import { QuorateError } from "../../../../src/base/errors.ts";
import { checkJson, isSpace } from "./json-syntax.ts";

const QUOTE = 0x22;
const BACKSLASH = 0x5c;
const OPEN_BRACE = 0x7b;
const CLOSE_BRACE = 0x7d;
const OPEN_BRACKET = 0x5b;
const CLOSE_BRACKET = 0x5d;
/** Characters within a string, up to a quote or a backslash. */
const PLAIN_TEXT = /[^"\\]*/y;

export class JsonSplitter {
  readonly #sizeMax: number;
  readonly #decoder = new TextDecoder("utf-8", { ignoreBOM: true });
  /** The pieces of the current value that were scanned already. */
  #pieces: string[] = [];
  #piecesLength = 0;
  #unscanned = "";
  #depth = 0;
  #inString = false;
  #escaped = false;

  /** `sizeMax` limits one value, in UTF-16 units. */
  constructor(sizeMax: number) {
    this.#sizeMax = sizeMax;
  }

  /** Size of the incomplete text, in UTF-16 units. */
  get size(): number {
    return this.#piecesLength + this.#unscanned.length;
  }

  push(bytes: Uint8Array): void {
    this.#unscanned += this.#decoder.decode(bytes, { stream: true });
  }

  /** Call this at the end of the body. */
  finish(): void {
    this.#unscanned += this.#decoder.decode();
  }

  /**
   * Returns the next complete value, or null if there is none yet. Throws if it is not valid JSON. Once the body has ended,
   * an incomplete value is an error.
   */
  next(hasBodyEnded: boolean): string | null {
    const end = this.#scan();
    this.#piecesLength += end ?? this.#unscanned.length;
    if (this.#piecesLength > this.#sizeMax) {
      throw new QuorateError(
        "resourceExhausted",
        `a JSON value larger than ${this.#sizeMax} bytes`,
      );
    }
    if (end === null) {
      if (this.#unscanned !== "") this.#pieces.push(this.#unscanned);
      this.#unscanned = "";
      if (!hasBodyEnded || this.#pieces.length === 0) return null;
      // The body has ended within a value, which `checkJson` rejects below.
    } else {
      this.#pieces.push(this.#unscanned.slice(0, end));
      this.#unscanned = this.#unscanned.slice(end);
    }
    const value = this.#pieces.join("");
    this.#pieces = [];
    this.#piecesLength = 0;
    checkJson(value);
    return value;
  }

  /**
   * Returns the end of the current value in `#unscanned`, or null if the value is incomplete. Braces and brackets are only
   * counted here; `checkJson` checks that they match.
   */
  #scan(): number | null {
    if (this.#pieces.length === 0) this.#skipSpace();
    const text = this.#unscanned;
    for (let at = 0; at < text.length; at++) {
      const code = text.charCodeAt(at);
      if (this.#escaped) this.#escaped = false;
      else if (this.#inString) {
        if (code === BACKSLASH) this.#escaped = true;
        else if (code === QUOTE) this.#inString = false;
        else {
          // Skip to the next quote or backslash in one step.
          PLAIN_TEXT.lastIndex = at;
          PLAIN_TEXT.test(text);
          at = PLAIN_TEXT.lastIndex - 1;
        }
      } else if (code === OPEN_BRACE || code === OPEN_BRACKET) this.#depth++;
      else if (code === CLOSE_BRACE || code === CLOSE_BRACKET) {
        this.#depth--;
        if (this.#depth <= 0) {
          this.#depth = 0;
          return at + 1;
        }
      } else if (this.#depth === 0) {
        // A value that is neither an object nor an array; `checkJson` returns its length. It cannot be a request message, and
        // causes an error later.
        return at + checkJson(text.slice(at));
      } else if (code === QUOTE) this.#inString = true;
    }
    return null;
  }

  #skipSpace(): void {
    let at = 0;
    while (isSpace(this.#unscanned.charCodeAt(at))) at++;
    if (at > 0) this.#unscanned = this.#unscanned.slice(at);
  }
}
