/**
 * The store in memory, for tests and the simulator. It passes the same contract tests as the one on disk. A simulated crash loses
 * any number of the batches since the last flush, always the newest ones.
 */
import { assert } from "../../src/base/assert.ts";
import { copyBytes, toKey } from "../../src/base/bytes.ts";
import {
  type Backend,
  type BackendIterator,
  type Batch,
  type BackendRow,
  type BackendView,
  keyAt,
  type PackedFields,
  type PackedKeys,
  type RecordVisitor,
} from "../../src/backend/backend.ts";
import type { Bucket } from "../../src/backend/buckets.ts";
import { requiredPayload } from "../../src/backend/record.ts";
import { scanView } from "../../src/backend/scan.ts";

export interface MemoryBackendOptions {
  /** Awaited before a commit or flush takes effect. A simulation can delay the disk with it, or let it fail by rejecting. */
  readonly disk?: (work: "commit" | "flush") => Promise<void>;
  /** Like LevelDB, it writes nothing on its own until this much was committed since the last flush. Default 0. */
  readonly memtableBytes?: number;
}

export class MemoryBackend implements Backend {
  /** It has no value files. Tests put a `ValueBackend` above it for those. */
  readonly values = {
    isConverted: false,
    pauseConversion: () => {},
    sizeOf: () => -1,
  };
  readonly #disk: (work: "commit" | "flush") => Promise<void>;
  readonly #memtableBytes: number;
  #table: Table;
  /** The state that survives any crash. */
  #flushed: Table;
  /** Batches committed since the last flush, oldest first. */
  #unflushed: (readonly Change[])[] = [];
  /** How many of them may have reached the disk. */
  #keepable = 0;
  #flushes = 0;
  #committing = false;
  #open = true;

  constructor(options: MemoryBackendOptions = {}, table: Table = new Table()) {
    this.#disk = options.disk ?? (() => Promise.resolve());
    this.#memtableBytes = options.memtableBytes ?? 0;
    this.#table = table;
    this.#flushed = table.copy();
  }

  /** How many batches a crash could lose now. */
  get unflushedBatches(): number {
    return this.#unflushed.length;
  }

  /** How many of those it could keep. */
  get keepableBatches(): number {
    return this.#keepable;
  }

  /** Closes this store, and returns it as after a crash: with the flushed state and the first `batchesKept` batches after it. */
  crash(batchesKept: number, options: MemoryBackendOptions = {}): MemoryBackend {
    assert(batchesKept >= 0 && batchesKept <= this.#unflushed.length, "a crash keeps a prefix");
    this.#open = false;
    const table = this.#flushed.copy();
    for (const batch of this.#unflushed.slice(0, batchesKept)) table.apply(batch);
    return new MemoryBackend(options, table);
  }

  /** Another store with the flushed state. */
  copy(): MemoryBackend {
    return new MemoryBackend({}, this.#flushed.copy());
  }

  /** The records that survive any crash. The store may be closed. */
  flushedRows(): readonly BackendRow[] {
    return this.#flushed.rows();
  }

  /** Changes a stored value as a bad disk would. `mutate` gets a copy of it, and returns null to delete the record. */
  damage(key: Uint8Array, mutate: (value: Uint8Array) => Uint8Array | null): void {
    const value = this.#table.get(toKey(key));
    assert(value !== undefined, "only a record that is there can be damaged");
    const bad = mutate(copyBytes(value));
    const change: Change = { name: toKey(key), value: bad };
    this.#table.apply([change]);
    this.#flushed.apply([change]);
  }

  getSync(key: Uint8Array): Uint8Array | undefined {
    this.#assertOpen();
    return this.#table.get(toKey(key));
  }

  async getMany(keys: readonly Uint8Array[]): Promise<readonly (Uint8Array | undefined)[]> {
    this.#assertOpen();
    return await Promise.resolve(keys.map((key) => this.#table.get(toKey(key))));
  }

  async getImmutable(keys: PackedKeys): Promise<readonly Uint8Array[]> {
    const all = Array.from({ length: keys.count }, (_, at) => keyAt(keys, at));
    const values = await this.getMany(all);
    return all.map((key, at) => requiredPayload(key, values[at]));
  }

  /** Returns nothing, which the interface allows: this store has no tables. */
  async getFields(): Promise<readonly PackedFields[]> {
    return await Promise.resolve([]);
  }

  view(): BackendView {
    this.#assertOpen();
    return new MemoryView(this.#table.copy());
  }

  async commit(operations: Batch): Promise<void> {
    this.#assertOpen();
    assert(!this.#committing, "one batch is committed at a time");
    this.#committing = true;
    const mayFlush = this.mayFlushAfter(operations);
    await this.#disk("commit");
    this.#committing = false;
    if (!this.#open) return await never(); // After a crash there is no caller any more.
    const changes = operations.flatMap(toChanges);
    this.#table.apply(changes);
    this.#unflushed.push(changes);
    if (mayFlush || this.#flushes > 0) this.#keepable = this.#unflushed.length;
  }

  async flush(): Promise<void> {
    this.#assertOpen();
    const batches = new Set(this.#unflushed);
    this.#keepable = batches.size;
    this.#flushes++;
    await this.#disk("flush").finally(() => this.#flushes--);
    if (!this.#open) return await never();
    // Another flush may have ended meanwhile.
    const left = this.#unflushed.filter((batch) => batches.has(batch)).length;
    for (const batch of this.#unflushed.splice(0, left)) this.#flushed.apply(batch);
    this.#keepable -= left;
  }

  mayFlushAfter(operations: Batch): boolean {
    let bytes = operations.reduce((sum, operation) => sum + bytesOf(operation), 0);
    for (const batch of this.#unflushed) {
      if (bytes >= this.#memtableBytes) break;
      for (const { name, value } of batch) bytes += name.length + (value?.length ?? 0);
    }
    return bytes >= this.#memtableBytes;
  }

  async tidy(): Promise<void> {}

  /** LevelDB begins with a flush, too. */
  async compact(): Promise<void> {
    await this.flush();
  }

  async scan(
    bucket: Bucket,
    visit: RecordVisitor,
    from: Uint8Array = Uint8Array.of(bucket),
  ): Promise<void> {
    await scanView(this.view(), bucket, from, visit);
  }

  async *verify(): AsyncGenerator<number, void> {}

  async fileBytes(): Promise<number> {
    return await Promise.resolve(this.#table.bytes);
  }

  async close(): Promise<void> {
    this.#open = false;
    await Promise.resolve();
  }

  #assertOpen(): void {
    assert(this.#open, "a closed store is not used");
  }
}

class MemoryView implements BackendView {
  readonly #table: Table;

  constructor(table: Table) {
    this.#table = table;
  }

  iterate(
    from: Uint8Array,
    end: Uint8Array | null,
    options: { readonly reverse?: boolean } = {},
  ): BackendIterator {
    const keys = this.#table.between(toKey(from), end === null ? null : toKey(end));
    return new MemoryIterator(this.#table, options.reverse === true ? keys.toReversed() : keys);
  }

  async getMany(keys: readonly Uint8Array[]): Promise<readonly (Uint8Array | undefined)[]> {
    return await Promise.resolve(keys.map((key) => this.#table.get(toKey(key))));
  }

  async close(): Promise<void> {
    await Promise.resolve();
  }
}

class MemoryIterator implements BackendIterator {
  readonly #table: Table;
  readonly #keys: readonly string[];
  #at = 0;

  constructor(table: Table, keys: readonly string[]) {
    this.#table = table;
    this.#keys = keys;
  }

  async next(rowsMax: number, bytesMax = Infinity): Promise<readonly BackendRow[]> {
    const rows: BackendRow[] = [];
    let bytes = 0;
    while (rows.length < rowsMax && bytes < bytesMax && this.#at < this.#keys.length) {
      const name = this.#keys[this.#at++] ?? "";
      const value = this.#table.get(name);
      assert(value !== undefined, "a view does not change");
      rows.push([Buffer.from(name, "latin1"), value]);
      bytes += name.length + value.length;
    }
    return await Promise.resolve(rows);
  }

  async close(): Promise<void> {
    await Promise.resolve();
  }
}

/** `value` is null if the record is deleted. */
interface Change {
  readonly name: string;
  readonly value: Uint8Array | null;
}

/** Sorted records. Copies share their content until one of them changes. */
class Table {
  #keys: string[] = [];
  #values = new Map<string, Uint8Array>();
  #shared = false;
  bytes = 0;

  copy(): Table {
    const table = new Table();
    table.#keys = this.#keys;
    table.#values = this.#values;
    table.bytes = this.bytes;
    table.#shared = true;
    this.#shared = true;
    return table;
  }

  get(name: string): Uint8Array | undefined {
    return this.#values.get(name);
  }

  rows(): BackendRow[] {
    return Array.from(this.#values, ([name, value]) => [Buffer.from(name, "latin1"), value]);
  }

  between(from: string, end: string | null): string[] {
    const first = this.#place(from);
    return this.#keys.slice(first, end === null ? undefined : Math.max(first, this.#place(end)));
  }

  apply(changes: readonly Change[]): void {
    if (this.#shared) {
      this.#keys = this.#keys.slice();
      this.#values = new Map(this.#values);
      this.#shared = false;
    }
    for (const { name, value } of changes) {
      if (value === null) this.#delete(name);
      else this.#put(name, value);
    }
  }

  #put(name: string, value: Uint8Array): void {
    const old = this.#values.get(name);
    if (old === undefined) {
      this.#keys.splice(this.#place(name), 0, name);
      this.bytes += name.length;
    }
    this.bytes += value.length - (old?.length ?? 0);
    this.#values.set(name, value);
  }

  #delete(name: string): void {
    const old = this.#values.get(name);
    if (old === undefined) return;
    this.#values.delete(name);
    this.#keys.splice(this.#place(name), 1);
    this.bytes -= name.length + old.length;
  }

  /** The position of `name`, or the one at which it would be inserted. */
  #place(name: string): number {
    let low = 0;
    let high = this.#keys.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((this.#keys[middle] ?? "") < name) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}

/** The caller may use the memory of `operation` again. */
function toChanges(operation: Batch[number]): Change[] {
  if (operation.type === "packed") {
    const changes: Change[] = [];
    operation.moveTo((key, value) => changes.push(...toChanges({ type: "put", key, value })));
    return changes;
  }
  const value = operation.type === "put" ? Buffer.from(operation.value) : null;
  return [{ name: toKey(operation.key), value }];
}

function bytesOf(operation: Batch[number]): number {
  if (operation.type === "packed") return operation.bytes;
  return operation.key.length + (operation.type === "put" ? operation.value.length : 0);
}

async function never(): Promise<void> {
  await new Promise<void>(() => {});
}
