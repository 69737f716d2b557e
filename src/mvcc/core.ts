/** The state that the parts of the MVCC store share, such as reads, writes, and compaction. */
import type { Backend } from "../backend/backend.ts";
import type { BackendBuffer } from "../backend/buffer.ts";
import { SUB_MAX } from "./key-index.ts";
import type { Key } from "../base/bytes.ts";
import { QuorateError } from "../base/errors.ts";
import type { LargeDelete } from "./large-delete.ts";
import type { Scheduler } from "./scheduler.ts";
import { PendingChanges } from "./pending.ts";
import { Pins, type Position } from "./pins.ts";
import { FIRST_REVISION, type Revision } from "./revision.ts";
import type { TreeIndex } from "./tree-index.ts";
import { StoredRecords } from "./stored-records.ts";

/** The compact revision before the first compaction. */
const NEVER_COMPACTED = -1;

/** Counters since the store was opened. */
export interface StoreCounts {
  /** Ranges requested by clients, including those in transactions. */
  ranges: number;
  puts: number;
  /** Delete requests, regardless of the number of keys. */
  deletes: number;
  /** Transactions of more than one operation. */
  txns: number;
  /** Total size of the keys and values that were put. */
  putBytes: number;
  /** The puts that have created a key, and the size of their keys and values. */
  createdKeys: number;
  createdBytes: number;
  /** Records that compactions removed. */
  compactedRecords: number;
}

export class Core {
  /** The records on disk: LevelDB and the value files. */
  readonly backend: Backend;
  /** Collects writes, and commits them to `backend` in batches. */
  readonly buffer: BackendBuffer;
  readonly scheduler: Scheduler;
  /** All keys in memory, each with the revisions of its versions. */
  readonly index: TreeIndex;
  /** The changes that are applied, but not committed to `backend` yet. */
  readonly pending: PendingChanges = new PendingChanges();
  /** The revisions that readers still need, which a compaction must not remove yet. */
  readonly pins: Pins = new Pins();
  /** Repeats those of `pins` that keep compacted changes readable for watchers. */
  readonly holds: Pins = new Pins();
  readonly storedRecords: StoredRecords;
  /** Listeners that are told by how much each write changes the size of a key. */
  readonly sizeTrackers: { onWrite(key: Key, addedBytes: number): void }[] = [];
  readonly counts: StoreCounts = {
    ranges: 0,
    puts: 0,
    deletes: 0,
    txns: 0,
    putBytes: 0,
    createdKeys: 0,
    createdBytes: 0,
    compactedRecords: 0,
  };
  /** The latest write that has deletes and is a large revision. */
  largeDelete: LargeDelete | null = null;
  /** Revision of the last completed write. */
  revision: Revision = FIRST_REVISION;
  /** Set when a compaction is applied, before its records are removed. Invariant: <= revision. */
  compactRevision: number = NEVER_COMPACTED;
  /**
   * The head: the position of the newest change in the index. During a write, `headMain` is above `revision`. A `headSub` of
   * `SUB_MAX` stands for the end of the main revision.
   */
  headMain: number = FIRST_REVISION;
  headSub: number = SUB_MAX;
  /** Whether a write is in progress. A long one takes several iterations of the event loop. */
  writing = false;
  closed = false;

  /** Called with the error of a failed read. If the store is damaged, the process must end. */
  readonly onDamage: (error: unknown) => void;

  constructor(
    backend: Backend,
    buffer: BackendBuffer,
    scheduler: Scheduler,
    index: TreeIndex,
    onFatal: (error: unknown) => void,
  ) {
    this.backend = backend;
    this.buffer = buffer;
    this.scheduler = scheduler;
    this.index = index;
    this.onDamage = (error) => {
      if (error instanceof QuorateError && error.code === "corruption" && !this.closed) {
        onFatal(error);
      }
    };
    this.storedRecords = new StoredRecords(backend, this.pending, this.onDamage);
    buffer.onCommitted((index) => this.pending.removeCommitted(index));
  }

  /** See `History.keptRevision`. */
  get keptRevision(): number {
    return Math.min(this.compactRevision, this.holds.oldestNeededRevision);
  }

  /** Whether `position` is at or after the head, so that a reader there sees the newest version of every key. */
  isHead(position: Position): boolean {
    return (
      position.main > this.headMain ||
      (position.main === this.headMain && position.sub >= this.headSub)
    );
  }
}
