/**
 * The store of a member: LevelDB (`records`) for small records, and value files for large ones. For each record in a value file,
 * LevelDB holds a short summary. The `Tidier` frees space in value files, and runs the `Conversion` of an old store.
 * `backend.ts` describes the methods, and DESIGN.md explains the design.
 */
import { readdir } from "node:fs/promises";

import { QuorateError } from "../base/errors.ts";
import { TaskQueue } from "../base/task-queue.ts";
import {
  type Backend,
  type Batch,
  type BackendView,
  keyAt,
  type PackedFields,
  type PackedKeys,
  type Records,
  type RecordVisitor,
  type ValueRead,
  type Values,
} from "./backend.ts";
import type { Bucket } from "./buckets.ts";
import { isReadError, withStorageErrors } from "./level/errors.ts";
import { Conversion, SEPARATED } from "./migrations/conversion.ts";
import { CRC_BYTES, requiredPayload } from "./record.ts";
import { positionOf } from "./values/file-index.ts";
import { FILE_BYTES, placeOf, type ValueFiles } from "./values/files.ts";
import { ValueReader } from "./values/reader.ts";
import { newestRevision, recoverFiles } from "./values/recover.ts";
import type { StoreParts } from "./values/rewrite.ts";
import { isPutKey, summaryOf } from "./values/summary.ts";
import { type Effort, Tidier } from "./values/tidy.ts";
import { verifyValues } from "./values/verify.ts";
import { ValueView } from "./values/view.ts";
import { ValueWriter } from "./values/writer.ts";

export interface ValueOptions {
  readonly valueFileBytes?: number;
  /** Whether the store is new, and is discarded after a crash before its first flush. Until then, no write waits for a sync. */
  readonly isDraft?: boolean;
}

export class ValueBackend implements Backend, Values {
  readonly values: Values = this;
  readonly #parts: StoreParts;
  readonly #records: Records;
  readonly #files: ValueFiles;
  readonly #writer: ValueWriter;
  readonly #reader: ValueReader;
  readonly #conversion: Conversion;
  readonly #tidier: Tidier;
  readonly #tidying = new TaskQueue();
  /** Aborted by `close`. */
  readonly #closed = new AbortController();

  /**
   * Opens the value files in `directory`, and takes over `records`, which were just opened there. Closes `records` if it throws.
   */
  static async open(
    directory: string,
    records: Records,
    { valueFileBytes = FILE_BYTES, isDraft = false }: ValueOptions = {},
  ): Promise<ValueBackend> {
    try {
      return await withStorageErrors(`open the value files in ${directory}`, async () => {
        // In two cases, the conversion need not search LevelDB for large records: the marker file SEPARATED
        // says that there are none, or the store has no revisions.
        const hasSeparatedFile = (await readdir(directory)).includes(SEPARATED);
        const isEmpty = (await newestRevision(records)).main < 0;
        const files = await recoverFiles(directory, records, valueFileBytes);
        files.isDraft = isDraft;
        const writer = new ValueWriter(files, records);
        const parts = { files, records, writer, reader: new ValueReader(files) };
        return new ValueBackend(parts, new Conversion(parts, { hasSeparatedFile, isEmpty }));
      });
    } catch (error) {
      await records.close();
      throw error;
    }
  }

  private constructor(parts: StoreParts, conversion: Conversion) {
    const { files, records, reader, writer } = parts;
    this.#parts = parts;
    this.#records = records;
    this.#files = files;
    this.#writer = writer;
    this.#reader = reader;
    this.#conversion = conversion;
    this.#tidier = new Tidier(parts, conversion);
  }

  pauseConversion(isPaused: boolean): void {
    this.#conversion.isPaused = isPaused;
  }

  get isConverted(): boolean {
    return this.#conversion.isComplete;
  }

  sizeOf(main: number, sub: number): number {
    return this.#reader.sizeOf(main, sub);
  }

  readInto(main: number, sub: number, into: Uint8Array, at: number): void {
    this.#reader.readInto(main, sub, into, at);
  }

  readIfCached(main: number, sub: number, into: Uint8Array, at: number): boolean {
    return this.#reader.readIfCached(main, sub, into, at);
  }

  readWhileCached(reads: readonly ValueRead[]): number {
    return this.#reader.readWhileCached(reads);
  }

  readMany(reads: readonly ValueRead[]): Promise<void> {
    return this.#reader.readMany(reads);
  }

  getSync(key: Uint8Array): Uint8Array | undefined {
    const stored = this.#records.getSync(key);
    const summary = stored === undefined ? null : summaryOf(key, stored);
    if (summary === null) return stored;
    // The record is in a value file. Return it as LevelDB would store it: the payload, followed by its CRC.
    const { file, at } = placeOf(this.#files.all, key, summary);
    const { main, sub } = file.index.positionAt(at);
    const value = Buffer.allocUnsafe(summary.size + CRC_BYTES);
    this.readInto(main, sub, value, 0);
    value.writeUInt32LE(summary.crc, summary.size);
    return value;
  }

  async getMany(keys: readonly Uint8Array[]): Promise<readonly (Uint8Array | undefined)[]> {
    const values = await this.#records.getMany(keys);
    const hasNoSummaries = values.every(
      (value, at) => value === undefined || summaryOf(keys[at] as Uint8Array, value) === null,
    );
    if (hasNoSummaries) return values;
    // Some records are in value files, which may have changed since LevelDB returned the summaries. So read all puts again
    // through a view, which sees LevelDB and the files at the same moment.
    const view = this.view();
    try {
      const puts = await view.getMany(keys.filter(isPutKey));
      let next = 0;
      return keys.map((key, at) => (isPutKey(key) ? puts[next++] : values[at]));
    } finally {
      await view.close();
    }
  }

  async getImmutable(keys: PackedKeys): Promise<readonly Uint8Array[]> {
    // The records that are in value files are read from there, and the rest from LevelDB.
    const found = Array.from<Uint8Array | undefined>({ length: keys.count });
    const reads: ValueRead[] = [];
    for (let at = 0; at < keys.count && this.#files.all.length > 0; at++) {
      const position = positionOf(keyAt(keys, at));
      const size = this.sizeOf(position.main, position.sub);
      const isInValueFile = size >= 0;
      if (!isInValueFile) continue;
      const into = Buffer.allocUnsafe(size);
      found[at] = into;
      reads.push({ ...position, into, at: 0 });
    }
    if (reads.length === 0) return await this.#getFromLevel(keys);
    const placesInLevel = [...found.keys()].filter((at) => found[at] === undefined);
    const bytes = Buffer.concat(placesInLevel.map((at) => keyAt(keys, at)));
    const count = placesInLevel.length;
    const [fromLevel] = await Promise.all([
      count === 0 ? [] : this.#getFromLevel({ ...keys, bytes, count }),
      this.readMany(reads),
    ]);
    for (const [at, payload] of fromLevel.entries()) found[placesInLevel[at] as number] = payload;
    return found as Uint8Array[];
  }

  /**
   * Reads records that the caller has not found in a value file. The fast read may still find a summary in LevelDB's tables,
   * during and after a conversion, and reports it as corruption. So after such an error, the records are read again with
   * `getMany`, which understands summaries.
   */
  async #getFromLevel(keys: PackedKeys): Promise<readonly Uint8Array[]> {
    try {
      return await this.#records.getImmutable(keys);
    } catch (error) {
      if (!(error instanceof QuorateError && error.code === "corruption")) throw error;
      const all = Array.from({ length: keys.count }, (_, at) => keyAt(keys, at));
      const values = await this.getMany(all);
      return all.map((key, at) => requiredPayload(key, values[at]));
    }
  }

  getFields(keys: PackedKeys, tag: number): Promise<readonly PackedFields[]> {
    return this.#records.getFields(keys, tag);
  }

  view(): BackendView {
    return new ValueView(this.#records.view(), this.#files.all, this.#reader);
  }

  onDiskFull(wait: () => Promise<boolean>): void {
    this.#files.waitForRoom = wait;
  }

  commit(operations: Batch): Promise<void> {
    return this.#writer.commit(operations);
  }

  async flush(): Promise<void> {
    await this.#writer.flushing(async () => this.#records.flush());
  }

  async tidy(pause?: () => Promise<void>): Promise<void> {
    await this.#tidy("routine", pause);
  }

  async compact(
    from: Uint8Array,
    end: Uint8Array | null,
    pause?: () => Promise<void>,
  ): Promise<void> {
    const tidied = this.#tidy("thorough", pause);
    // An unreadable value file is reported last, so that LevelDB still returns its space.
    await tidied.catch((error: unknown) => {
      if (!isReadError(error)) throw error;
    });
    await this.#writer.flushing(async () => this.#records.compact(from, end, pause));
    await tidied;
  }

  async #tidy(effort: Effort, pause: () => Promise<void> = async () => {}): Promise<void> {
    const { signal } = this.#closed;
    // A pause ends when the store is closed. `close` waits for the current step, but must not wait for the caller's `pause`.
    const pauseUnlessClosed = async (): Promise<void> => {
      signal.throwIfAborted();
      const { promise: closed, resolve } = Promise.withResolvers<unknown>();
      signal.addEventListener("abort", resolve);
      await Promise.race([pause(), closed]).finally(() =>
        signal.removeEventListener("abort", resolve),
      );
      signal.throwIfAborted();
    };
    try {
      await this.#tidying.run(async () => {
        signal.throwIfAborted();
        await withStorageErrors("rewrite a value file", async () =>
          this.#tidier.run(effort, pauseUnlessClosed),
        );
      });
    } catch (error) {
      if (!signal.aborted) throw error;
    }
  }

  async scan(bucket: Bucket, visit: RecordVisitor, from?: Uint8Array): Promise<void> {
    const checking: RecordVisitor = (key, value) => {
      const summary = summaryOf(key, value);
      // `placeOf` throws if no value file has the summary's record.
      if (summary !== null) placeOf(this.#files.all, key, summary);
      visit(key, value);
    };
    await this.#records.scan(bucket, checking, from);
  }

  async *verify(
    pause: () => Promise<void>,
    onHarmless: (damage: QuorateError) => void = () => {},
  ): AsyncGenerator<number, void> {
    yield* this.#records.verify(pause);
    await withStorageErrors("list the store", async () => this.#files.checkNames());
    yield* verifyValues(this.#parts, onHarmless);
  }

  /**
   * Returns the size of all files. Records that are being converted exist twice but count only once, so that a conversion does
   * not exhaust the quota.
   */
  async fileBytes(): Promise<number> {
    const inLevel = (await this.#records.fileBytes()) - this.#conversion.duplicateBytes;
    return Math.max(0, inLevel) + this.#files.bytes;
  }

  async close(): Promise<void> {
    if (this.#closed.signal.aborted) return;
    this.#closed.abort();
    this.#files.isClosing = true;
    // The empty task waits for the tidier's current step.
    await this.#tidying.run(async () => {});
    // Close the files between two commits, never during one.
    await this.#writer.betweenCommits(async () => {
      try {
        await this.#records.close();
      } finally {
        await this.#files.close();
      }
    });
  }
}
