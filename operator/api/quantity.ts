/** Parses and formats Kubernetes quantities, such as "1.5Gi" or "500m". */

const DECIMAL_EXPONENTS: Readonly<Record<string, number>> = {
  n: -9,
  u: -6,
  m: -3,
  "": 0,
  k: 3,
  M: 6,
  G: 9,
  T: 12,
  P: 15,
  E: 18,
};
const BINARY_FACTORS: Readonly<Record<string, bigint>> = {
  Ki: 1n << 10n,
  Mi: 1n << 20n,
  Gi: 1n << 30n,
  Ti: 1n << 40n,
  Pi: 1n << 50n,
  Ei: 1n << 60n,
};
/** The groups are the sign, the number, and then either a suffix or an exponent of ten. */
export const QUANTITY_FORM: RegExp =
  /^([+-]?)(\d+(?:\.\d*)?|\.\d+)(?:(Ki|Mi|Gi|Ti|Pi|Ei|[numkMGTPE])|[eE]([+-]?\d{1,3}))?$/;

/**
 * The value as a whole number, rounded away from zero like in the API server; null if the text is not a quantity. Above 2^53 the
 * result is not exact.
 */
export function parseQuantity(quantity: string | number): number | null {
  return parseScaled(quantity, 0);
}

/** Like `parseQuantity`, but the result is multiplied by 10^`scale` before it is rounded. */
function parseScaled(quantity: string | number, scale: number): number | null {
  const match = QUANTITY_FORM.exec(String(quantity));
  if (match === null) return null;
  const [, sign = "", digits = "", suffix = "", exponent] = match;
  const [whole = "", fraction = ""] = digits.split(".");
  const binary = BINARY_FACTORS[suffix];
  const power = exponent === undefined ? (DECIMAL_EXPONENTS[suffix] ?? 0) : Number(exponent);
  // The number is computed exactly: all digits as one integer, times the binary factor, times ten to the power of `powerOfTen`.
  // For example, "1.5Gi" is 15 * 2^30 * 10^-1.
  const powerOfTen = (binary === undefined ? power : 0) - fraction.length + scale;
  let value = BigInt(whole + fraction) * (binary ?? 1n);
  if (powerOfTen >= 0) value *= 10n ** BigInt(powerOfTen);
  else value = divideRoundingUp(value, 10n ** BigInt(-powerOfTen));
  return Number(sign === "-" ? -value : value);
}

function divideRoundingUp(value: bigint, divisor: bigint): bigint {
  return (value + divisor - 1n) / divisor;
}

/** Like `parseQuantity`, for a field that the schema has checked. Throws a RangeError if the text is not a quantity. */
export function quantityOf(quantity: string | number): number {
  return requireParsed(quantity, parseQuantity(quantity));
}

/** Like `quantityOf`, but in thousandths, for quantities of CPU. */
export function milliQuantityOf(quantity: string | number): number {
  return requireParsed(quantity, parseScaled(quantity, 3));
}

/** Formats a number of bytes as a quantity such as "250Ki", rounded up to `digits` significant digits. */
export function roundedQuantity(bytes: number, digits: number): string {
  const [suffix = "", factor = 1n] =
    Object.entries(BINARY_FACTORS).findLast(([, each]) => bytes >= each) ?? [];
  const value = bytes / Number(factor);
  // The place value of the last significant digit, such as 10 for the value 253 with two digits.
  const step = 10 ** (Math.floor(Math.log10(Math.max(1, value))) + 1 - digits);
  // `toFixed` drops a tiny excess before rounding up. For example, "1.1Gi" is not a whole number of bytes, so parsing rounds it
  // up by part of a byte. Without `toFixed`, that value would be formatted as "1.2Gi".
  const steps = Math.ceil(Number((value / step).toFixed(4)));
  return `${Number((steps * step).toPrecision(digits))}${suffix}`;
}

function requireParsed(quantity: string | number, value: number | null): number {
  if (value === null) throw new RangeError(`invalid quantity "${quantity}"`);
  return value;
}
