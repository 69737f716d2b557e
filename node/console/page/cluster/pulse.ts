/**
 * Collects the cluster's pulse for the web console: the findings of `quorate ctl doctor`, and recent samples of the overview
 * (each member's status) and of the vitals (each member's counters). This runs on every page, so that each page can show
 * problems, and the charts have no gaps.
 */
import { useMemo, useRef } from "preact/hooks";
import type { Known } from "../base/known.ts";
import { type Answer, useAnswer } from "../base/server.ts";

const EVERY_MS = 2_000;
const FINDINGS_EVERY_MS = 15_000;
/** Samples are kept for this long. */
const WINDOW_MS = 600_000;

export type Overview = Answer<"overview">;
export type Member = Overview["members"][number];
export type Vitals = Answer<"vitals">["vitals"][number];

export interface Sample<Data> {
  readonly unixMs: number;
  readonly data: Data;
}

export interface Pulse {
  readonly overview: Known<Overview>;
  readonly diagnosis: Known<Answer<"findings">>;
  /**
   * Changes when a member's role or alarms change, and when the members stop answering. Findings and events are then reloaded
   * at once, so that they show the cause.
   */
  readonly version: string | undefined;
  /** Oldest first. */
  readonly overviews: readonly Sample<Overview>[];
  readonly vitals: readonly Sample<Answer<"vitals">>[];
}

/** Polls the cluster's overview, its members' vitals, and the findings. The findings reach `backMs` into the past. */
export function usePulse(backMs: number): Pulse {
  // With `isCheap`, polling does not back off after a slow response. These two requests are slow only while a member is down.
  const overview = useAnswer("overview", {}, { everyMs: EVERY_MS, isCheap: true });
  const vitals = useAnswer("vitals", {}, { everyMs: EVERY_MS, isCheap: true });
  // A member's status lists its alarms in `errors`, along with other problems, such as the lack of a leader.
  const roles = overview.data?.members.map(
    ({ role, status }) => `${role} ${status?.errors.length}`,
  );
  const version = overview.error === null ? roles?.join() : "unanswered";
  return {
    overview,
    diagnosis: useAnswer("findings", {}, { everyMs: FINDINGS_EVERY_MS, backMs, version }),
    version,
    overviews: useSamples(overview.data),
    vitals: useSamples(vitals.data),
  };
}

function useSamples<Data>(data: Data | undefined): readonly Sample<Data>[] {
  const kept = useRef<readonly Sample<Data>[]>([]);
  return useMemo(() => {
    if (data === undefined) return kept.current;
    const unixMs = Date.now();
    // Samples from the future are dropped too, because the clock may have been set back, and a chart needs ascending times.
    const recent = kept.current.filter(
      (old) => old.unixMs < unixMs && old.unixMs > unixMs - WINDOW_MS,
    );
    return (kept.current = [...recent, { unixMs, data }]);
  }, [data]);
}
