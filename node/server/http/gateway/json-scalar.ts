/**
 * Reads the scalars in a request to the HTTP API, for `json-decode.ts`: integers with up to 64 bits, and bytes in base64. The
 * rules are those of protojson, the Go library with which etcd reads such requests.
 */

/** Captures the sign, the whole part, the fraction, and the exponent. */
const JSON_NUMBER = /^(-?)(0|[1-9]\d*)(?:\.(\d+))?(?:[eE]([+-]?\d+))?$/;
/** More digits than any 64-bit integer has. The limit keeps a text such as `1e999999999` from being written out. */
const DIGITS_MAX = 40;

const BOUNDS: Readonly<Record<string, readonly [bigint, bigint]>> = {
  int32: [-(2n ** 31n), 2n ** 31n - 1n],
  uint32: [0n, 2n ** 32n - 1n],
  int64: [-(2n ** 63n), 2n ** 63n - 1n],
  uint64: [0n, 2n ** 64n - 1n],
};
const SAFE_MAX = BigInt(Number.MAX_SAFE_INTEGER);

/**
 * Reads an integer of `type`, or returns null if the text is no such integer. `1e2` and `5.0` count as integers. `asBigint` is
 * for IDs, which need all 64 bits. Any other integer is returned as a number, clamped to the safe integers as in the protobuf
 * codecs.
 */
export function parseInteger(
  type: "int32" | "uint32" | "int64" | "uint64",
  asBigint: boolean,
  text: string,
): bigint | number | null {
  const exact = toInteger(text);
  const [least, most] = BOUNDS[type] ?? [0n, 0n];
  if (exact === null || exact < least || exact > most) return null;
  if (asBigint) return exact;
  if (exact > SAFE_MAX) return Number(SAFE_MAX);
  if (exact < -SAFE_MAX) return Number(-SAFE_MAX);
  return Number(exact);
}

function toInteger(text: string): bigint | null {
  const match = JSON_NUMBER.exec(text);
  if (match === null) return null;
  const [, sign = "", whole = "", fraction = "", exponent = "0"] = match;
  const digits = (whole + fraction).replace(/^0+/, "");
  if (digits === "") return 0n;
  // The value is `digits` times 10 to the power of `shift`. For example, `1.50e1` has the digits 150 and the shift -1.
  const shift = Number(exponent) - fraction.length;
  if (digits.length + shift > DIGITS_MAX) return null;
  const beforePoint = shift >= 0 ? digits + "0".repeat(shift) : digits.slice(0, shift);
  const afterPoint = shift >= 0 ? "" : digits.slice(shift);
  if (/[1-9]/.test(afterPoint)) return null;
  return BigInt(sign + (beforePoint === "" ? "0" : beforePoint));
}

/** Reads base64 in the standard or the URL-safe alphabet, with or without padding; null if the text is not valid. */
export function parseBase64(text: string): Uint8Array | null {
  const isUrlSafe = /[-_]/.test(text);
  // Like Go, ignores line breaks.
  const letters = text.replaceAll(/[\r\n]/g, "");
  // Like Go, expects padding only if the length is a multiple of four, including the line breaks.
  const expectsPadding = text.length % 4 === 0;
  const alphabet = isUrlSafe ? /^[A-Za-z0-9_-]*(={0,2})$/ : /^[A-Za-z0-9+/]*(={0,2})$/;
  const match = alphabet.exec(letters);
  const padding = match?.[1]?.length ?? 0;
  if (match === null || (!expectsPadding && padding > 0)) return null;
  // Letters come in groups of four, and padding fills up the last group. A single letter cannot encode a byte.
  const lastGroupLetters = (letters.length - padding) % 4;
  if (lastGroupLetters === 1 || (expectsPadding && (lastGroupLetters + padding) % 4 !== 0))
    return null;
  return Buffer.from(letters, isUrlSafe ? "base64url" : "base64");
}
