/** The members' figures of the last minutes. Every page collects them, so that the charts have no holes. */
import { useMemo, useRef } from "preact/hooks";
import type { Tone } from "../base/parts.tsx";
import { type Answer, type Polled, useAnswer } from "../base/server.ts";

const EVERY_MS = 2_000;
export const WINDOW_MS = 600_000;

export type Overview = Answer<"overview">;
export type Member = Overview["members"][number];
export type Vitals = Answer<"vitals">["vitals"][number];

export interface Sample<Data> {
  readonly unixMs: number;
  readonly data: Data;
}

export interface Pulse {
  readonly overview: Polled<Overview>;
  /** Oldest first. */
  readonly overviews: readonly Sample<Overview>[];
  readonly vitals: readonly Sample<Answer<"vitals">>[];
}

export interface Health {
  readonly tone: Tone;
  readonly title: string;
  readonly note: string;
}

export function usePulse(): Pulse {
  const overview = useAnswer("overview", {}, { everyMs: EVERY_MS, isCheap: true });
  const vitals = useAnswer("vitals", {}, { everyMs: EVERY_MS, isCheap: true });
  return { overview, overviews: useSamples(overview.data), vitals: useSamples(vitals.data) };
}

export function healthOf({ data, error }: Polled<Overview>): Health {
  if (error !== null) {
    return error.status === 0 || error.status === 401
      ? { tone: "warning", title: "Disconnected", note: "No contact with the console's server" }
      : { tone: "problem", title: "Unreachable", note: "No member answers" };
  }
  if (data === undefined) return { tone: "info", title: "Connecting", note: "" };
  const { members } = data;
  const up = members.filter(({ status }) => status !== null).length;
  const note = `${up} of ${members.length} ${members.length === 1 ? "member answers" : "members answer"}`;
  if (!members.some(({ role }) => role === "leader"))
    return { tone: "problem", title: up < members.length ? "No leader seen" : "No leader", note };
  if (members.some(({ status }) => status !== null && status.errors.length > 0))
    return { tone: "problem", title: "Needs attention", note };
  return up < members.length
    ? { tone: "warning", title: "Degraded", note }
    : { tone: "ok", title: "Available", note };
}

function useSamples<Data>(data: Data | undefined): readonly Sample<Data>[] {
  const kept = useRef<readonly Sample<Data>[]>([]);
  return useMemo(() => {
    if (data === undefined) return kept.current;
    const unixMs = Date.now();
    // The clock may have been set back, and a chart needs ascending times.
    const recent = kept.current.filter(
      (old) => old.unixMs < unixMs && old.unixMs > unixMs - WINDOW_MS,
    );
    return (kept.current = [...recent, { unixMs, data }]);
  }, [data]);
}
