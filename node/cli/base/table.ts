import { fitTable, type Table } from "../../../src/base/terminal-text.ts";

/** The width of the border between two cells, and of the left and right borders together. Both include their padding. */
const GAP_WIDTH = " │ ".length;
const FRAME_WIDTH = "│  │".length;

/** A table as the tools of etcd 3.7 print it, rearranged if it is wider than the `columns` of a terminal. */
export function drawTable(
  header: readonly string[],
  rows: readonly (readonly string[])[],
  columns: number | null = null,
): string {
  const titles = header.map((title) => title.toUpperCase().replaceAll("_", " "));
  return fitTable(titles, rows, columns === null ? null : columns - FRAME_WIDTH, GAP_WIDTH)
    .map(draw)
    .join("");
}

/** Draws one table. `head` has more than one line if `fitTable` has wrapped the titles. */
function draw({ head, body }: Table): string {
  const widths = (head[0] ?? []).map((_, at) =>
    Math.max(...[...head, ...body].map((row) => row[at]?.length ?? 0)),
  );
  const drawRule = ([left, between, right]: Junctions): string =>
    `${left}${widths.map((width) => "─".repeat(width + 2)).join(between)}${right}\n`;
  const drawRows = (rows: Table["body"], align: (cell: string, width: number) => string): string =>
    rows
      .map((row) => `│ ${row.map((cell, at) => align(cell, widths[at] ?? 0)).join(" │ ")} │\n`)
      .join("");
  const rows = drawRows(body, (cell, width) => cell.padStart(width));
  const content = body.length === 0 ? "" : drawRule(["├", "┼", "┤"]) + rows;
  return `${drawRule(["┌", "┬", "┐"])}${drawRows(head, center)}${content}${drawRule(["└", "┴", "┘"])}`;
}

/** The characters at which a horizontal rule meets the vertical borders. */
type Junctions = readonly [left: string, between: string, right: string];

function center(text: string, width: number): string {
  const left = Math.floor((width - text.length) / 2);
  return text.padStart(text.length + left).padEnd(width);
}
