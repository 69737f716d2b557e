import { fitTable, type Table } from "../../../src/base/terminal-text.ts";

const GAP = " │ ".length;
const FRAME = "│  │".length;

/** A table as the tools of etcd 3.7 print it, rearranged if it is wider than the `columns` of a terminal. */
export function drawTable(
  header: readonly string[],
  rows: readonly (readonly string[])[],
  columns: number | null = null,
): string {
  const titles = header.map((title) => title.toUpperCase().replaceAll("_", " "));
  return fitTable(titles, rows, columns === null ? null : columns - FRAME, GAP)
    .map(draw)
    .join("");
}

function draw({ head, body }: Table): string {
  const widths = (head[0] ?? []).map((_, at) =>
    Math.max(...[...head, ...body].map((row) => row[at]?.length ?? 0)),
  );
  const rule = ([left, between, right]: Ends): string =>
    `${left}${widths.map((width) => "─".repeat(width + 2)).join(between)}${right}\n`;
  const lines = (rows: Table["body"], align: (cell: string, width: number) => string): string =>
    rows
      .map((row) => `│ ${row.map((cell, at) => align(cell, widths[at] ?? 0)).join(" │ ")} │\n`)
      .join("");
  const rows = lines(body, (cell, width) => cell.padStart(width));
  const content = body.length === 0 ? "" : rule(["├", "┼", "┤"]) + rows;
  return `${rule(["┌", "┬", "┐"])}${lines(head, center)}${content}${rule(["└", "┴", "┘"])}`;
}

type Ends = readonly [left: string, between: string, right: string];

function center(text: string, width: number): string {
  const left = Math.floor((width - text.length) / 2);
  return text.padStart(text.length + left).padEnd(width);
}
