/** Durations as Go writes them: `300ms`, `1.5h`, `2h45m`. */
const UNIT_MS: Readonly<Record<string, number>> = {
  ns: 1e-6,
  us: 1e-3,
  // Go accepts both the micro sign and the Greek letter that looks the same.
  "\u00b5s": 1e-3,
  "\u03bcs": 1e-3,
  ms: 1,
  s: 1000,
  m: 60_000,
  h: 3_600_000,
};

const PART = /(\d+(?:\.\d*)?|\.\d+)([nu\u00b5\u03bcm]s|[smh])/;
const WHOLE = new RegExp(`^([+-]?)(?:${PART.source})+$`);

/** Milliseconds, or null if `text` is not a Go duration. Of numbers without a unit, only `0` is allowed. */
export function parseDuration(text: string): number | null {
  const sign = WHOLE.exec(text)?.[1];
  if (sign === undefined) return text === "0" ? 0 : null;
  let total = 0;
  for (const [, amount, unit = ""] of text.matchAll(new RegExp(PART, "g"))) {
    total += Number(amount) * (UNIT_MS[unit] ?? Number.NaN);
  }
  return sign === "-" ? -total : total;
}

/** Like `parseDuration`, for text that was already checked, as by a schema. Throws a RangeError if it is not a duration. */
export function durationMs(text: string): number {
  const parsed = parseDuration(text);
  if (parsed === null) throw new RangeError(`invalid duration "${text}"`);
  return parsed;
}
