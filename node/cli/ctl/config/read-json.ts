/** Reads the objects of a JSON document. `JSON.parse` would drop a repeated name, and quote the text in its errors. */
import { limitText, LIMITS } from "./entries.ts";
import { DEPTH_MAX, type Field, type Source, TOO_DEEP } from "./fields.ts";

/** A string, which ends at a quote after an even number of backslashes, a literal, any other character, or the end. */
const TOKEN = /\s*("[^\n]*?(?<!\\)(?:\\\\)*"|[\w.+-]+|[^]|$)/y;
const LITERAL = /^(true|false|-?(0|[1-9]\d*)(\.\d+)?([eE][+-]?\d+)?)$/;

export function readJson(source: Source): Field["value"] {
  const reader = new JsonReader(source);
  const value = reader.value(1);
  if (reader.next() !== "")
    throw reader.error("follows the end of the document. For one key in each line, use load");
  return value;
}

class JsonReader {
  readonly #source: Source;
  /** Where the latest token begins and ends. */
  #offset = 0;
  #end = 0;

  constructor(source: Source) {
    this.#source = source;
  }

  /** Returns the next token, or "" at the end of the text. */
  next(): string {
    TOKEN.lastIndex = this.#end;
    const token = TOKEN.exec(this.#source.text)?.[1] ?? "";
    this.#end = TOKEN.lastIndex;
    this.#offset = this.#end - token.length;
    return token;
  }

  error(problem: string): Error {
    return this.#source.error(this.#offset, problem);
  }

  value(depth: number): Field["value"] {
    const token = this.next();
    if (token === "[" || (token === "{" && depth > DEPTH_MAX)) throw this.error(TOO_DEEP);
    if (token === "{") return this.#fields(depth);
    if (token === "null") throw this.error('has null. For an empty value, write ""');
    return LITERAL.test(token) ? token : this.#string(token, "a value");
  }

  #fields(depth: number): Field[] {
    const fields: Field[] = [];
    for (let token = this.next(); token !== "}"; token = this.next()) {
      if (fields.length > 0) {
        if (token !== ",") throw this.#unexpected(token, '"," or "}"');
        token = this.next();
      }
      const [name, offset] = [this.#string(token, "a name in double quotes"), this.#offset];
      const colon = this.next();
      if (colon !== ":") throw this.#unexpected(colon, '":"');
      if (fields.push({ name, offset, value: this.value(depth + 1) }) > LIMITS.json.keys)
        throw this.error(`is past the limit: ${limitText("json")}`);
    }
    return fields;
  }

  #string(token: string, expected: string): string {
    if (!token.startsWith('"')) throw this.#unexpected(token, expected);
    try {
      return JSON.parse(token) as string;
    } catch {
      throw this.error("has a string without an end, or with a control character or a bad escape");
    }
  }

  #unexpected(token: string, expected: string): Error {
    if (token === "") return this.error("ends before the document does. The file may be cut");
    return this.error(`is not valid JSON: expected ${expected}`);
  }
}
