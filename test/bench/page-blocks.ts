/** The blocks of docs/performance.md and the README that `--write` fills. Each stands between two comments. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describeWorstRows } from "./worst-row.ts";

const PERFORMANCE = join(import.meta.dirname, "../../docs/performance.md");
const README = join(import.meta.dirname, "../../README.md");
export const PAGES = [PERFORMANCE, README];

export function rewritePages(rewrite: (page: string) => string): void {
  const performance = rewrite(readFileSync(PERFORMANCE, "utf8"));
  writeFileSync(PERFORMANCE, performance);
  writeFileSync(README, withWorstRows(rewrite(readFileSync(README, "utf8")), performance));
}

export function withWorstRows(readme: string, performance: string): string {
  return withBlocks(readme, "all", { worst: describeWorstRows(performance) });
}

/** A ratio of ten or more gets two significant digits. The cell is empty if the ratio was not measured. */
export function ratioCell(ratio: number): string {
  if (Number.isNaN(ratio)) return "";
  return ratio < 10
    ? ratio.toFixed(2)
    : ratio.toLocaleString("en", { maximumSignificantDigits: 2 });
}

/** Replaces the text between `<!-- BENCHMARK: NAME -->` and `<!-- /BENCHMARK -->` with `blocks[NAME]`. */
export function withBlocks(
  page: string,
  benchmark: "all" | "bench" | "heavy" | "sick",
  blocks: Readonly<Record<string, string>>,
): string {
  const block = new RegExp(
    String.raw`(?<=<!-- ${benchmark}: (\w+) -->\n)[^]*?(?=^ *<!-- /${benchmark} -->)`,
    "gm",
  );
  return page.replaceAll(block, (_, name: string) => {
    if (!Object.hasOwn(blocks, name)) throw new Error(`${benchmark} has no block ${name}`);
    return `${blocks[name]}\n`;
  });
}
