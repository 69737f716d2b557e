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
    text = text.replace(ID, (found) => this.#id(readingsOf(found)));
    for (const [pattern, to] of VARIABLE) text = text.replace(pattern, to);
    return text;
  }

  #id(values: readonly bigint[]): string {
    const known = values.map((value) => this.#ids.get(value)).find((name) => name !== undefined);
    const name = known ?? `<id ${new Set(this.#ids.values()).size + 1}>`;
    for (const value of values) this.#ids.set(value, name);
    return name;
  }
}

const ID = /\b(?:0x[0-9a-f]{9,16}|-?\d{16,20}|[0-9a-f]{12,16})\b/g;

/** One random identifier in 2,000 has only decimal digits in its hexadecimal form. */
function readingsOf(id: string): bigint[] {
  return [
    ...(/^-?\d{16,}$/.test(id) ? [BigInt.asUintN(64, BigInt(id))] : []),
    ...(/^(0x)?[0-9a-f]{9,16}$/.test(id) ? [BigInt(id.startsWith("0x") ? id : `0x${id}`)] : []),
  ];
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
