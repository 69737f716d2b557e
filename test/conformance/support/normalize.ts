/**
 * Replaces everything in a transcript that may differ between two correct clusters: identifiers, addresses, times, sizes,
 * versions and Raft counters. The rest must be equal, byte for byte.
 */

/** Applies fixed replacements first (addresses and directories), then the general patterns. */
export class Normalizer {
  readonly #fixed: readonly (readonly [string, string])[];
  readonly #ids = new Map<bigint, string>();

  constructor(fixed: readonly (readonly [string, string])[]) {
    // Longest first, in case one address is the beginning of another.
    this.#fixed = fixed.toSorted((a, b) => b[0].length - a[0].length);
  }

  text(raw: string): string {
    let text = raw;
    for (const [from, to] of this.#fixed) text = text.replaceAll(from, to);
    text = text
      .replace(/"ts":"[^"]*"/g, '"ts":"<time>"')
      .replace(/\/\/0x[0-9a-f]+\//g, "//<pointer>/")
      .replace(/LocalAddr: '[^']*'/g, "LocalAddr: '<port>'");
    // 64-bit identifiers. Hexadecimal and decimal forms of the same one get the same name.
    text = text.replace(/\b0x([0-9a-f]{9,16})\b/g, (_, hex: string) =>
      this.#id(BigInt(`0x${hex}`)),
    );
    text = text.replace(/\b-?\d{16,20}\b/g, (digits) =>
      this.#id(BigInt.asUintN(64, BigInt(digits))),
    );
    text = text.replace(/\b[0-9a-f]{12,16}\b/g, (hex) => this.#id(BigInt(`0x${hex}`)));
    for (const [pattern, to] of VARIABLE) text = text.replace(pattern, to);
    return text;
  }

  #id(value: bigint): string {
    const known = this.#ids.get(value);
    if (known !== undefined) return known;
    const name = `<id ${this.#ids.size + 1}>`;
    this.#ids.set(value, name);
    return name;
  }
}

const VARIABLE: readonly (readonly [RegExp, string])[] = [
  [/("?\braft_?term"?\s*:\s*)\d+/gi, "$1<term>"],
  [/("?\braft_?index"?\s*:\s*)\d+/gi, "$1<index>"],
  [/("?\braft_?applied_?index"?\s*:\s*)\d+/gi, "$1<index>"],
  [/("?\bdb_?size(_?in_?use)?"?\s*:\s*)\d+/gi, "$1<size>"],
  [/\b\d+(\.\d+)?[µm]s\b|\b\d+\.\d+s\b/g, "<time>"],
  [/"took":"[^"]*"/g, '"took":"<time>"'],
  [/remaining\(\d+s\)/g, "remaining(<time>)"],
  // The remaining time of a lease. The granted time, 0 and -1 stay, because they must be equal.
  [/("ttl":)[1-9]\d*/g, "$1<time>"],
  [/("TTL" : )[1-9]\d*/g, "$1<time>"],
  [/\b3\.[5-7]\.\d+\b/g, "<version>"],
];
