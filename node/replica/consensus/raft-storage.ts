/**
 * Gives Raft access to the entries in the WAL, and to the membership and snapshots of the state machine. Raft's calls are
 * synchronous and must not wait for the disk. So entries that are not in memory are read in the background, and Raft asks for
 * them again.
 */
import type { RaftStorage } from "../../../src/raft/storage.ts";
import type {
  Entry,
  HardState,
  Index,
  Membership,
  SnapshotPosition,
  Term,
} from "../../../src/raft/types.ts";
import type { StateMachine } from "../../../src/state-machine/state-machine.ts";
import type { Wal } from "../../../src/wal/wal.ts";

/**
 * The limit for the disk reads in progress, and also for the results that Raft has not taken yet. Raft needs one read for each
 * follower, and one for applying entries.
 */
const LOADS_MAX = 8;

export class MemberRaftStorage implements RaftStorage {
  readonly #wal: Wal;
  readonly #machine: () => StateMachine;
  readonly #hardState: HardState;
  readonly #schedule: () => void;
  /** The first indexes of the reads in progress. */
  readonly #loading = new Set<Index>();
  /**
   * The results of finished reads by first index, oldest first. They are kept here, because the page cache may drop the entries
   * before Raft asks again.
   */
  readonly #loaded = new Map<Index, PromiseSettledResult<readonly Entry[]>>();
  /** The index of the last membership change that was applied. The member sets it, and `snapshot` reads it. */
  membershipIndex = 0;

  /** `schedule` asks for a cycle of the Raft loop. */
  constructor(wal: Wal, machine: () => StateMachine, hardState: HardState, schedule: () => void) {
    this.#wal = wal;
    this.#machine = machine;
    this.#hardState = hardState;
    this.#schedule = schedule;
  }

  initial(): { readonly hardState: HardState; readonly membership: Membership } {
    return { hardState: this.#hardState, membership: this.#machine().membership() as Membership };
  }

  firstIndex(): Index {
    return this.#wal.firstIndex();
  }

  lastIndex(): Index {
    return this.#wal.lastIndex();
  }

  term(index: Index): Term | null {
    return this.#wal.term(index);
  }

  /**
   * Returns entries from `from` up to, but not including, `end`, or null if the log no longer has the entry `from`. An empty list
   * means that the entries must be read from the disk first. This method begins that read, and calls `onLoaded` when it has
   * finished. If `LOADS_MAX` reads are already in progress, it begins none.
   */
  entries(
    from: Index,
    end: Index,
    bytesMax: number,
    onLoaded: () => void,
  ): readonly Entry[] | null {
    if (this.#loading.has(from)) return [];
    const entries =
      this.#takeLoaded(from, end, bytesMax) ?? this.#wal.entriesNow(from, end, bytesMax);
    const needsDiskRead = entries?.length === 0;
    if (needsDiskRead && this.#loading.size < LOADS_MAX)
      void this.#load(from, end, bytesMax, onLoaded);
    return entries;
  }

  async #load(from: Index, end: Index, bytesMax: number, onLoaded: () => void): Promise<void> {
    this.#loading.add(from);
    const [result] = await Promise.allSettled([this.#wal.load(from, end, bytesMax)]);
    this.#loading.delete(from);
    this.#loaded.set(from, result);
    // Drops the oldest results until the limit holds again.
    for (const oldest of this.#loaded.keys())
      if (this.#loaded.size > LOADS_MAX) this.#loaded.delete(oldest);
    onLoaded();
    this.#schedule();
  }

  /**
   * Returns the entries that a finished read has loaded from `from` on, or null if there are none or they are out of date. Throws
   * the error of a read that has failed.
   */
  #takeLoaded(from: Index, end: Index, bytesMax: number): readonly Entry[] | null {
    const result = this.#loaded.get(from);
    if (result === undefined) return null;
    this.#loaded.delete(from);
    if (result.status === "rejected") throw result.reason;
    // The read may have had other limits, so apply the present ones. The first entry is returned whatever its size.
    let bytes = 0;
    const entries = result.value.filter(({ index, data }) => {
      bytes += data.length;
      return index === from || (index < end && bytes <= bytesMax);
    });
    const last = entries.at(-1);
    // Another leader may have replaced the entries since they were read.
    const isStillInLog = last !== undefined && this.#wal.term(last.index) === last.term;
    return isStillInLog ? entries : null;
  }

  /**
   * Describes the store as a snapshot. Applied entries reach the store later, through a write buffer. Returns null while the last
   * membership change is still in that buffer, because the current membership would then be newer than the snapshot's index. Also
   * returns null if the log does not have the term of that index.
   */
  snapshot(): SnapshotPosition | null {
    const machine = this.#machine();
    // This is not Raft's commit index, but the last entry that the buffer has written to the store.
    const index = machine.buffer.committedIndex as Index;
    if (index < this.membershipIndex) {
      // Write the buffer to the store now, because a new member waits for the snapshot. The buffer reports a failure as fatal.
      machine.buffer.drain().catch(() => {});
      return null;
    }
    const term = this.#wal.term(index);
    if (term === null) return null;
    return { index, term, membership: machine.membership() as Membership };
  }
}

/** Limits for one follower: bytes per message, and messages and bytes that are not yet acknowledged. */
export const REPLICATION_LIMITS: Readonly<
  Record<"appendBytesMax" | "inflightMessagesMax" | "inflightBytesMax", number>
> = {
  appendBytesMax: 1024 * 1024,
  inflightMessagesMax: 512,
  inflightBytesMax: 16 * 1024 * 1024,
};
