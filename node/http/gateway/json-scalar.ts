/** Reads the scalars of protojson: integers with up to 64 bits, and bytes in base64. */

const INTEGER = /^(-?)(0|[1-9]\d*)(?:\.(\d+))?(?:[eE]([+-]?\d+))?$/;
/** More digits than any 64-bit integer has. */
const DIGITS_MAX = 40;

const BOUNDS: Readonly<Record<string, readonly [bigint, bigint]>> = {
  int32: [-(2n ** 31n), 2n ** 31n - 1n],
  uint32: [0n, 2n ** 32n - 1n],
  int64: [-(2n ** 63n), 2n ** 63n - 1n],
  uint64: [0n, 2n ** 64n - 1n],
};
const SAFE = BigInt(Number.MAX_SAFE_INTEGER);

/**
 * Reads an integer of `type`, or returns null if the text is no such integer. `1e2` and `5.0` count as integers. If `id` is true,
 * the field is an ID that needs all 64 bits, and the result is a bigint. Any other integer is returned as a number, clamped to
 * the safe integers as in the protobuf codecs.
 */
export function parseInteger(
  type: "int32" | "uint32" | "int64" | "uint64",
  id: boolean,
  text: string,
): bigint | number | null {
  const exact = toInteger(text);
  const [least, most] = BOUNDS[type] ?? [0n, 0n];
  if (exact === null || exact < least || exact > most) return null;
  if (id) return exact;
  return Number(exact > SAFE ? SAFE : exact < -SAFE ? -SAFE : exact);
}

function toInteger(text: string): bigint | null {
  const match = INTEGER.exec(text);
  if (match === null) return null;
  const [, sign = "", whole = "", fraction = "", exponent = "0"] = match;
  const digits = (whole + fraction).replace(/^0+/, "");
  if (digits === "") return 0n;
  // The value is `digits` times 10 to the power of `shift`. A negative shift may cut off only zeros.
  const shift = Number(exponent) - fraction.length;
  if (digits.length + shift > DIGITS_MAX) return null;
  const kept = shift >= 0 ? digits + "0".repeat(shift) : digits.slice(0, shift);
  const cut = shift >= 0 ? "" : digits.slice(shift);
  if (/[1-9]/.test(cut)) return null;
  return BigInt(sign + (kept === "" ? "0" : kept));
}

/** Reads base64 in either alphabet, with or without padding; null if the text is not valid. */
export function parseBase64(text: string): Uint8Array | null {
  const url = /[-_]/.test(text);
  // Like Go, ignores line breaks.
  const letters = text.replaceAll(/[\r\n]/g, "");
  // Like Go, expects padding only if the length is a multiple of four, including the line breaks.
  const padded = text.length % 4 === 0;
  const alphabet = url ? /^[A-Za-z0-9_-]*(={0,2})$/ : /^[A-Za-z0-9+/]*(={0,2})$/;
  const match = alphabet.exec(letters);
  const padding = match?.[1]?.length ?? 0;
  if (match === null || (!padded && padding > 0)) return null;
  // The letters in the last group of four. A single letter cannot encode a byte.
  const rest = (letters.length - padding) % 4;
  if (rest === 1 || (padded && (rest + padding) % 4 !== 0)) return null;
  return Buffer.from(letters, url ? "base64url" : "base64");
}
