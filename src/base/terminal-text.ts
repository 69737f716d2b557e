/**
 * Wraps help texts and tables to the width of a terminal. A parameter named `lineWidth` is that width in characters. For a pipe
 * or a file it is null, and the text stays unchanged.
 */

/** For a terminal that does not tell its size. */
const COLUMNS_DEFAULT = 80;
/** The explanation of a command or flag moves below the name if it would have fewer columns than this beside the name. */
const EXPLANATION_COLUMNS_MIN = 30;
const EXPLANATION_INDENT = "      ";
/**
 * Help texts have line breaks within their paragraphs. A line of prose that is longer than this is taken to end at such a break,
 * so `fitText` joins it with the next line before wrapping.
 */
const PROSE_COLUMNS = 100;

/** The width of the terminal that the stream writes to; null if it is not a terminal. */
export function columnsOf(stream: object): number | null {
  if (!("isTTY" in stream) || stream.isTTY !== true) return null;
  const columns = "columns" in stream ? stream.columns : 0;
  return typeof columns === "number" && columns > 0 ? columns : COLUMNS_DEFAULT;
}

/** Returns a line of help, without a newline. The name is padded to `nameColumns`, with at least two spaces after it. */
export function helpLine(name: string, nameColumns: number, explanation: string): string {
  return `  ${`${name}  `.padEnd(nameColumns)}${explanation}`;
}

/** Wraps long lines between words. Text after two spaces is an explanation, and its wrapped lines stay in its column. */
export function fitText(text: string, lineWidth: number | null): string {
  if (lineWidth === null) return text;
  const lines: string[] = [];
  let previousLineContinues = false;
  for (const line of text.split("\n")) {
    const isProse = /^\S/.test(line) && !line.includes("  ");
    lines.push(previousLineContinues && isProse ? `${lines.pop() ?? ""} ${line}` : line);
    previousLineContinues = isProse && line.length > PROSE_COLUMNS;
  }
  return lines.flatMap((line) => fitLine(line, lineWidth)).join("\n");
}

function fitLine(line: string, lineWidth: number): string[] {
  if (line.length <= lineWidth) return [line];
  // `lead` is everything before the explanation: in "  --name   the member's name", it is "  --name   ". If the line has no
  // explanation, `lead` is only its indentation.
  const [lead = ""] = /^ *\S.*? {2,}/.exec(line) ?? /^ */.exec(line) ?? [];
  const rest = line.slice(lead.length);
  const indented = (indent: string): string[] =>
    breakLines(rest, lineWidth - indent.length).map((part) => indent + part);
  const hasRoomBesideLead = lineWidth - lead.length >= EXPLANATION_COLUMNS_MIN;
  const wouldGainRoomBelow = lead.length > EXPLANATION_INDENT.length;
  if (hasRoomBesideLead || !wouldGainRoomBelow) {
    // All lines are indented to the end of `lead`. In the first line, `lead` replaces that indentation.
    const [first = "", ...more] = indented(" ".repeat(lead.length));
    return [lead + first.slice(lead.length), ...more];
  }
  // Too little room is left beside the name, so the explanation goes below it.
  const name = lead.trim() === "" ? [] : fitLine(lead.trimEnd(), lineWidth);
  return [...name, ...indented(EXPLANATION_INDENT)];
}

/** Splits text into words, each with the spaces after it. Also splits after commas, so that a list such as `a,b` can wrap. */
function wordsOf(text: string): string[] {
  return text.split(/(?<=[ ,])(?=[^ ])/);
}

/** Wraps text into lines of at most `lineWidth` characters. Breaks a word only if it is longer than a whole line. */
function breakLines(text: string, lineWidth: number): string[] {
  const width = Math.max(1, lineWidth);
  const lines: string[] = [];
  let line = "";
  for (const word of wordsOf(text)) {
    if (line !== "" && (line + word).trimEnd().length > width) {
      lines.push(line.trimEnd());
      line = "";
    }
    line += word;
    while (line.trimEnd().length > width) {
      lines.push(line.slice(0, width));
      line = line.slice(width);
    }
  }
  return [...lines, line.trimEnd()];
}

type Row = readonly string[];

/** A table that is ready to print: each `Row` is one line of output. */
export interface Table {
  readonly head: readonly Row[];
  readonly body: readonly Row[];
}

/**
 * Fits a table into `lineWidth` without losing a cell. First it wraps the cells. If the table is still too wide, it turns the
 * rows into columns, and returns as many tables as that takes. `gap` is the width between two columns. `lineWidth` excludes the
 * frame around the table.
 */
export function fitTable(
  titles: Row,
  rows: readonly Row[],
  lineWidth: number | null,
  gap: number,
): readonly Table[] {
  if (lineWidth === null) return [{ head: [titles], body: rows }];
  const table = narrowTable([titles, ...rows], lineWidth, gap, longestWord);
  return table === null ? transposedTables(titles, rows, lineWidth, gap) : [table];
}

/**
 * Turns the rows into columns, and returns as many tables as that takes:
 *
 *     NAME  ROLE            NAME  kv-0    kv-1
 *     kv-0  leader    =>    ROLE  leader  follower
 *     kv-1  follower
 *
 * Each table takes as many of the rows as fit. If even one row does not fit, its words are broken. If that fails too, the table
 * stays too wide.
 */
function transposedTables(
  titles: Row,
  rows: readonly Row[],
  lineWidth: number,
  gap: number,
): Table[] {
  const transposed = (some: readonly Row[]): Row[] =>
    titles.map((title, at) => [title, ...some.map((row) => row[at] ?? "")]);
  const tables: Table[] = [];
  let from = 0;
  while (from < rows.length) {
    const tableOfNextRows = (length: number): Table | null =>
      narrowTable(transposed(rows.slice(from, from + length)), lineWidth, gap, longestWord);
    let count = 1;
    while (from + count < rows.length && tableOfNextRows(count + 1) !== null) count++;
    const single = transposed(rows.slice(from, from + 1));
    const table = tableOfNextRows(count) ?? narrowTable(single, lineWidth, gap, oneCharacter);
    tables.push(table ?? { head: single.slice(0, 1), body: single.slice(1) });
    from += count;
  }
  return tables;
}

/** The minimum width of a cell whose words may be broken. */
function oneCharacter(): number {
  return 1;
}

/** The minimum width of a cell whose words must stay whole. */
function longestWord(cell: string): number {
  return Math.max(...wordsOf(cell).map((word) => word.trimEnd().length));
}

/**
 * Wraps the cells so that the table fits, or returns null if it cannot fit. Narrows the widest columns first, but no column below
 * the `widthMin` of any of its cells.
 */
function narrowTable(
  rows: readonly Row[],
  lineWidth: number,
  gap: number,
  widthMin: (cell: string) => number,
): Table | null {
  const [titles = [], ...others] = rows;
  const widthsBy = (width: (cell: string) => number): number[] =>
    titles.map((_, at) => Math.max(...rows.map((row) => width(row[at] ?? ""))));
  const widths = widthsBy((cell) => cell.length);
  const widthsMin = widthsBy(widthMin);
  const tableWidth = widths.reduce((sum, width) => sum + gap + width);
  // Each step takes one character from the widest column that is still above its minimum.
  for (let excess = tableWidth - lineWidth; excess > 0; excess--) {
    const shrinkable = widths.map((width, at) => (width > (widthsMin[at] ?? 0) ? width : 0));
    const widest = Math.max(...shrinkable);
    if (widest === 0) return null;
    widths[shrinkable.indexOf(widest)] = widest - 1;
  }
  const linesOf = (row: Row): Row[] => {
    const cells = row.map((cell, at) => breakLines(cell, widths[at] ?? 0));
    const length = Math.max(...cells.map((cell) => cell.length));
    return Array.from({ length }, (_, line) => cells.map((cell) => cell[line] ?? ""));
  };
  return { head: linesOf(titles), body: others.flatMap(linesOf) };
}
