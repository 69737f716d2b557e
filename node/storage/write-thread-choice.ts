/**
 * Decides which thread writes a batch of the log in a member without peers. On a fast disk, passing a small batch to the log's
 * thread costs as much as writing it, and more if the processors are busy. So the event loop writes such a batch itself. If the
 * disk has been slow recently, the log's thread writes, so that reads do not wait for the disk.
 *
 * A credit keeps track of the disk's speed: fast writes add to the credit, and slow writes use it up.
 */

/** One block, the size of a batch from few clients. Larger batches are worth the use of a second processor. */
const LOOP_BYTES_MAX = 4_096;
/** A write that takes longer counts as slow. */
const SLOW_MS = 1;
/**
 * Replaces `SLOW_MS` if the previous write took at most `SLOW_MS`. On a busy machine, single writes to a fast disk are slow
 * because they wait for a processor.
 */
const SLOW_ONCE_MS = 2;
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
 * While there are no reads, the times above are multiplied by this factor. The results are still far below a heartbeat interval.
 */
const NO_READS_FACTOR = 8;

export class WriteThreadChoice {
  readonly #reads: () => number;
  readonly #credit = new Credit();
  /** A more lenient credit, which applies while no client reads. */
  readonly #creditWithoutReads = new Credit();
  #seenReads = 0;
  #writesSinceRead = 0;

  /**
   * `reads` returns how many reads have needed this member so far. The default returns NaN, which differs from every earlier
   * result, so the class then assumes that there always are reads.
   */
  constructor(reads: () => number = () => Number.NaN) {
    this.#reads = reads;
  }

  /** Whether the event loop should write a batch of this size. */
  usesEventLoop(bytes: number): boolean {
    const hasNoReads =
      this.#writesSinceRead >= WRITES_WITHOUT_READ_MIN && this.#reads() === this.#seenReads;
    return (
      bytes <= LOOP_BYTES_MAX && (hasNoReads ? this.#creditWithoutReads : this.#credit).isEnough
    );
  }

  /** Records the duration of a write, whichever thread made it. */
  record(ms: number): void {
    this.#credit.record(ms);
    this.#creditWithoutReads.record(ms / NO_READS_FACTOR);
    const reads = this.#reads();
    this.#writesSinceRead = reads === this.#seenReads ? this.#writesSinceRead + 1 : 0;
    this.#seenReads = reads;
  }
}

class Credit {
  /** Between `-DEBT_MS_MAX` and `CREDIT_MS_MAX`. */
  #ms = CREDIT_MS_MAX;
  #slowMs = SLOW_MS;

  get isEnough(): boolean {
    return this.#ms >= CREDIT_MS_MIN;
  }

  record(ms: number): void {
    this.#ms =
      ms > this.#slowMs
        ? Math.max(this.#ms - ms, -DEBT_MS_MAX)
        : Math.min(this.#ms + EARNED_MS, CREDIT_MS_MAX);
    this.#slowMs = ms > SLOW_MS ? SLOW_MS : SLOW_ONCE_MS;
  }
}
