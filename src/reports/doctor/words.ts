/** Figures and lists within sentences. */

const UNITS = [
  [172_800_000, 86_400_000, "days"],
  [7_200_000, 3_600_000, "h"],
  [120_000, 60_000, "min"],
  [9_950, 1_000, "s"],
] as const;

/** Such as "38 ms", "1.9 s", or "3 days". */
export function span(ms: number): string {
  const [, unitMs, unit] = UNITS.find(([fromMs]) => ms >= fromMs) ?? [];
  if (unitMs !== undefined) return `${Math.round(ms / unitMs)} ${unit}`;
  if (ms >= 999.5) return `${(ms / 1000).toFixed(1)} s`;
  return `${ms < 9.95 ? Number(ms.toFixed(1)) : Math.round(ms)} ms`;
}

/** Such as "1 call" or "2,100 calls". */
export function counted(count: number, noun: string): string {
  return `${count.toLocaleString("en-US")} ${noun}${count === 1 ? "" : "s"}`;
}

/** Each name once: "a, b, and c". */
export function list(names: readonly string[]): string {
  return new Intl.ListFormat("en-US").format([...new Set(names)].toSorted());
}
