/**
 * The console's table, which the user can sort by its numeric columns. On a narrow screen, each row becomes a block of labeled
 * cells.
 */
import type { ComponentChildren, VNode } from "preact";
import { useState } from "preact/hooks";
import { count, NONE } from "./format.ts";
import "./table.css";

const ROWS_MAX = 500;

export interface Column<Row> {
  readonly title: string;
  /** Returns the content of a cell, or null if it is unknown. A column in which all cells are null is left out. */
  readonly cell: (row: Row) => ComponentChildren;
  /** Returns the number to sort by, largest first. Only columns that have this function can be sorted. */
  readonly number?: (row: Row) => number | null;
  /** Takes a whole line on a narrow screen, as the first column does. */
  readonly isWide?: boolean;
}

export function numberColumn<Row>(
  title: string,
  number: (row: Row) => number | null,
  format: (value: number) => string,
): Column<Row> {
  const cell = (row: Row): string | null => {
    const value = number(row);
    return value === null ? null : format(value);
  };
  return { title, number, cell };
}

export function Table<Row>(props: {
  readonly columns: readonly Column<Row>[];
  readonly rows: readonly Row[];
  readonly idOf: (row: Row) => string;
  /** Returns what is wrong with a row, which is shown in a line below it. An empty string shows no line. */
  readonly problemOf?: (row: Row) => string;
}): VNode {
  const [sortedBy, setSortedBy] = useState<string | null>(null);
  const columns = props.columns.filter(({ cell }) => props.rows.some((row) => cell(row) !== null));
  const sortValueOf = columns.find(({ title }) => title === sortedBy)?.number;
  // Rows without a number go last. Their rank is finite, because comparing two of them would otherwise give NaN. If no column is
  // chosen, all rows have that rank, and keep their order.
  const rank = (row: Row): number => sortValueOf?.(row) ?? -Number.MAX_VALUE;
  const rows = props.rows.toSorted((a, b) => rank(b) - rank(a)).slice(0, ROWS_MAX);

  return (
    <div class="table">
      <table>
        <thead>
          <tr>
            {columns.map((column) => {
              const { title } = column;
              const isSorted = title === sortedBy;
              return (
                <th
                  key={title}
                  class={classOf(column)}
                  aria-sort={isSorted ? "descending" : undefined}
                >
                  {column.number === undefined ? (
                    title
                  ) : (
                    <button onClick={() => setSortedBy(isSorted ? null : title)}>{title}</button>
                  )}
                </th>
              );
            })}
          </tr>
        </thead>
        <tbody>
          {rows.map((row) => (
            <TableRow
              key={props.idOf(row)}
              row={row}
              columns={columns}
              problem={props.problemOf?.(row) ?? ""}
            />
          ))}
        </tbody>
      </table>
      {rows.length < props.rows.length && (
        <p class="more">
          The first {count(rows.length)} of {count(props.rows.length)}.
        </p>
      )}
    </div>
  );
}

function TableRow<Row>(props: {
  readonly row: Row;
  readonly columns: readonly Column<Row>[];
  readonly problem: string;
}): VNode {
  const { row, columns, problem } = props;
  return (
    <>
      <tr>
        {columns.map((column) => (
          <td key={column.title} class={classOf(column)} data-title={column.title}>
            {column.cell(row) ?? <span class="muted unknown">{NONE}</span>}
          </td>
        ))}
      </tr>
      {problem !== "" && (
        <tr class="remark problem">
          <td colSpan={columns.length}>{problem}</td>
        </tr>
      )}
    </>
  );
}

function classOf<Row>({ number, isWide = false }: Column<Row>): string {
  if (number !== undefined) return "number";
  return isWide ? "wide" : "";
}
