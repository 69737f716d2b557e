/** A WatchStore over a `NaiveHistory`, with one stream. */
import assert from "node:assert/strict";

import type { Key } from "../../../../../src/base/bytes.ts";
import { WatchStore } from "../../../../../src/mvcc/watch/watch-store.ts";
import type { WatchRequest, WatchStream } from "../../../../../src/mvcc/watch/watcher.ts";
import { NaiveHistory, scheduler, RecordingSink, type Write } from "./naive-history.ts";

/** Interval of progress notifications. */
export const INTERVAL_MS = 10_000;

export class Setup {
  history: NaiveHistory = new NaiveHistory();
  readonly fatal: unknown[] = [];
  readonly store: WatchStore;
  readonly sink: RecordingSink = new RecordingSink();
  readonly stream: WatchStream;
  /** Changes only when a test sets it. */
  nowMs = 0;

  constructor(streamBytesMax = 100) {
    this.store = new WatchStore({
      history: this.history,
      scheduler: { ...scheduler, now: () => this.nowMs },
      random: { next: () => 0, between: (from) => from },
      progressIntervalMs: INTERVAL_MS,
      onFatal: (error) => this.fatal.push(error),
      streamBytesMax,
    });
    this.stream = this.store.open(this.sink);
  }

  /** Applies a log entry. */
  write(...writes: readonly Write[]): void {
    const changes = this.history.write(...writes);
    this.store.onChanges(this.history.revision, changes);
  }

  /** Applies a log entry and ends the cycle of the Raft loop. */
  cycle(...writes: readonly Write[]): void {
    this.write(...writes);
    this.store.flush();
  }

  watch(key: string, options: Partial<Omit<WatchRequest, "key">> = {}): void {
    const outcome = this.store.create(this.stream, request(key, options));
    assert.equal(outcome.kind, "created");
  }
}

/** A request to watch one key, or a range if `rangeEnd` is set. */
export function request(
  key: string,
  options: Partial<Omit<WatchRequest, "key">> = {},
): WatchRequest {
  return {
    key: key as Key,
    rangeEnd: "" as Key,
    startRevision: 0,
    watchId: 0,
    progressNotify: false,
    prevKv: false,
    noPut: false,
    noDelete: false,
    fragment: false,
    ...options,
  };
}

/** The option for a watch of the range [key, text). */
export function end(text: string): { rangeEnd: Key } {
  return { rangeEnd: text as Key };
}
