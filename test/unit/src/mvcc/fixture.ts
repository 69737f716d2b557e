/** A store over the in-memory backend, to which entries are applied one by one. */
import assert from "node:assert/strict";
import { setImmediate } from "node:timers/promises";

import type { Backend } from "../../../../src/backend/backend.ts";
import { BackendBuffer } from "../../../../src/backend/buffer.ts";
import { MemoryBackend } from "../../../support/memory-backend.ts";
import { giveBuffer } from "../../../../src/base/buffer-pool.ts";
import { type Key, toKey } from "../../../../src/base/bytes.ts";
import type { Change, EventRecord } from "../../../../src/mvcc/change.ts";
import type { CompactionObserver, CompactOutcome } from "../../../../src/mvcc/compaction.ts";
import type { Scheduler } from "../../../../src/mvcc/scheduler.ts";
import {
  plainQuery,
  type RangeOutcome,
  type RangeQuery,
  type RangeRows,
} from "../../../../src/mvcc/range.ts";
import { keyOf, RecordReader, valueOf } from "../../../../src/mvcc/record.ts";
import type { CheckpointSource } from "../../../../src/mvcc/load-checkpoint.ts";
import type { Position } from "../../../../src/mvcc/pins.ts";
import { RowFields, splitFields } from "../../../../src/mvcc/row-fields.ts";
import { Store } from "../../../../src/mvcc/store.ts";
import type { WriteTxn } from "../../../../src/mvcc/write-txn.ts";

/** Real turns of the event loop without a clock, so that a slice never ends because of its duration. */
export const testScheduler: Scheduler = {
  now: () => 0,
  turn: async () => await setImmediate(),
  sleep: async () => await setImmediate(),
};

export interface FixtureOptions {
  readonly backend?: MemoryBackend;
  /** Stands between `backend` and the store: see `openValueFiles`. */
  readonly above?: Backend;
  readonly cacheBytesMax?: number;
  readonly compactionRowsMax?: number;
  readonly compactionPauseMs?: number;
  readonly checkpoint?: CheckpointSource | null;
  readonly scheduler?: Scheduler;
  readonly compactionObserver?: CompactionObserver;
}

export class Fixture {
  readonly backend: MemoryBackend;
  readonly buffer: BackendBuffer;
  readonly store: Store;
  readonly fatal: unknown[];
  #index: number;

  static async open(options: FixtureOptions = {}): Promise<Fixture> {
    const backend = options.backend ?? new MemoryBackend();
    const buffer = BackendBuffer.open(options.above ?? backend);
    const fatal: unknown[] = [];
    const store = await Store.open({
      backend: options.above ?? backend,
      buffer,
      scheduler: options.scheduler ?? testScheduler,
      checkpoint: options.checkpoint ?? null,
      cacheBytesMax: options.cacheBytesMax ?? 1 << 20,
      compactionRowsMax: options.compactionRowsMax ?? 1000,
      compactionPauseMs: options.compactionPauseMs ?? 0,
      ...(options.compactionObserver && { compactionObserver: options.compactionObserver }),
      onFatal: (error) => fatal.push(error),
    });
    store.resumeCompaction();
    return new Fixture(backend, buffer, store, fatal);
  }

  private constructor(
    backend: MemoryBackend,
    buffer: BackendBuffer,
    store: Store,
    fatal: unknown[],
  ) {
    this.backend = backend;
    this.buffer = buffer;
    this.store = store;
    this.fatal = fatal;
    this.#index = buffer.appliedIndex;
  }

  /** Applies an entry that writes. */
  write(work: (txn: WriteTxn) => void): number {
    const txn = this.store.beginWrite();
    work(txn);
    const revision = txn.end();
    this.seal();
    return revision;
  }

  put(key: string, value = "", lease = 0n): number {
    return this.write((txn) => txn.put(k(key), bytes(value), lease));
  }

  delete(key: string, end: string | null = null): number {
    return this.write((txn) => deleteAll(txn, key, end));
  }

  compact(at: number): CompactOutcome {
    const outcome = this.store.compact(at);
    this.seal();
    return outcome;
  }

  async compacted(at: number): Promise<void> {
    const outcome = this.compact(at);
    if (outcome.kind !== "scheduled") throw new Error(`compaction at ${at}: ${outcome.kind}`);
    await outcome.done;
  }

  /** The previous record of a change, wherever it is. */
  async previousOf(change: Change<EventRecord>): Promise<EventRecord | undefined> {
    const found = this.store.previousRecord(change);
    return found === null ? (await this.store.loadPrevious([change]))[0] : found;
  }

  seal(): void {
    this.#index++;
    this.buffer.seal(this.#index, 1);
  }

  /** Commits and flushes everything, and opens a new store over it. `cover` returns its `above`. */
  async reopened(
    options: FixtureOptions = {},
    cover?: (backend: MemoryBackend) => Promise<Backend>,
  ): Promise<Fixture> {
    await this.buffer.drain();
    await this.store.close();
    await this.buffer.drain();
    await this.buffer.flush();
    const backend = this.backend.crash(0);
    return await Fixture.open({
      ...options,
      backend,
      ...(cover && { above: await cover(backend) }),
    });
  }
}

/** Runs all slices of a delete. */
export function deleteAll(txn: WriteTxn, key: string, end: string | null): void {
  for (let from: Key | null = k(key); from !== null;)
    from = txn.deleteRange(from, end === null ? null : k(end), Number.MAX_SAFE_INTEGER).next;
}

export function k(text: string): Key {
  return toKey(Buffer.from(text, "latin1"));
}

export function bytes(text: string): Uint8Array {
  return Buffer.from(text, "latin1");
}

/** A record of the history, which is whole in a store without value files. */
export function whole(record: EventRecord): Uint8Array {
  assert.ok(record instanceof Uint8Array);
  return record;
}

export function query(key: string, end: string | null, set: Partial<RangeQuery> = {}): RangeQuery {
  return { ...plainQuery(k(key), end === null ? null : k(end)), ...set };
}

/** The rows of a long range as in an encoded RangeResponse. */
export async function takeAll(rows: RowFields): Promise<Buffer> {
  const parts: Uint8Array[] = [];
  while (!rows.areAllTaken) {
    const part = await rows.take();
    parts.push(Buffer.from(part));
    giveBuffer(part);
  }
  rows.release();
  return Buffer.concat(parts);
}

/** Reads a range at a position, as the reply of a transaction does. Also checks that the shortcut for few rows agrees. */
export async function rangeAt(store: Store, range: RangeQuery, at: Position): Promise<RangeRows> {
  const few = store.selectFew(range, at);
  const fewRecords = few?.rows.map((row) => store.recordNow(row));
  const fields = new RowFields();
  const summary = await store.listAt(range, at, fields, at);
  const rows = splitFields(await takeAll(fields));
  if (few !== null) {
    assert.deepEqual(few.summary, summary);
    const shown = fewRecords?.map((record, row) => show(record ?? (rows[row] as Uint8Array)));
    assert.deepEqual(shown, rows.map(show));
  }
  return { ...summary, rows };
}

/** A record as the text "key=value create/mod/version". */
export function show(record: Uint8Array): string {
  const reader = new RecordReader();
  reader.read(record);
  const value = Buffer.from(valueOf(record)).toString("latin1");
  return `${keyOf(record)}=${value} ${reader.create}/${reader.mod}/${reader.version}`;
}

export function showOutcome(outcome: RangeOutcome): unknown {
  if (outcome.kind !== "rows") return outcome;
  return { count: outcome.count, more: outcome.more, rows: outcome.rows.map(show) };
}
