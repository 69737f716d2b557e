/**
 * Records marks, each of which says by which time the cluster had committed a log index. Marks let a point in time be translated
 * into a position in the log. The member asks for a read index every second, even if nothing seems to be written. Its own applied
 * index is no evidence, because the member can be far behind without knowing it.
 */
import { MARK_DELAY_MS_MAX } from "../../src/api/log-marks.ts";
import { NO_MEMBER } from "../../src/raft/types.ts";
import type { LogReaders } from "../consensus/log-readers.ts";
import type { Replica } from "../consensus/replica.ts";
import type { LogTimes } from "../recorder/log-times.ts";

/** A moment by both clocks. The monotonic clock may stand still while the machine is suspended, and the wall clock may be set. */
interface Moment {
  readonly atMs: number;
  readonly unixMs: number;
}

export interface TimeKeeperContext extends Replica {
  readonly logReaders: LogReaders;
  readonly logTimes: LogTimes;
}

export class TimeKeeper {
  readonly #context: TimeKeeperContext;
  /** When the last confirmed read index was requested; null before the first. Entries beyond that index were committed later. */
  #confirmed: Moment | null = null;
  #isAsking = false;

  constructor(context: TimeKeeperContext) {
    this.#context = context;
  }

  /** Asks for a read index, and records a mark once that index is applied. Called once a second. */
  tick(): void {
    if (this.#isAsking || this.#context.leader() === NO_MEMBER) return;
    const asked = this.#now();
    this.#isAsking = true;
    this.#context.loop.linearize({
      onReadable: () => {
        this.#isAsking = false;
        this.#note();
        this.#confirmed = asked;
      },
      onReadFailure: () => {
        this.#isAsking = false;
      },
    });
  }

  /**
   * Records a mark for the applied index. The mark has the time of the answer, so that no entry is newer than its mark. It is
   * flagged as late if its entries may have been committed more than MARK_DELAY_MS_MAX earlier.
   */
  #note(): void {
    const { loop, machine, logReaders, logTimes } = this.#context;
    const { atMs, unixMs } = this.#now();
    const since = this.#confirmed;
    const isLate =
      since === null ||
      Math.max(atMs - since.atMs, Math.abs(unixMs - since.unixMs)) > MARK_DELAY_MS_MAX;
    const mark = { index: loop.applied, revision: machine.store.revision, unixMs, isLate };
    if (logTimes.note(mark, logReaders.named.length)) logReaders.onMark();
    void logTimes.maybeThin(machine.store);
  }

  #now(): Moment {
    return { atMs: performance.now(), unixMs: Date.now() };
  }
}
