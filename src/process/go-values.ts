/** Reads booleans and whole numbers as Go's strconv does, which etcd uses for its flags. */

const BOOLEANS: ReadonlyMap<string, boolean> = new Map([
  ...["1", "t", "true"].map((text): [string, boolean] => [text, true]),
  ...["0", "f", "false"].map((text): [string, boolean] => [text, false]),
]);

/** Returns the boolean that `text` stands for, or null if it stands for none. */
export function parseBoolean(text: string): boolean | null {
  return BOOLEANS.get(text.toLowerCase()) ?? null;
}

const DIGITS = /^(?:0x(?:_?[\da-f])+|0b(?:_?[01])+|0o?(?:_?[0-7])+|0|[1-9](?:_?\d)*)$/;
/** etcd has signed and unsigned numbers of 64 bits. */
const INTEGER_MIN = -(2n ** 63n);
const INTEGER_MAX = 2n ** 64n - 1n;

/**
 * Parses a whole number of 64 bits, or returns null if `text` is none. `0x` marks hexadecimal numbers, `0b` binary ones, and a
 * leading zero octal ones. Underscores may separate digits. Numbers above 2^53 lose precision, which only matters for limits that
 * are never reached.
 */
export function parseInteger(text: string): number | null {
  const [, sign = "", digits = ""] = /^([+-]?)(.*)$/s.exec(text.toLowerCase()) ?? [];
  if (!DIGITS.test(digits)) return null;
  const plain = digits.replaceAll("_", "").replace(/^0(?=\d)/, "0o");
  const value = sign === "-" ? -BigInt(plain) : BigInt(plain);
  return value < INTEGER_MIN || value > INTEGER_MAX ? null : Number(value);
}
