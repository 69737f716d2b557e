/** Milliseconds of each unit of `grpc-timeout`. */
export const UNIT_MS: Readonly<Record<string, number>> = {
  H: 3_600_000,
  M: 60_000,
  S: 1_000,
  m: 1,
  u: 1e-3,
  n: 1e-6,
};

const DIGITS_MAX = 8;

/** Parses `grpc-timeout` (one to eight digits and a unit) into milliseconds. Returns null if it is malformed. */
export function parseTimeout(text: string): number | null {
  const digits = text.length - 1;
  if (digits < 1 || digits > DIGITS_MAX) return null;
  let value = 0;
  for (let at = 0; at < digits; at++) {
    const digit = text.charCodeAt(at) - 48;
    if (digit < 0 || digit > 9) return null;
    value = value * 10 + digit;
  }
  const unit = UNIT_MS[text.charAt(digits)];
  return unit === undefined ? null : value * unit;
}

/** The error text that grpc-go has for a malformed timeout. */
export function timeoutFault(text: string): string {
  const quoted = JSON.stringify(text);
  if (text.length < 2) return `transport: timeout string is too short: ${quoted}`;
  if (text.length > DIGITS_MAX + 1) return `transport: timeout string is too long: ${quoted}`;
  if (!(text.slice(-1) in UNIT_MS)) return `transport: timeout unit is not recognized: ${quoted}`;
  return `strconv.ParseUint: parsing ${JSON.stringify(text.slice(0, -1))}: invalid syntax`;
}
