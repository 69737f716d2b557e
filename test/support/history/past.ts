/** What a cluster had at a time, as far as its clients can know. */
import type { History } from "./history.ts";
import { type Row, State } from "./state.ts";

/** A step of a counter that only rises, such as the revision. It happened between these times. */
export interface Step {
  readonly count: number;
  /** Minus infinity if it may have happened at any time before its end. */
  readonly beganMs: number;
  /** Infinity if no client was told. */
  readonly endedMs: number;
}

/** The lowest count that was possible at `fromMs`, and the highest at `toMs`. */
export function countsBetween(
  steps: readonly Step[],
  fromMs: number,
  toMs: number,
): { readonly least: number; readonly most: number } {
  let [least, most] = [0, Infinity];
  for (const { count, beganMs, endedMs } of steps) {
    if (endedMs < fromMs) least = Math.max(least, count);
    if (beganMs > toMs) most = Math.min(most, count - 1);
  }
  return { least, most };
}

/** What the requests tell about when each revision was written. */
export function revisionSteps(history: History): readonly Step[] {
  const written = new Map<string, number>();
  for (let revision = 1; revision <= history.last; revision++)
    for (const { row } of history.changesAt(revision))
      if (row !== null) written.set(row.value, revision);
  return history.operations.flatMap(({ reply, values, beganMs, endedMs }) => {
    if (reply !== null)
      return [{ count: reply.revision, beganMs: reply.wrote ? beganMs : -Infinity, endedMs }];
    const count = values.map((value) => written.get(value)).find((each) => each !== undefined);
    return count === undefined ? [] : [{ count, beganMs, endedMs }];
  });
}

/** All rows at a revision, in order. */
export function rowsAt(history: History, last: number): readonly Row[] {
  const state = new State();
  for (let revision = 1; revision <= last; revision++)
    for (const change of history.changesAt(revision)) state.apply(change, revision);
  return state.withPrefix("");
}
