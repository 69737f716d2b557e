/** Judges the outcomes of a row of `npm run bench -- sick`. */
import type { Row } from "./sick-rows.ts";
import { LEAVE_SECONDS_MAX, type Outcome } from "./sick-trial.ts";

type Demand = readonly [what: string, figure: number, max: number];

const SILENCE_SECONDS_MAX = 4;
/** By this much, one side may be worse than another. The times of events and lists get both the factor and the seconds. */
const NOISE = { badPercent: 5, silenceSeconds: 1, timeFactor: 1.25, timeSeconds: 0.3 };
/** If the client or the proxy is later than this, a trial measures them and not the members. */
const LAG_MS_MAX = 50;

/** The floors that `own` misses. `others` has the outcomes of the other sides, by their names. */
export function missedFloors(
  row: Row,
  own: Outcome,
  others: ReadonlyMap<string, Outcome>,
): string[] {
  return [
    ...floorsOf(row, own),
    ...[...others].flatMap(([side, other]) => [...comparisons(row, own, side, other)]),
  ]
    .filter(([, figure, max]) => figure > max)
    .map(([what, figure, max]) => `${what}: ${+figure.toFixed(2)}, at most ${+max.toFixed(2)}`);
}

export function lagMsOf({ busy, proxyLagMs }: Outcome): number {
  return Math.max(busy?.sendLagMs ?? 0, proxyLagMs);
}

function* floorsOf({ badPercentMax, isPinned, on }: Row, own: Outcome): Generator<Demand> {
  yield ["bad requests, %", own.badPercent, badPercentMax ?? 100];
  yield ["time behind the balancer, s", own.leftSeconds ?? 0, LEAVE_SECONDS_MAX];
  if (!isPinned || badPercentMax !== undefined) {
    yield ["silence of a watch, s", own.silenceSeconds, SILENCE_SECONDS_MAX];
    yield ["leases ended", own.leasesEnded, 0];
  }
  if (on === "all") {
    yield ["changes of leader", own.leaderChanges, 0];
    yield ["calls turned away", own.redirectedCalls, 0];
  }
  if (own.busy === undefined) return;
  yield ["missing events", own.busy.eventsMissing, 0];
  yield ["lag of the benchmark itself, ms", lagMsOf(own), LAG_MS_MAX];
}

function* comparisons(row: Row, own: Outcome, side: string, other: Outcome): Generator<Demand> {
  yield [`bad requests beside ${side}, %`, own.badPercent, other.badPercent + NOISE.badPercent];
  if (row.isPinned) {
    const secondsMax = other.silenceSeconds + NOISE.silenceSeconds;
    yield [`silence beside ${side}, s`, own.silenceSeconds, secondsMax];
    yield [`leases ended beside ${side}`, own.leasesEnded, other.leasesEnded];
  }
  if (own.busy === undefined || other.busy === undefined) return;
  const withNoise = (seconds: number): number => seconds * NOISE.timeFactor + NOISE.timeSeconds;
  const { eventSeconds, listSeconds } = other.busy;
  yield [`delay of events beside ${side}, s`, own.busy.eventSeconds, withNoise(eventSeconds)];
  yield [`time of a list beside ${side}, s`, own.busy.listSeconds, withNoise(listSeconds)];
  yield [`lag of the benchmark itself with ${side}, ms`, lagMsOf(other), LAG_MS_MAX];
}
