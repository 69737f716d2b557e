/** A history that is a plain list, and a sink that records its responses. */
import type { Waiter } from "../../../../../src/base/memory-account.ts";
import type { Producer } from "../../../../../src/base/producer.ts";
import { withWriter } from "../../../../support/fake-outlet.ts";
import assert from "node:assert/strict";

import type { ValueRead } from "../../../../../src/backend/backend.ts";
import type { Key } from "../../../../../src/base/bytes.ts";
import type {
  Change,
  ChangeSlice,
  EventRecord,
  History,
  Hold,
} from "../../../../../src/mvcc/change.ts";
import type { Scheduler } from "../../../../../src/mvcc/scheduler.ts";
import type { Revision } from "../../../../../src/mvcc/revision.ts";
import type { WatchResponseContent, WatchSink } from "../../../../../src/mvcc/watch/watcher.ts";

/** A put ("key", "value") or a delete ("key", null). */
export type Write = readonly [key: string, value: string | null];

export class NaiveHistory implements History {
  revision: Revision = 1 as Revision;
  compactRevision: number = -1;
  readonly changes: Change[] = [];
  /** Whether previous values need `loadPrevious`, like those on disk. */
  cold = false;
  /** Reads wait for this promise. */
  gate: Promise<void> = Promise.resolve();
  revisionsMax: number = Infinity;
  /** Whether stored puts are returned unread, like those in value files, and whether they can be read at once. */
  valueFiles: "none" | "fast" | "slow" = "none";
  /** The revisions of the unread records that were read, and the number of slices. */
  readonly recordsRead: number[] = [];
  slicesRead = 0;
  readonly #heldRevisions = new Map<Hold, number>();

  get keptRevision(): number {
    return Math.min(this.compactRevision, ...this.#heldRevisions.values());
  }

  hold(from: number): Hold {
    const hold = { from, release: (): void => assert.ok(this.#heldRevisions.delete(hold)) };
    this.#heldRevisions.set(hold, Math.max(from - 1, this.keptRevision));
    return hold;
  }

  write(...writes: readonly Write[]): readonly Change[] {
    const main = ++(this.revision as number) as Revision;
    const made = writes.map(([key, value], sub): Change => {
      const text = value === null ? `-${key}` : `${key}=${value}`;
      const record = Buffer.from(`${text}@${main}`);
      return { key: key as Key, record, tombstone: value === null, main, sub };
    });
    this.revision = main;
    this.changes.push(...made);
    return made;
  }

  async readChanges(from: Revision, end: Revision, revisionsMax: number): Promise<ChangeSlice> {
    const all = this.changes.filter((change) => change.main >= from && change.main < end);
    const mains = [...new Set(all.map((change) => change.main))];
    const next = mains[Math.min(revisionsMax, this.revisionsMax)] ?? end;
    await this.gate;
    this.slicesRead++;
    const changes = all.filter((change) => change.main < next);
    return {
      changes: changes.map((change) => ({ ...change, record: this.#stored(change) })),
      next,
    };
  }

  previousRecord(change: Change<EventRecord>): EventRecord | undefined | null {
    const put = this.#putBefore(change);
    return put && (this.cold ? null : this.#stored(put));
  }

  async loadPrevious(changes: readonly Change<EventRecord>[]): Promise<readonly Uint8Array[]> {
    return await Promise.resolve(
      changes.map((change) => (this.#putBefore(change) as Change).record),
    );
  }

  #putBefore(change: Change<EventRecord>): Change | undefined {
    const before = this.changes.findLast(
      ({ key, main }) => key === change.key && main < change.main,
    );
    return before?.tombstone === false ? before : undefined;
  }

  async readRecords(reads: readonly ValueRead[]): Promise<void> {
    await this.gate;
    for (const read of reads) this.#read(read);
  }

  readRecordNow(read: ValueRead): boolean {
    if (this.valueFiles !== "fast") return false;
    this.#read(read);
    return true;
  }

  #stored({ main, sub, record, tombstone }: Change): EventRecord {
    return this.valueFiles === "none" || tombstone ? record : { main, sub, length: record.length };
  }

  #read({ main, sub, into, at }: ValueRead): void {
    const found = this.changes.find((change) => change.main === main && change.sub === sub);
    assert.ok(found !== undefined);
    this.recordsRead.push(main);
    into.set(found.record, at);
  }
}

/** An encoded event as text: "k=v@2" or "-k@3", followed by "<" and the previous record if there is one. */
export function describeEvent(event: Uint8Array): string {
  const bytes = Buffer.from(event);
  let at = 0;
  const field = (tag: number): string => {
    if (bytes[at] !== tag) return "";
    let length = 0;
    for (let shift = 0, more = true; more; shift += 7) {
      const byte = bytes[++at] ?? 0;
      length |= (byte & 0x7f) << shift;
      more = byte >= 0x80;
    }
    at += 1 + length;
    return bytes.toString("latin1", at - length, at);
  };
  if (bytes[at] === 0x08) at += 2;
  const kv = field(0x12);
  const previous = field(0x1a);
  return previous === "" ? kv : `${kv}<${previous}`;
}

export class RecordingSink implements WatchSink {
  readonly log: string[] = [];
  readonly responses: WatchResponseContent[] = [];
  unreadBytes = 0;
  connectionQueuedBytes = 0;
  hasBackpressure = false;
  copiesPacked = false;
  roomBytes: number = Infinity;
  /** Size that each response adds to `unreadBytes`; 0 for a client that reads immediately. */
  bytesEach = 0;
  #waiting: (() => void)[] = [];
  readonly #outlet = ((sink: RecordingSink) =>
    withWriter({
      get unreadBytes(): number {
        return sink.unreadBytes;
      },
      get backlog(): object {
        return { bytes: sink.connectionQueuedBytes, hasBackpressure: sink.hasBackpressure };
      },
      unsent: {
        roomFor: () => sink.roomBytes,
        account: { wait: (waiter: Waiter) => sink.#waiting.push(() => waiter.resume()) },
      },
    }))(this);

  pull(producer: Producer): void {
    this.#outlet.pull(producer);
  }

  deliver(response: WatchResponseContent): void {
    const { kind, watchId, revision, compactRevision, events } = response;
    const text = events.map(describeEvent).join(" ");
    const detail = kind === "events" ? text : kind === "compacted" ? compactRevision : revision;
    this.log.push(`${watchId} ${kind} ${detail}`);
    this.responses.push({ ...response, events: events.map((event) => Buffer.from(event)) });
    this.unreadBytes += this.bytesEach;
  }

  /** Called when the client has read everything. */
  drain(): void {
    this.unreadBytes = 0;
    this.#outlet.writer.onQueueShrunk();
    for (const callback of this.#waiting.splice(0)) callback();
  }

  /** Returns the log since the last call. */
  take(): string[] {
    return this.log.splice(0);
  }

  /** All events delivered to a watcher, as text. */
  eventsOf(watchId: number): string[] {
    const own = this.responses.filter((response) => response.watchId === watchId);
    return own.flatMap((response) => response.events.map(describeEvent));
  }
}

export const scheduler: Scheduler = {
  now: () => 0,
  turn: async () => await new Promise((resolve) => setImmediate(resolve)),
  sleep: async () => await new Promise((resolve) => setImmediate(resolve)),
};

/** Waits until unsynced watchers have read everything that they can. */
export async function settled(iterations = 12): Promise<void> {
  for (let iteration = 0; iteration < iterations; iteration++) await scheduler.turn();
}

export function gate(): { readonly promise: Promise<void>; open: () => void } {
  const { promise, resolve } = Promise.withResolvers<void>();
  return { promise, open: () => resolve() };
}
