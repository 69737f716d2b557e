/** The differences between two values, in bounded time and size. */
import { structuredPatch } from "diff";
import type { ValueDiff } from "./history-report.ts";

const CONTEXT_LINES = 2;
/** The comparison takes time in proportion to the square of this. */
const EDITS_MAX = 1_000;
const TIMEOUT_MS = 200;
const LINES_MAX = 200;
const LINE_CHARACTERS_MAX = 2_000;

export function diffTexts(before: string, after: string): ValueDiff {
  const options = { context: CONTEXT_LINES, maxEditLength: EDITS_MAX, timeout: TIMEOUT_MS };
  const patch = structuredPatch("", "", `${before}\n`, `${after}\n`, "", "", options);
  if (patch === undefined) return { lines: [], isCut: true };
  const all = patch.hunks.flatMap(({ oldStart, oldLines, newStart, newLines, lines }) => [
    `@@ -${oldStart},${oldLines} +${newStart},${newLines} @@`,
    ...lines,
  ]);
  const lines = all
    .slice(0, LINES_MAX)
    .map((line) => line.slice(0, LINE_CHARACTERS_MAX).toWellFormed());
  return { lines, isCut: all.some((line, at) => line !== lines[at]) };
}
