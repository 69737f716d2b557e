/**
 * Checks the syntax of the JSON in a request to the HTTP API, for `json-splitter.ts`. The errors have the texts of Go's
 * encoding/json, which clients of etcd's gateway know.
 */
import { QuorateError } from "../../../../src/base/errors.ts";

/** How deep values may be nested. Go allows ten thousand levels, but no request needs even a hundred. */
const DEPTH_MAX = 1_000;

/** Matches the characters of a string that need no escape: all but control characters, the quote, and the backslash. */
const UNESCAPED_TEXT = /[ !#-[\]-\uffff]*/y;

/** The error for invalid JSON. The client gets `text`. */
export function badJson(text: string): QuorateError {
  return new QuorateError("invalidArgument", text);
}

/** Checks the value at the beginning of `text`, and returns its end. Throws at the first invalid character. */
export function checkJson(text: string): number {
  const checker = new JsonChecker(text);
  checker.value(0);
  return checker.at;
}

export function isSpace(code: number): boolean {
  return code === 0x20 || code === 0x0a || code === 0x0d || code === 0x09;
}

class JsonChecker {
  at = 0;
  readonly #text: string;

  constructor(text: string) {
    this.#text = text;
  }

  value(depth: number): void {
    if (depth > DEPTH_MAX) throw badJson("exceeded max depth");
    const first = this.#skipSpace();
    switch (first) {
      case "{":
        this.#object(depth);
        break;
      case "[":
        this.#array(depth);
        break;
      case '"':
        this.#string();
        break;
      case "t":
        this.#literal("true");
        break;
      case "f":
        this.#literal("false");
        break;
      case "n":
        this.#literal("null");
        break;
      default:
        if (first !== "-" && !isDigit(first)) this.#fail("looking for beginning of value");
        this.#number();
    }
  }

  #object(depth: number): void {
    this.at++;
    if (this.#skipSpace() === "}") {
      this.at++;
      return;
    }
    for (;;) {
      if (this.#skipSpace() !== '"') this.#fail("looking for beginning of object key string");
      this.#string();
      if (this.#skipSpace() !== ":") this.#fail("after object key");
      this.at++;
      this.value(depth + 1);
      const next = this.#skipSpace();
      if (next !== "," && next !== "}") this.#fail("after object key:value pair");
      this.at++;
      if (next === "}") return;
    }
  }

  #array(depth: number): void {
    this.at++;
    if (this.#skipSpace() === "]") {
      this.at++;
      return;
    }
    for (;;) {
      this.value(depth + 1);
      const next = this.#skipSpace();
      if (next !== "," && next !== "]") this.#fail("after array element");
      this.at++;
      if (next === "]") return;
    }
  }

  #string(): void {
    this.at++;
    for (;;) {
      // The regular expression is much faster for long strings, such as a value of 1 MiB.
      UNESCAPED_TEXT.lastIndex = this.at;
      UNESCAPED_TEXT.test(this.#text);
      this.at = UNESCAPED_TEXT.lastIndex;
      const code = this.#text.charCodeAt(this.at);
      // The match ends at the closing quote (0x22), at a backslash (0x5c), or at an error.
      if (code === 0x22) break;
      // A control character, or NaN at the end of the text.
      if (!(code >= 0x20)) this.#fail("in string literal");
      this.at++;
      if (code === 0x5c) this.#escape();
    }
    this.at++;
  }

  #escape(): void {
    const escaped = this.#text.charAt(this.at);
    if (!'bfnrt\\/"u'.includes(escaped) || escaped === "") this.#fail("in string escape code");
    this.at++;
    if (escaped !== "u") return;
    for (let digit = 0; digit < 4; digit++) {
      if (!/[0-9a-fA-F]/.test(this.#text.charAt(this.at))) {
        this.#fail("in \\u hexadecimal character escape");
      }
      this.at++;
    }
  }

  #literal(word: string): void {
    for (const letter of word) {
      if (this.#text.charAt(this.at) !== letter) {
        this.#fail(`in literal ${word} (expecting '${letter}')`);
      }
      this.at++;
    }
  }

  #number(): void {
    if (this.#text.charAt(this.at) === "-") this.at++;
    if (this.#text.charAt(this.at) === "0") this.at++;
    else this.#digits("in numeric literal");
    if (this.#text.charAt(this.at) === ".") {
      this.at++;
      this.#digits("after decimal point in numeric literal");
    }
    // At the end of the text, `charAt` returns "", which every string includes. The space prevents that match.
    if (!"eE".includes(this.#text.charAt(this.at) || " ")) return;
    this.at++;
    if ("+-".includes(this.#text.charAt(this.at) || " ")) this.at++;
    this.#digits("in exponent of numeric literal");
  }

  #digits(where: string): void {
    if (!isDigit(this.#text.charAt(this.at))) this.#fail(where);
    while (isDigit(this.#text.charAt(this.at))) this.at++;
  }

  #skipSpace(): string {
    while (isSpace(this.#text.charCodeAt(this.at))) this.at++;
    return this.#text.charAt(this.at);
  }

  #fail(where: string): never {
    if (this.at >= this.#text.length) throw badJson("unexpected EOF");
    throw badJson(`invalid character ${quote(this.#text, this.at)} ${where}`);
  }
}

function isDigit(text: string): boolean {
  return text >= "0" && text <= "9" && text.length === 1;
}

/** Quotes the first UTF-8 byte of the character at `at`, as Go's error texts do. */
function quote(text: string, at: number): string {
  const byte = Buffer.from(String.fromCodePoint(text.codePointAt(at) ?? 0))[0] ?? 0;
  // The single quote is escaped, and the double quote is not.
  if (byte === 0x27) return `'\\''`;
  if (byte === 0x22) return `'"'`;
  const letter = String.fromCharCode(byte);
  const escapes: Readonly<Record<string, string>> = {
    "\n": "\\n",
    "\r": "\\r",
    "\t": "\\t",
    "\\": "\\\\",
  };
  if (byte < 0x20 || byte === 0x7f)
    return `'${escapes[letter] ?? `\\x${byte.toString(16).padStart(2, "0")}`}'`;
  return `'${escapes[letter] ?? letter}'`;
}
