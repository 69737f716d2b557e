/**
 * Decides which thread writes a batch of the log in a member without peers. On a fast disk, passing a small batch to the log's
 * thread costs as much as writing it, and more if the processors are busy. So the event loop writes such a batch itself. If the
 * disk has been slow recently, the log's thread writes, so that reads do not wait for the disk. A lone writer gains about 15%.
 *
 * A credit, in milliseconds, keeps track of the disk's speed. A fast write earns a little, and a slow write costs its duration.
 * The event loop writes only while the credit is at least 1.6 ms. For example, a write of 3 ms lowers a full credit from 3.2 to
 * 0.2 ms. The log's thread then writes, until about 14 fast writes have earned 0.1 ms each.
 */

/**
 * The largest batch that the event loop writes: one disk block, which holds the writes of a few clients. A larger batch is worth
 * the use of a second processor.
 */
const LOOP_BYTES_MAX = 4_096;
/** A write that takes longer counts as slow. */
const SLOW_MS = 1;
/**
 * If the previous write took at most `SLOW_MS`, a write counts as slow only above this higher limit. On a busy machine, even a
 * fast disk has an occasional slow write, which has merely waited for a processor.
 */
const SLOW_AFTER_FAST_MS = 2;
/**
 * Credit for each fast write. A slow write costs its full duration. In the long run, slow writes thus delay the event
 * loop by at most this much per write.
 */
const EARNED_MS = 0.1;
/** The event loop writes if it has at least this credit. */
const CREDIT_MS_MIN = 1.6;
/** Limits how long slow writes may delay the event loop before the thread takes over. */
const CREDIT_MS_MAX = 3.2;
/** Limits how long a very slow write keeps the event loop from writing. */
const DEBT_MS_MAX = 1.6;
/**
 * After this many writes in a row without a read, blocking the event loop does little harm. It mostly delays other writes, which
 * have to wait for the disk anyway.
 */
const WRITES_WITHOUT_READ_MIN = 16;
/**
 * While there are no reads, a write may take this many times as long for the same effect on the credit. The resulting delays are
 * still far below a heartbeat interval.
 */
const NO_READS_FACTOR = 8;

export class WriteThreadChoice {
  readonly #readCount: () => number;
  readonly #credit = new Credit();
  /** A more lenient credit, which applies while no client reads. */
  readonly #creditWithoutReads = new Credit();
  #readCountAtLastWrite = 0;
  #writesSinceRead = 0;

  /**
   * `reads` returns how many reads have needed this member so far. The default returns NaN, which differs from every earlier
   * result, so the class then assumes that there always are reads.
   */
  constructor(reads: () => number = () => Number.NaN) {
    this.#readCount = reads;
  }

  /** Whether the event loop should write a batch of this size. */
  usesEventLoop(bytes: number): boolean {
    const hasNoReads =
      this.#writesSinceRead >= WRITES_WITHOUT_READ_MIN &&
      this.#readCount() === this.#readCountAtLastWrite;
    const credit = hasNoReads ? this.#creditWithoutReads : this.#credit;
    return bytes <= LOOP_BYTES_MAX && credit.isEnough;
  }

  /** Records the duration of a write, whichever thread made it. */
  record(ms: number): void {
    this.#credit.record(ms);
    this.#creditWithoutReads.record(ms / NO_READS_FACTOR);
    const reads = this.#readCount();
    this.#writesSinceRead = reads === this.#readCountAtLastWrite ? this.#writesSinceRead + 1 : 0;
    this.#readCountAtLastWrite = reads;
  }
}

class Credit {
  /** Between `-DEBT_MS_MAX` and `CREDIT_MS_MAX`. */
  #ms = CREDIT_MS_MAX;
  /** The next write counts as slow if it takes longer than this. */
  #slowAboveMs = SLOW_MS;

  get isEnough(): boolean {
    return this.#ms >= CREDIT_MS_MIN;
  }

  record(ms: number): void {
    const isSlow = ms > this.#slowAboveMs;
    if (isSlow) this.#ms = Math.max(this.#ms - ms, -DEBT_MS_MAX);
    else this.#ms = Math.min(this.#ms + EARNED_MS, CREDIT_MS_MAX);
    this.#slowAboveMs = ms > SLOW_MS ? SLOW_MS : SLOW_AFTER_FAST_MS;
  }
}
