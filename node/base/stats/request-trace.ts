/**
 * Splits the duration of a slow request into phases, to tell where the time went. The phases are computed afterward, from times
 * that are recorded anyway, such as the `Timeline` of when log entries were appended, durable, committed, and applied.
 */
import type { Timeline } from "./log-timeline.ts";

/**
 * The phases of a write:
 * - `queue`: until the write was submitted to Raft.
 * - `log`: this member's durable write of the entry.
 * - `replicate`: the way to the leader, and the wait until a quorum had the entry.
 * - `apply`: until this member had applied the entry.
 * - `respond`: collecting and encoding the response.
 *
 * A linearizable read has `queue`, then `readIndex` until a quorum confirmed the index, `apply` until this member had applied
 * that index, and `read`. Other requests have only `handle`.
 */
export type Phase =
  | "queue"
  | "log"
  | "replicate"
  | "readIndex"
  | "apply"
  | "read"
  | "respond"
  | "handle";

/** Milliseconds by phase. Their sum is the total time. */
export type Phases = Partial<Record<Phase, number>>;

/** When a batch of reads passed each stage, in monotonic milliseconds; 0 if it has not. */
export interface ReadTimes {
  /** The read index was requested. */
  askedAtMs: number;
  /** A quorum confirmed the read index. */
  confirmedAtMs: number;
  /** This member has applied everything up to the read index. */
  readableAtMs: number;
}

/** Attached to a call by its service, to explain the call if it is slow. */
export interface Trace {
  /** Describes the request by sizes and shape. Keys and values never appear. */
  describe(): object;
  phases(timeline: Timeline, startMs: number, endMs: number): Phases;
}

/**
 * Whether the trace is that of a proposed write. `index` is the index of the write's log entry, or 0 until the entry is applied.
 */
export function isWrite(trace: unknown): trace is { readonly index: number } {
  return typeof trace === "object" && trace !== null && "index" in trace;
}

export function isTrace(value: unknown): value is Trace {
  return typeof value === "object" && value !== null && "phases" in value && "describe" in value;
}

/** The phases of a write. `sentAtMs` is -1 if it was never submitted, `index` is 0 if it was never applied here. */
export function writePhases(
  entry: { readonly sentAtMs: number; readonly index: number },
  timeline: Timeline,
  startMs: number,
  endMs: number,
): Phases {
  const { sentAtMs, index } = entry;
  if (sentAtMs < 0) return { queue: endMs - startMs };
  const sent = clamp(sentAtMs, startMs, endMs);
  if (index === 0) return { queue: sent - startMs, replicate: endMs - sent };
  const appended = clamp(timeline.appended.passedAt(index), sent, endMs);
  const durable = clamp(timeline.durable.passedAt(index), appended, endMs);
  const committed = clamp(timeline.committed.passedAt(index), durable, endMs);
  const applied = clamp(timeline.applied.passedAt(index) ?? endMs, committed, endMs);
  return {
    queue: sent - startMs,
    log: durable - appended,
    // Replication has two parts: before this member appended the entry, and after it had made the entry durable.
    replicate: appended - sent + (committed - durable),
    apply: applied - committed,
    respond: endMs - applied,
  };
}

/** The phases of a linearizable read. `times` is null until the read index is applied, and all time then counts as `queue`. */
export function readPhases(times: ReadTimes | null, startMs: number, endMs: number): Phases {
  if (times === null || times.askedAtMs === 0) return { queue: endMs - startMs };
  const asked = clamp(times.askedAtMs, startMs, endMs);
  const confirmed = clamp(times.confirmedAtMs === 0 ? endMs : times.confirmedAtMs, asked, endMs);
  const readable = clamp(times.readableAtMs === 0 ? endMs : times.readableAtMs, confirmed, endMs);
  return {
    queue: asked - startMs,
    readIndex: confirmed - asked,
    apply: readable - confirmed,
    read: endMs - readable,
  };
}

/** Returns the phase that took the longest, or the first of several equal ones. */
export function longestPhase(phases: Phases): Phase {
  let longest: Phase = "handle";
  let longestMs = -1;
  for (const phase of Object.keys(phases) as Phase[]) {
    const ms = phases[phase] ?? 0;
    if (ms <= longestMs) continue;
    longest = phase;
    longestMs = ms;
  }
  return longest;
}

/** Limits a time to [from, end]. Returns `from` if the time is unknown. */
function clamp(at: number | null, from: number, end: number): number {
  return at === null ? from : Math.min(Math.max(at, from), end);
}
