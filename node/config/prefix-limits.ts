/** Reads `--prefix-limits`. */
import { type Key, toKey } from "../../src/base/bytes.ts";
import { throwConfigError } from "./flag.ts";

export interface PrefixLimit {
  readonly prefix: Key;
  readonly limitBytes: number;
}

/** Each write is compared with every prefix. */
const LIMITS_MAX = 64;
/** A prefix may contain `=`. The units are spelled as in Kubernetes (Mi, M) or as `usage` prints them (MiB). */
const LIMIT = /^(?<prefix>.+?)\s*=\s*(?<number>\d+(?:\.\d+)?)\s*(?<unit>[kKMGT]i?)?B?$/s;

export function prefixLimits(items: readonly string[]): readonly PrefixLimit[] {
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
  return (unit.endsWith("i") ? 1024 : 1000) ** ("KMGT".indexOf(unit.charAt(0).toUpperCase()) + 1);
}
