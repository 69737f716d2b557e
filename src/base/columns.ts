/** Formats text for terminals like kubectl. */
import { fitTable } from "./terminal-text.ts";

const GAP = "   ";

/**
 * Formats a table with one line per row, and wraps it if it is wider than `width`. `width` is null for a pipe, which has no
 * limit. If wrapping is not enough, the rows become columns, in as many tables as that takes. A table without rows shows only the
 * titles.
 */
export function columns(
  titles: readonly string[],
  rows: readonly (readonly string[])[],
  width: number | null,
): string {
  const singleLineRows = rows.map((row) => row.map((cell) => cell.replaceAll(/\s*\n\s*/g, " ")));
  return fitTable(titles, singleLineRows, width, GAP.length)
    .map(({ head, body }) => alignColumns([...head, ...body]))
    .join("\n");
}

function alignColumns(lines: readonly (readonly string[])[]): string {
  const [titles = []] = lines;
  const widths = titles.map((_, at) => Math.max(...lines.map((line) => line[at]?.length ?? 0)));
  return lines
    .map((line) => line.map((cell, at) => cell.padEnd(widths[at] ?? 0)).join(GAP))
    .map((line) => `${line.trimEnd()}\n`)
    .join("");
}

/** An age as kubectl prints it in a column: "3m", "5h" or "2d". Each unit begins at 2, so 90 seconds are "90s", not "1m". */
export function age(milliseconds: number): string {
  const seconds = Math.max(0, Math.floor(milliseconds / 1000));
  if (seconds < 2 * 60) return `${seconds}s`;
  if (seconds < 2 * 3600) return `${Math.floor(seconds / 60)}m`;
  if (seconds < 2 * 86_400) return `${Math.floor(seconds / 3600)}h`;
  return `${Math.floor(seconds / 86_400)}d`;
}

/** A size such as "1.5 MiB". */
export function size(bytes: number): string {
  const units = ["B", "KiB", "MiB", "GiB", "TiB"];
  let value = bytes;
  let unit = 0;
  for (; value >= 1024 && unit < units.length - 1; unit++) value /= 1024;
  return `${unit === 0 ? value : value.toFixed(1)} ${units[unit]}`;
}
