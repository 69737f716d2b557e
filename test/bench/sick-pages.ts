/** The tables that `npm run bench -- sick --write` puts into docs/performance.md. */
import { toTable } from "./figures.ts";
import { withBlocks } from "./page-blocks.ts";
import type { Row } from "./sick-rows.ts";
import type { Outcome } from "./sick-trial.ts";

export interface RowOutcomes {
  readonly row: Row;
  /** One for each side; null if its trial has failed, or does not apply. */
  readonly outcomes: readonly (Outcome | null)[];
}

type Figure = (outcome: Outcome) => number | undefined;

/** Throws unless each row has Quorate's figures. */
export function withSickFigures(page: string, all: readonly RowOutcomes[]): string {
  const failed = all.find(({ outcomes: [own] }) => !own);
  if (failed !== undefined)
    throw new Error(`the page needs the figures of Quorate for the row ${failed.row.name}`);
  return withBlocks(page, "sick", {
    light: lightTable(all.filter(({ row }) => row.busy === undefined)),
    busy: busyTable(all.filter(({ row }) => row.busy !== undefined)),
  });
}

/** One line has the rows for a sick leader and for a sick follower. */
function lightTable(all: readonly RowOutcomes[]): string {
  const lines = [...Map.groupBy(all, ({ row }) => titleOf(row))].map(([title, both]) => {
    const badOn = (on: Row["on"]): string =>
      cellOf(
        both.filter(({ row }) => row.on === on),
        ({ badPercent }) => badPercent,
        1,
      );
    const silence = cellOf(both, ({ silenceSeconds }) => silenceSeconds, 1);
    return [title, badOn("leader"), badOn("follower"), silence];
  });
  const heads = [
    "bad requests in %, leader sick",
    "follower sick",
    "longest silence of a watch, s",
  ];
  return toTable(["setup and fault", ...heads], lines);
}

function busyTable(all: readonly RowOutcomes[]): string {
  const lines = all.map((each) => [
    titleOf(each.row),
    cellOf([each], ({ badPercent }) => badPercent, 1),
    cellOf([each], ({ busy }) => busy?.eventSeconds, 2),
    cellOf([each], ({ busy }) => busy?.listSeconds, 2),
  ]);
  const heads = ["bad requests, %", "delay of events, s", "time of a list, s"];
  return toTable(["round trip and fault", ...heads], lines);
}

/** The name without the sick member's role. The client has all endpoints unless the title names another setup. */
function titleOf({ name }: Row): string {
  return name.replace(/^(basic|strength|busy): /, "").replace(/, (leader|follower)$/, "");
}

/** Has the highest figure of Quorate and of etcd. The page leaves out the old release that some rows are also judged by. */
function cellOf(rows: readonly RowOutcomes[], figureOf: Figure, digits: number): string {
  const ofSide = (side: number): string => {
    const figures = rows.flatMap(({ outcomes }) => {
      const outcome = outcomes[side];
      return outcome ? (figureOf(outcome) ?? []) : [];
    });
    const highest = Math.max(...figures);
    return figures.length === 0 ? "-" : String(+highest.toFixed(highest < 10 ? digits : 0));
  };
  return (rows[0]?.outcomes ?? [])
    .slice(0, 2)
    .map((_, side) => ofSide(side))
    .join(" / ");
}
