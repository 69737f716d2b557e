/** `npm run bench -- sick`: what clients notice of one sick member. */
import { writeFileSync } from "node:fs";
import type { Pki } from "../support/tls.ts";
import { type Side, toHead, toLine } from "./figures.ts";
import { DEFAULT_ROWS, type Row, ROWS } from "./sick-rows.ts";
import { isAboutReads, type Outcome, runTrial } from "./sick-trial.ts";

export interface SickOptions {
  /** `b` may be "none". Only `a` is judged. */
  readonly sides: Readonly<Record<Side, string>>;
  /** Empty for the default rows. */
  readonly only: string;
  readonly rounds: number;
  readonly tls: Pki;
  readonly list: boolean;
  readonly interrupted: AbortSignal;
  readonly seconds?: string | undefined;
  readonly logs?: string | undefined;
  readonly json?: string | undefined;
}

const SECONDS = 15;
/** Requests count from this long after the fault began: `grace` in kubeload/sick.go. */
const GRACE_SECONDS = 3;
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
  if (!isPinned) {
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

/** Prints each row when it is measured. Returns the complaints. */
export async function compareSick(options: SickOptions): Promise<string[]> {
  const { sides, only, tls, logs } = options;
  const wanted = only === "" ? DEFAULT_ROWS : new RegExp(only);
  const rows = ROWS.filter(({ name }) => wanted.test(name));
  if (rows.length === 0) return [`no row matches ${only}: \`sick --list --only .\` prints all`];
  if (options.seconds !== undefined && !(Number(options.seconds) > GRACE_SECONDS))
    return [`--seconds must be more than ${GRACE_SECONDS}, after which requests count`];
  if (options.list) {
    for (const { name } of rows) console.log(name);
    return [];
  }
  const names = sides.b === "none" ? [sides.a] : [sides.a, sides.b];
  const heads = [names.join(" / "), "floor, %", ...Object.keys(COLUMNS), "calls turned away"];
  console.log(`\n${toHead(heads)}`);
  const complaints: string[] = [];
  const all: object[] = [];
  for (const row of rows.flatMap((each) => Array<Row>(options.rounds).fill(each))) {
    const seconds = Number(options.seconds ?? row.seconds ?? SECONDS);
    const outcomes: (Outcome | null)[] = [];
    for (const side of names) {
      // etcd reads through a memory map, which the fault cannot reach.
      const isImmune = side === "etcd" && isAboutReads(row);
      const onFailure = (error: unknown): null => {
        console.error(String(error));
        complaints.push(`trial failed in ${row.name}, with ${side}`);
        return null;
      };
      outcomes.push(
        isImmune ? null : await runTrial({ row, side, seconds, tls, logs }).catch(onFailure),
      );
      if (options.interrupted.aborted) return [...complaints, "interrupted"];
    }
    const [own = null, other = null] = outcomes;
    const missed = own === null ? [] : missedFloors(row, own, other);
    complaints.push(...missed.map((what) => `floor missed in ${row.name}: ${what}`));
    const cells = Object.values(COLUMNS).map((cellOf) =>
      outcomes.map((outcome) => (outcome === null ? "-" : cellOf(outcome))).join(" / "),
    );
    const title = missed.length > 0 ? `${row.name} **MISSED**` : row.name;
    console.log(
      toLine([title, `${row.badPercentMax ?? ""}`, ...cells, `${own?.redirectedCalls ?? "-"}`]),
    );
    all.push({ row: row.name, seconds, a: own, b: other, missed });
    if (options.json !== undefined) writeFileSync(options.json, JSON.stringify(all, null, 1));
  }
  return complaints;
}
