/** Formats a value, or its difference from another, for `history` and `diff`. */
import { size } from "../../../../src/base/columns.ts";
import type { KeyVersion } from "../../../../src/reports/history-report.ts";

const INDENT = "    ";

/** How a value without a diff is printed: each line after `sign`, or only its size if it has more than `linesMax` lines. */
interface Whole {
  readonly sign: string;
  readonly linesMax: number;
}

type Shown = Pick<KeyVersion, "value" | "diff">;

/** `width` is that of the terminal, or null. */
export function valueLines(
  shown: Shown,
  width: number | null,
  whole: Whole = { sign: " ", linesMax: 5 },
): string[] {
  return details(shown, whole).flatMap((line) => indented(line, width));
}

function details({ value, diff }: Shown, { sign, linesMax }: Whole): readonly string[] {
  if (value === null) return [];
  if (diff === null) {
    const lines = value.text.split("\n");
    if (lines.length <= linesMax && !value.isCut) return lines.map((line) => sign + line);
    return [`(${size(value.bytes)}${value.isHidden ? ", hidden without --show-secrets" : ""})`];
  }
  const { lines, isCut } = diff;
  if (lines.length === 0)
    return [
      isCut
        ? "(too large to compare in full; the beginning is unchanged)"
        : "(no visible difference)",
    ];
  if (isCut) return [...lines, "(there may be more differences than are shown)"];
  // The header of a first hunk that starts at line 1 tells the reader nothing, so it is left out.
  return lines[0]?.startsWith("@@ -1,") ? lines.slice(1) : lines;
}

/**
 * Indents a line of a diff, and wraps it at the terminal's width. It breaks at any character, because spaces are content. The
 * first column is for the diff's marker, such as `+` or `-`, and stays blank on continuation lines.
 */
function indented(line: string, width: number | null): readonly string[] {
  if (width === null) return [INDENT + line];
  const room = Math.max(1, width - INDENT.length - 1);
  const parts = line.slice(1).match(new RegExp(`.{1,${room}}`, "gsu")) ?? [""];
  return parts.map((part, at) => `${INDENT}${at === 0 ? line.charAt(0) : " "}${part}`);
}
