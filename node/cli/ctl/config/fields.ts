/** What the readers of YAML and JSON return. Neither gives a value a type: `no` and `1.10` stay as they were written. */
import { badArgs, type CtlError } from "../exit.ts";

export interface Field {
  readonly name: string;
  readonly value: string | readonly Field[];
  /** Where the name begins in the text. */
  readonly offset: number;
}

/** The document, its `keys`, and a value in base64. */
export const DEPTH_MAX = 3;
export const TOO_DEEP = `has a list, or is nested deeper than ${DEPTH_MAX} levels. A value is text, so put it in quotes`;

/** A document's text. Errors name a line, and never quote a value, which may be a secret. */
export class Source {
  readonly name: string;
  readonly text: string;

  constructor(name: string, text: string) {
    this.name = name;
    this.text = text;
  }

  error(offset: number, problem: string): CtlError {
    let line = 1;
    for (let at = this.text.indexOf("\n"); at >= 0 && at < offset; line++)
      at = this.text.indexOf("\n", at + 1);
    return badArgs(`${this.name}: line ${line} ${problem}`);
  }
}
