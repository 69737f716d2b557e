/** `npm run bench -- sick`: what clients notice of one sick member. */
import { writeFileSync } from "node:fs";
import type { Pki } from "../support/tls.ts";
import { type Side, toHead, toLine } from "./figures.ts";
import { DEFAULT_ROWS, type Row, ROWS } from "./sick-rows.ts";
import {
  GRACE_SECONDS,
  isAboutReads,
  LEAVE_SECONDS_MAX,
  type Outcome,
  runTrial,
} from "./sick-trial.ts";

export interface SickOptions {
  /** `b` may be "none". Only `a` is judged. */
  readonly sides: Readonly<Record<Side, string>>;
  /** Empty for the default rows. */
  readonly only: string;
  readonly rounds: number;
  /** How many rows are measured at the same time, each on clusters of its own. */
  readonly jobs: string;
  readonly tls: Pki;
  readonly list: boolean;
  readonly interrupted: AbortSignal;
  readonly seconds?: string | undefined;
  readonly logs?: string | undefined;
  readonly json?: string | undefined;
}

interface Measured {
  readonly row: Row;
  readonly seconds: number;
  /** One for each side; null if its trial has failed, or does not apply. */
  readonly outcomes: readonly (Outcome | null)[];
  /** The sides whose trial has failed. */
  readonly failed: readonly string[];
  readonly missed: readonly string[];
}

const SECONDS = 15;
const SILENCE_SECONDS_MAX = 4;
/** By this much, one side may be worse than the other. */
const NOISE = { badPercent: 5, silenceSeconds: 1 };

const COLUMNS: Readonly<Record<string, (outcome: Outcome) => string | number>> = {
  "bad, %": ({ badPercent }) => badPercent.toFixed(1),
  "longest silence of a watch, s": ({ silenceSeconds }) => silenceSeconds.toFixed(1),
  "watches ended": ({ watchesEnded }) => watchesEnded,
  "leases ended": ({ leasesEnded }) => leasesEnded,
  "changes of leader": ({ leaderChanges }) => leaderChanges,
};

/** The floors that `own` misses. */
function missedFloors(row: Row, own: Outcome, other: Outcome | null): string[] {
  const { badPercentMax = 100, isPinned, on } = row;
  const missed: string[] = [];
  const demand = (what: string, figure: number, max: number): void => {
    if (figure > max) missed.push(`${what}: ${+figure.toFixed(2)}, at most ${+max.toFixed(2)}`);
  };
  demand("bad requests, %", own.badPercent, badPercentMax);
  demand("time behind the balancer, s", own.leftSeconds ?? 0, LEAVE_SECONDS_MAX);
  if (!isPinned || row.badPercentMax !== undefined) {
    demand("silence of a watch, s", own.silenceSeconds, SILENCE_SECONDS_MAX);
    demand("leases ended", own.leasesEnded, 0);
  }
  if (on === "all") {
    demand("changes of leader", own.leaderChanges, 0);
    demand("calls turned away", own.redirectedCalls, 0);
  }
  if (other === null) return missed;
  demand(
    "bad requests beside the other side, %",
    own.badPercent,
    other.badPercent + NOISE.badPercent,
  );
  if (isPinned) {
    const silenceSecondsMax = other.silenceSeconds + NOISE.silenceSeconds;
    demand("silence beside the other side, s", own.silenceSeconds, silenceSecondsMax);
    demand("leases ended beside the other side", own.leasesEnded, other.leasesEnded);
  }
  return missed;
}

/** Measures one row on each side in turn. */
async function measureRow(row: Row, options: SickOptions): Promise<Measured> {
  const { tls, logs, interrupted } = options;
  const seconds = Number(options.seconds ?? row.seconds ?? SECONDS);
  const outcomes: (Outcome | null)[] = [];
  const failed: string[] = [];
  for (const side of namesOf(options)) {
    // etcd reads through a memory map, which the fault cannot reach.
    const isImmune = side === "etcd" && isAboutReads(row);
    const onFailure = (error: unknown): null => {
      console.error(String(error));
      failed.push(side);
      return null;
    };
    const isSkipped = isImmune || interrupted.aborted;
    outcomes.push(
      isSkipped ? null : await runTrial({ row, side, seconds, tls, logs }).catch(onFailure),
    );
  }
  const [own = null, other = null] = outcomes;
  const missed = own === null ? [] : missedFloors(row, own, other);
  return { row, seconds, outcomes, failed, missed };
}

function lineOf({ row, outcomes, missed }: Measured): string {
  const cells = Object.values(COLUMNS).map((cellOf) =>
    outcomes.map((outcome) => (outcome === null ? "-" : cellOf(outcome))).join(" / "),
  );
  const title = missed.length > 0 ? `${row.name} **MISSED**` : row.name;
  const redirected = outcomes[0]?.redirectedCalls ?? "-";
  return toLine([title, `${row.badPercentMax ?? ""}`, ...cells, `${redirected}`]);
}

function namesOf({ sides }: SickOptions): string[] {
  return sides.b === "none" ? [sides.a] : [sides.a, sides.b];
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
  const sides = namesOf(options).join(" / ");
  console.log(`\n${toHead([sides, "floor, %", ...Object.keys(COLUMNS), "calls turned away"])}`);
  const all: Measured[] = [];
  const work = async (queue: Row[]): Promise<void> => {
    for (let row = queue.shift(); row !== undefined; row = queue.shift()) {
      const measured = await measureRow(row, options);
      if (interrupted.aborted) return;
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
  return all.flatMap(({ row, failed, missed }) => [
    ...failed.map((side) => `trial failed in ${row.name}, with ${side}`),
    ...missed.map((what) => `floor missed in ${row.name}: ${what}`),
  ]);
}
