/** A worker thread of the sweep. It stops at the first run that violates an invariant. */
import { parentPort, workerData } from "node:worker_threads";
import { disaster } from "./disaster/theme.ts";
import { cleanups } from "./disaster/theme-cleanups.ts";
import { runSchedule } from "./schedule.ts";
import { themeNamed } from "./themes.ts";

export interface SweepOrder {
  readonly first: number;
  readonly count: number;
  readonly strokes: number;
  /** Theme of all runs; chosen by each seed unless given. */
  readonly theme?: string;
  /** Runs exactly these seeds and themes, and ignores the fields above. */
  readonly only?: readonly History[];
}

export interface History {
  readonly seed: number;
  readonly theme?: string | undefined;
}

// Members without a leader reject thousands of calls, and collecting stack traces for them is slow.
Error.stackTraceLimit = 0;

const order = workerData as SweepOrder;
const { first, count, strokes } = order;
for (const { seed, theme } of order.only ?? inTurn()) {
  // No seed selects a disaster, because it cannot be combined with other themes.
  const disastrous = [disaster, cleanups].find(({ name }) => name === theme);
  const about = theme === undefined ? {} : { theme: disastrous ?? themeNamed(theme) };
  const verdict = await runSchedule(seed, { strokes, ...about });
  parentPort?.postMessage(verdict);
  if (verdict.breaches.length > 0) break;
}

function* inTurn(): Generator<History> {
  for (let seed = first; seed < first + count; seed++) yield { seed, theme: order.theme };
}
