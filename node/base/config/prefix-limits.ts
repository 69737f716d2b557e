/**
 * Reads `--prefix-limits`, a list of size limits for key prefixes, such as `/jobs/=100MiB,/cache/=1GiB`.
 *
 * Commas separate the limits. Whitespace and semicolons may separate them too, but release 0.2.0 took those characters as part of
 * a prefix. So that its settings keep their meaning, the value is split at those characters only if that gives valid and
 * plausible limits. For example, `/a/=1GiB;/b/=1GiB` is two limits, but `/q/shard=5;eu/=1GiB` is one.
 */
import { type Key, toKey } from "../../../src/base/bytes.ts";
import { throwConfigError } from "./flag.ts";

export interface PrefixLimit {
  readonly prefix: Key;
  readonly limitBytes: number;
}

/** The number of limits is bounded because each write is compared with every prefix. */
const LIMITS_MAX = 64;
/** The smallest plausible limit. A smaller number is probably part of a prefix, like the 5 in `/q/shard=5;eu/=1GiB`. */
const PLAUSIBLE_BYTES = 1_000;
/**
 * Matches one limit. Its prefix may contain `=`. The units are spelled as in Kubernetes (Mi, M) or as `quorate ctl usage` prints
 * them (MiB).
 */
const LIMIT = /^(?<prefix>.+?)\s*=\s*(?<number>\d+(?:\.\d+)?)\s*(?<unit>[kKMGT]i?)?B?$/s;

/**
 * Matches the line ends, spaces, or semicolons between two limits. The lookbehind requires `=` and a size before them. The
 * lookahead makes the match take all of them, and rules out the space between a number and its unit, as in `/jobs/=100 MiB`.
 */
const SEPARATOR =
  /(?<==\s*\d+(?:\.\d+)?(?:\s*(?:[kKMGT]i?B?|B))?)[\s;]+(?![\s;]|(?:[kKMGT]i?B?|B)(?:[\s;]|$))/;

/** Returns the limits in `items`, which are the comma-separated parts of the flag's value. */
export function prefixLimits(items: readonly string[]): readonly PrefixLimit[] {
  const separated = items.flatMap((item) => item.split(SEPARATOR)).filter((item) => item !== "");
  try {
    const limits = readLimits([...new Set(separated)]);
    if (limits.every(({ limitBytes }) => limitBytes >= PLAUSIBLE_BYTES)) return limits;
  } catch {
    // Fall back to splitting only at commas, which throws its own error if the value is invalid that way too.
  }
  return readLimits(items);
}

/** Warns of prefixes that probably limit nothing. */
export function* warnOfPrefixes(limits: readonly PrefixLimit[]): Iterable<string> {
  for (const { prefix } of limits) {
    const text = Buffer.from(prefix, "latin1").toString();
    const opening = `--prefix-limits has the prefix ${JSON.stringify(text)}`;
    if (text.includes("*")) yield `${opening}, in which * matches only itself: leave it out`;
    if (SEPARATOR.test(text))
      yield `${opening}, which looks like several limits: give each prefix one positive size, and separate them with commas`;
  }
}

function readLimits(items: readonly string[]): readonly PrefixLimit[] {
  if (items.length > LIMITS_MAX)
    throwConfigError(
      `--prefix-limits has ${items.length} prefixes, but at most ${LIMITS_MAX} are allowed`,
    );
  const seen = new Set<string>();
  return items.map((item) => {
    const { prefix = "", number = "0", unit = "" } = LIMIT.exec(item)?.groups ?? {};
    const limitBytes = Math.ceil(Number(number) * bytesIn(unit));
    if (limitBytes === 0 || !Number.isSafeInteger(limitBytes)) {
      throwConfigError(
        `--prefix-limits has ${JSON.stringify(item)}, which must be a prefix and a positive size, such as /jobs/=100MiB`,
      );
    }
    if (seen.has(prefix))
      throwConfigError(`--prefix-limits has two limits for ${JSON.stringify(prefix)}: remove one`);
    seen.add(prefix);
    return { prefix: toKey(Buffer.from(prefix)), limitBytes };
  });
}

function bytesIn(unit: string): number {
  if (unit === "") return 1;
  const base = unit.endsWith("i") ? 1024 : 1000;
  const exponent = "KMGT".indexOf(unit.charAt(0).toUpperCase()) + 1;
  return base ** exponent;
}
