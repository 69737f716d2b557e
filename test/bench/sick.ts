/** `npm run bench -- sick`: what clients notice of one sick member. */
import { writeFileSync } from "node:fs";
import type { Pki } from "../support/tls.ts";
import { builtRelease } from "./built-release.ts";
import { type Side, toHead, toLine } from "./figures.ts";
import { rewritePages } from "./page-blocks.ts";
import { lagMsOf, missedFloors } from "./sick-floors.ts";
import { type RowOutcomes, withSickFigures } from "./sick-pages.ts";
import { DEFAULT_ROWS, type Row, ROWS } from "./sick-rows.ts";
import { GRACE_SECONDS, isAboutReads, type Outcome, runTrial } from "./sick-trial.ts";

export interface SickOptions {
  /** `b` may be "none", which also leaves out the baseline. Only `a` is judged. */
  readonly sides: Readonly<Record<Side, string>>;
  /** Empty for the default rows. */
  readonly only: string;
  readonly rounds: number;
  /** How many rows are measured at the same time, each on clusters of its own. */
  readonly jobs: string;
  readonly tls: Pki;
  readonly list: boolean;
  readonly write: boolean;
  readonly interrupted: AbortSignal;
  readonly seconds?: string | undefined;
  readonly logs?: string | undefined;
  readonly json?: string | undefined;
}

interface Measured extends RowOutcomes {
  readonly seconds: number;
  /** The sides whose trial has failed. */
  readonly failed: readonly string[];
  readonly missed: readonly string[];
}

const SECONDS = 15;
/** The last release that forwards no calls. The rows with a busy client are also compared with it. */
const BASELINE = "0.2.0";

type Columns = Readonly<Record<string, (outcome: Outcome) => string | number | undefined>>;

const badPercentOf = ({ badPercent }: Outcome): string => badPercent.toFixed(1);

const COLUMNS: Columns = {
  "bad, %": badPercentOf,
  "longest silence of a watch, s": ({ silenceSeconds }) => silenceSeconds.toFixed(1),
  "watches ended": ({ watchesEnded }) => watchesEnded,
  "leases ended": ({ leasesEnded }) => leasesEnded,
  "changes of leader": ({ leaderChanges }) => leaderChanges,
};

const BUSY_COLUMNS: Columns = {
  "bad, %": badPercentOf,
  "delay of events, s": ({ busy }) => busy?.eventSeconds.toFixed(2),
  "events missing": ({ busy }) => busy?.eventsMissing,
  "time of a list, s": ({ busy }) => busy?.listSeconds.toFixed(2),
  "lists failed": ({ busy }) => busy?.listsFailed,
  "lag of the benchmark, ms": (outcome) => lagMsOf(outcome).toFixed(0),
};

function columnsOf({ busy }: Row): Columns {
  return busy === undefined ? COLUMNS : BUSY_COLUMNS;
}

/** Measures one row on each side in turn. */
async function measureRow(row: Row, options: SickOptions): Promise<Measured> {
  const { tls, logs, interrupted } = options;
  const seconds = Number(options.seconds ?? row.seconds ?? SECONDS);
  const outcomes: (Outcome | null)[] = [];
  const failed: string[] = [];
  const others = new Map<string, Outcome>();
  for (const side of namesOf(row, options)) {
    // etcd reads through a memory map, which the fault cannot reach.
    const isImmune = side === "etcd" && isAboutReads(row);
    const onFailure = (error: unknown): null => {
      console.error(String(error));
      failed.push(side);
      return null;
    };
    const isSkipped = isImmune || interrupted.aborted;
    const measure = async (): Promise<Outcome> => {
      const program = side === BASELINE ? await builtRelease(BASELINE) : side;
      return await runTrial({ row, side: program, seconds, tls, logs });
    };
    const outcome = isSkipped ? null : await measure().catch(onFailure);
    if (outcome !== null && outcomes.length > 0) others.set(side, outcome);
    outcomes.push(outcome);
  }
  const [own = null] = outcomes;
  const missed = own === null ? [] : missedFloors(row, own, others);
  return { row, seconds, outcomes, failed, missed };
}

function lineOf({ row, outcomes, missed }: Measured): string {
  const cells = Object.values(columnsOf(row)).map((cellOf) =>
    outcomes.map((outcome) => (outcome === null ? "-" : cellOf(outcome))).join(" / "),
  );
  const title = missed.length > 0 ? `${row.name} **MISSED**` : row.name;
  const redirected = outcomes[0]?.redirectedCalls ?? "-";
  return toLine([title, `${row.badPercentMax ?? ""}`, ...cells, `${redirected}`]);
}

function headOf(row: Row, options: SickOptions): string {
  const sides = namesOf(row, options).join(" / ");
  return toHead([sides, "floor, %", ...Object.keys(columnsOf(row)), "calls turned away"]);
}

function namesOf({ busy }: Row, { sides }: SickOptions): string[] {
  if (sides.b === "none") return [sides.a];
  return busy === undefined ? [sides.a, sides.b] : [sides.a, sides.b, BASELINE];
}

/** Prints each row when it is measured. Returns the complaints. */
export async function compareSick(options: SickOptions): Promise<string[]> {
  const { only, interrupted, json } = options;
  const wanted = only === "" ? DEFAULT_ROWS : new RegExp(only);
  const rows = ROWS.filter(({ name }) => wanted.test(name));
  const jobs = Number(options.jobs);
  if (rows.length === 0) return [`no row matches ${only}: \`sick --list --only .\` prints all`];
  if (options.seconds !== undefined && !(Number(options.seconds) > GRACE_SECONDS))
    return [`--seconds must be more than ${GRACE_SECONDS}, after which requests count`];
  if (!Number.isInteger(jobs) || jobs < 1) return ["--jobs must be a whole number, at least 1"];
  if (options.list) {
    for (const { name } of rows) console.log(name);
    return [];
  }
  const all: Measured[] = [];
  const work = async (queue: Row[]): Promise<void> => {
    for (let row = queue.shift(); row !== undefined; row = queue.shift()) {
      const measured = await measureRow(row, options);
      if (interrupted.aborted) return;
      const previous = all.at(-1)?.row;
      if (previous === undefined || columnsOf(previous) !== columnsOf(row))
        console.log(`\n${headOf(row, options)}`);
      console.log(lineOf(measured));
      all.push(measured);
      if (json !== undefined) writeFileSync(json, JSON.stringify(all, null, 1));
    }
  };
  const trials = rows.flatMap((row) => Array<Row>(options.rounds).fill(row));
  const light = trials.filter(({ isAlone }) => isAlone !== true);
  await Promise.all(Array.from({ length: jobs }, () => work(light)));
  await work(trials.filter(({ isAlone }) => isAlone === true));
  if (interrupted.aborted) return ["interrupted"];
  const inOrder = all.toSorted((a, b) => rows.indexOf(a.row) - rows.indexOf(b.row));
  if (options.write) rewritePages((page) => withSickFigures(page, inOrder));
  return all.flatMap(({ row, failed, missed }) => [
    ...failed.map((side) => `trial failed in ${row.name}, with ${side}`),
    ...missed.map((what) => `floor missed in ${row.name}: ${what}`),
  ]);
}
