/**
 * Decides when the member records a mark (`LogMark`).
 *
 * A member cannot just note its applied index every second. It may be far behind without knowing it, and would then give old
 * entries the present time. So it first does a linearizable read, which completes only when the member has applied everything
 * that was committed before the read began. It does that every second, even if nothing seems to be written.
 */
import { MARK_DELAY_MS_MAX } from "../../../src/api/log-marks.ts";
import { NO_MEMBER } from "../../../src/raft/types.ts";
import type { LogReaders } from "../consensus/log-readers.ts";
import type { Replica } from "../consensus/replica.ts";
import type { LogTimes } from "../storage/log-times.ts";

/** A moment by both clocks. The monotonic clock may stand still while the machine is suspended, and the wall clock may be set. */
interface Moment {
  readonly atMs: number;
  readonly unixMs: number;
}

export interface TimeKeeperContext {
  readonly replica: Replica;
  readonly logReaders: LogReaders;
  readonly logTimes: LogTimes;
}

export class TimeKeeper {
  readonly #context: TimeKeeperContext;
  /**
   * When the last successful read began; null before the first. Entries that the member has applied since that read completed
   * were committed after this moment.
   */
  #confirmed: Moment | null = null;
  #isReading = false;

  constructor(context: TimeKeeperContext) {
    this.#context = context;
  }

  /** Starts a linearizable read, and records a mark when it completes. Called once a second. */
  tick(): void {
    if (this.#isReading || this.#context.replica.leader() === NO_MEMBER) return;
    const asked = this.#now();
    this.#isReading = true;
    this.#context.replica.loop.linearize({
      outlastsStall: true,
      onReadable: () => {
        this.#isReading = false;
        this.#note();
        this.#confirmed = asked;
      },
      onReadFailure: () => {
        this.#isReading = false;
      },
    });
  }

  /**
   * Records a mark for the applied index, with the current time, so that no entry is newer than its mark. The entries since the
   * previous mark were committed between `#confirmed` and now. If either clock says that this period is longer than
   * MARK_DELAY_MS_MAX, they may be much older than the mark, which is then flagged as late.
   */
  #note(): void {
    const { logReaders, logTimes } = this.#context;
    const { loop, machine } = this.#context.replica;
    const { atMs, unixMs } = this.#now();
    const since = this.#confirmed;
    const isLate =
      since === null ||
      Math.max(atMs - since.atMs, Math.abs(unixMs - since.unixMs)) > MARK_DELAY_MS_MAX;
    const mark = { index: loop.applied, revision: machine.store.revision, unixMs, isLate };
    // A mark also records the number of named readers: the archives and standbys for which the log keeps entries.
    const wasAdded = logTimes.note(mark, logReaders.named.length);
    if (wasAdded) logReaders.onMark();
    void logTimes.maybeDropOldMarks(machine.store);
  }

  #now(): Moment {
    return { atMs: performance.now(), unixMs: Date.now() };
  }
}
