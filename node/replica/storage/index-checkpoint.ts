/**
 * Writes and reads checkpoints: copies of the key index that are kept beside the store. With a checkpoint, a restart reads only
 * the records that were written after it (src/mvcc/checkpoint.ts).
 */
import { type FileHandle, open } from "node:fs/promises";
import { join } from "node:path";

import { Bucket } from "../../../src/backend/buckets.ts";
import type { Logger } from "../../../src/base/ports.ts";
import { QuorateError } from "../../../src/base/errors.ts";
import { replaceFile } from "../../../src/process/replace-file.ts";
import type { StateMachine } from "../../../src/state-machine/state-machine.ts";
import type { CheckpointHeader } from "../../../src/mvcc/checkpoint.ts";
import type { CheckpointSource } from "../../../src/mvcc/load-checkpoint.ts";

const READ_BYTES = 1024 * 1024;
/** With fewer new records, a start is fast without a checkpoint. */
const RECORDS_MIN = 25_000;
/**
 * A checkpoint is due once this share of all records is newer than the last checkpoint. Writing a checkpoint costs a microsecond
 * per record.
 */
const NEW_RECORDS_SHARE = 1 / 8;
/** This smaller share is enough once nothing has been written for `QUIET_MS`. */
const QUIET_RECORDS_SHARE = 1 / 32;
const QUIET_MS = 10_000;
/**
 * The pause before the next checkpoint, after one that failed or that replaced a checkpoint which a compaction had made useless.
 */
const PAUSE_MS = 60_000;

export function checkpointPath(storePath: string): string {
  return join(storePath, "INDEX");
}

/** Opens the store's checkpoint, or returns null if there is none that can be opened. The caller closes the file. */
export async function openCheckpoint(storePath: string): Promise<CheckpointFile | null> {
  const file = await open(checkpointPath(storePath), "r").catch(() => null);
  return file === null ? null : new CheckpointFile(file);
}

/** Reads a checkpoint from a file. A read error counts as the end of the file, and the index is then rebuilt from the records. */
export class CheckpointFile implements CheckpointSource {
  readonly #file: FileHandle;
  #bytes = Buffer.alloc(READ_BYTES);
  #unreadFrom = 0;
  #unreadEnd = 0;

  constructor(file: FileHandle) {
    this.#file = file;
  }

  async read(size: number): Promise<Buffer | null> {
    if (this.#unreadEnd - this.#unreadFrom < size && !(await this.#refill(size))) return null;
    const from = this.#unreadFrom;
    this.#unreadFrom += size;
    return this.#bytes.subarray(from, this.#unreadFrom);
  }

  async close(): Promise<void> {
    await this.#file.close();
  }

  /**
   * Moves the unread bytes to the front of the buffer, and reads until there are `size` of them. Returns false if the file ends.
   */
  async #refill(size: number): Promise<boolean> {
    const unread = this.#bytes.subarray(this.#unreadFrom, this.#unreadEnd);
    const bytes = size > this.#bytes.length ? Buffer.alloc(size) : this.#bytes;
    bytes.set(unread);
    this.#bytes = bytes;
    this.#unreadFrom = 0;
    this.#unreadEnd = unread.length;
    while (this.#unreadEnd < size) {
      const read = this.#file.read(bytes, this.#unreadEnd, bytes.length - this.#unreadEnd);
      const { bytesRead } = await read.catch(() => ({ bytesRead: 0 }));
      if (bytesRead === 0) return false;
      this.#unreadEnd += bytesRead;
    }
    return true;
  }
}

export interface IndexCheckpointOptions {
  /** Called at each use, since a received snapshot replaces the state machine. */
  readonly machine: () => StateMachine;
  /** Directory of the store in use. */
  readonly storePath: () => string;
  /** Makes the store's data durable. */
  readonly flush: () => Promise<void>;
  readonly logger: Logger;
}

/** Decides when to write a checkpoint. A new checkpoint replaces the old one only once the store on disk is at least as new. */
export class IndexCheckpoints {
  readonly #machine: () => StateMachine;
  readonly #storePath: () => string;
  readonly #flush: () => Promise<void>;
  readonly #logger: Logger;
  /** The state machine to which the fields below refer. */
  #trackedMachine: StateMachine | null = null;
  /** The revision of the last checkpoint (`main` in its header), or 0 if there is none. */
  #lastRevision = 0;
  /**
   * `buffer.recordsPut` counts the records written since the store was opened. This is its value at the last checkpoint, so the
   * difference is the number of new records. If the store was opened with 100 records that no checkpoint covers, this starts 100
   * below `recordsPut`, and so may be negative.
   */
  #recordsPutAtCheckpoint = 0;
  #waitUntilMs = 0;
  /** `recordsPut` has had this value since `#quietSinceMs`. */
  #lastSeenRecordsPut = 0;
  #quietSinceMs = 0;
  #writing: Promise<void> | null = null;
  #stopped = false;

  constructor(options: IndexCheckpointOptions) {
    this.#machine = options.machine;
    this.#storePath = options.storePath;
    this.#flush = options.flush;
    this.#logger = options.logger;
  }

  /** Called about ten times a second. Begins to write a checkpoint if one is due. */
  tick(nowMs: number): void {
    if (this.#stopped || this.#writing !== null) return;
    const machine = this.#machine();
    if (machine !== this.#trackedMachine) this.#startTracking(machine);
    if (!this.#isDue(machine, nowMs)) return;
    this.#writing = this.#write(machine, nowMs).finally(() => {
      this.#writing = null;
    });
  }

  /** Cancels the checkpoint in progress, and waits until it has ended. */
  async stop(): Promise<void> {
    this.#stopped = true;
    await this.#writing;
  }

  /** Resets the counts for a new state machine: at the start, and after a received snapshot. */
  #startTracking(machine: StateMachine): void {
    const { loadedCheckpoint: loaded } = machine.store;
    this.#trackedMachine = machine;
    this.#lastRevision = loaded?.main ?? 0;
    // Existing records count as new unless the loaded checkpoint covers them. Each revision after it has at least one record.
    const newRecords =
      loaded === null
        ? machine.buffer.totals(Bucket.keys).count
        : machine.store.revision - loaded.main;
    this.#recordsPutAtCheckpoint = machine.buffer.recordsPut - newRecords;
    this.#waitUntilMs = 0;
  }

  #isDue(machine: StateMachine, nowMs: number): boolean {
    const { store, buffer } = machine;
    if (nowMs < this.#waitUntilMs || store.isCompacting) return false;
    const { count } = buffer.totals(Bucket.keys);
    if (count < RECORDS_MIN) return false;
    const newRecords = buffer.recordsPut - this.#recordsPutAtCheckpoint;
    if (newRecords >= Math.max(RECORDS_MIN, count * NEW_RECORDS_SHARE)) return true;
    if (buffer.recordsPut !== this.#lastSeenRecordsPut) {
      this.#lastSeenRecordsPut = buffer.recordsPut;
      this.#quietSinceMs = nowMs;
    }
    const isQuiet = nowMs - this.#quietSinceMs >= QUIET_MS;
    if (isQuiet && newRecords >= Math.max(RECORDS_MIN, count * QUIET_RECORDS_SHARE)) return true;
    // A compaction beyond the checkpoint's revision makes the checkpoint useless.
    return store.compactRevision > this.#lastRevision;
  }

  /**
   * Writes a checkpoint. A failure is only logged, and the write is repeated later, since the member works without a checkpoint.
   */
  async #write(machine: StateMachine, nowMs: number): Promise<void> {
    const recordsPut = machine.buffer.recordsPut;
    const path = checkpointPath(this.#storePath());
    // The pause is set in advance, so that it also follows a failure.
    this.#waitUntilMs = nowMs + PAUSE_MS;
    try {
      const header = await replaceFile(path, (file) => this.#writeDraft(machine, file), {
        draft: `${path}.tmp`,
      });
      // Success lifts the pause. But if a compaction had made the previous checkpoint useless, the pause stays, so that frequent
      // compactions do not each cause a checkpoint.
      const wasPreviousUseless = header.compactRevision > this.#lastRevision;
      if (!wasPreviousUseless) this.#waitUntilMs = 0;
      this.#lastRevision = header.main;
      this.#recordsPutAtCheckpoint = recordsPut;
    } catch (error) {
      const { code, message: reason } = QuorateError.from(error);
      if (!this.#stopped && code !== "cancelled")
        this.#logger.warn({ reason }, "could not write index checkpoint");
    }
  }

  /** Writes the checkpoint to a temporary file, and waits until it may replace the old one. Throws if it must be discarded. */
  async #writeDraft(machine: StateMachine, file: FileHandle): Promise<CheckpointHeader> {
    const header = await machine.writeCheckpoint(async (block) => {
      if (this.#stopped) throw new QuorateError("cancelled", "the member stops");
      await file.writeFile(block);
    });
    if (header !== null) {
      const isCurrent = await this.#flushUpTo(machine, header);
      if (isCurrent) return header;
    }
    throw new QuorateError("cancelled", "the checkpoint is outdated");
  }

  /**
   * Flushes the store until its data on disk is at least as new as the checkpoint, which an older store could not use. Returns
   * false if the member stops or its state machine is replaced meanwhile.
   */
  async #flushUpTo(machine: StateMachine, header: CheckpointHeader): Promise<boolean> {
    const { buffer } = machine;
    const isCurrent = (): boolean => !this.#stopped && this.#machine() === machine;
    while (isCurrent() && buffer.durableIndex < header.appliedIndex) {
      // A flush syncs only what the buffer has already written to the store, so wait for those writes first.
      if (buffer.committedIndex < header.appliedIndex) await buffer.drain();
      await this.#flush();
    }
    return isCurrent();
  }
}
