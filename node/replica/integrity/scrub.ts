/**
 * The background scrub reads all data of this member from time to time, so that damage is found while other members still have an
 * intact copy. The first scrub runs soon after the start, because the start itself reads little: the log, and the records that
 * are newer than the last saved copy of the key index.
 */
import { open, type FileHandle } from "node:fs/promises";
import { join } from "node:path";
import { type ErrorCode, QuorateError } from "../../../src/base/errors.ts";
import { isReadError, withStorageErrors } from "../../../src/backend/level/errors.ts";
import { verifyRecords } from "../../../src/backend/verify.ts";
import { Timer } from "../../../src/base/timer.ts";
import { VOTE_FILE, VOTE_FILE_SIZE } from "../../../src/wal/format.ts";
import { verifyLog } from "../../../src/wal/verify.ts";
import { areVotesValid } from "../../../src/wal/vote.ts";
import type { Replica } from "../consensus/replica.ts";
import { findDamageIn } from "./damage.ts";

/** Called with the damage that a scrub finds. If it returns a promise, the scrub waits for it, so calls never overlap. */
type DamageHandler = (error: QuorateError) => unknown;

/** Share of one processor that an ordinary scrub uses. With the overhead of each step, the total is 2 % at most. */
const CPU_SHARE = 0.0125;
/**
 * Share of one processor for an urgent scrub: if the interval is short, as in tests or when damage is suspected, after a read
 * error, or while other work waits for the scrub.
 */
const FAST_CPU_SHARE = 0.5;
/** Intervals below this get `FAST_CPU_SHARE`. */
const FAST_INTERVAL_MS = 3_600_000;
/** A read can see half of a write in progress, which looks like damage. Such a write is complete after this time. */
const WRITE_SETTLE_MS = 1_000;
/** The first scrub starts within this time. The delay is random, so that members that start together do not scrub together. */
const FIRST_DELAY_MS_MAX = 600_000;
/**
 * A read error counts as damage if this many further attempts fail, too. The pauses between them let a network disk reconnect.
 */
const REREADS = 2;
const REREAD_PAUSE_MS = 30_000;
/** Damage that did not stop the member is checked again after this time. It may be gone, or a rebuild may be possible. */
const DAMAGE_RECHECK_MS = 600_000;

export class Scrub {
  readonly #replica: Replica;
  readonly #intervalMs: number;
  readonly #onDamage: DamageHandler;
  readonly #cpuShare: number;
  readonly #stop = new AbortController();
  #timer: Timer | null = null;
  /** A read has failed, and it is not yet known whether the failure is permanent. */
  #hasUnconfirmedReadError = false;
  /** Whether the last scrub found damage. */
  hasDamage = false;
  /** The bytes that all scrubs have read. */
  bytes = 0;
  /** How many scrubs have read everything without an error. */
  completed = 0;
  /** How many times a damaged copy of the vote was rewritten. */
  repairedVotes = 0;
  isRunning = false;
  /** The duration of the last scrub that had no error. */
  lastSeconds = 0;

  /** `intervalMs` is the time from the start of one scrub to the start of the next; 0 turns the scrub off. */
  constructor(replica: Replica, intervalMs: number, onDamage: DamageHandler) {
    this.#replica = replica;
    this.#intervalMs = intervalMs;
    this.#onDamage = onDamage;
    this.#cpuShare = intervalMs < FAST_INTERVAL_MS ? FAST_CPU_SHARE : CPU_SHARE;
  }

  /** Schedules the first scrub. `random`, in [0, 1), varies the delay. */
  start(random: number): void {
    this.#schedule(Math.min(this.#intervalMs, FIRST_DELAY_MS_MAX) * (0.5 + random / 2));
  }

  stop(): void {
    this.#stop.abort();
    this.#timer?.cancel();
  }

  /** Called when a read has failed elsewhere. Starts a scrub at once, to find out whether the failure is permanent. */
  onReadError(): void {
    if (this.#hasUnconfirmedReadError || this.hasDamage) return;
    this.#hasUnconfirmedReadError = true;
    if (!this.isRunning) this.#schedule(0);
  }

  #schedule(afterMs: number): void {
    if (this.#intervalMs === 0 || this.#stop.signal.aborted) return;
    this.#timer?.cancel();
    this.#timer = new Timer(afterMs, () => void this.#runAndReschedule()).unref();
  }

  async #runAndReschedule(): Promise<void> {
    const began = performance.now();
    await this.run();
    if (this.hasDamage) this.#schedule(Math.min(this.#intervalMs, DAMAGE_RECHECK_MS));
    else this.#schedule(Math.max(0, began + this.#intervalMs - performance.now()));
  }

  /** Reads everything once. Damage is passed to `onDamage`, other errors are logged. */
  async run(): Promise<void> {
    const { logger, machine } = this.#replica;
    const began = performance.now();
    const bytesAtStart = this.bytes;
    // Each part, with the error code that it reports if its data stays unreadable.
    const parts = [
      ["corruption", () => this.#verifyStoreFiles()],
      ["corruption", () => this.#verifyRecords()],
      ["logCorruption", () => this.#verifyLog()],
    ] as const;
    const errors: QuorateError[] = [];
    this.isRunning = true;
    try {
      for (const [code, read] of parts) {
        const error = await this.#runWithRereads(code, read);
        // Give up if the member is stopping, or if a snapshot from a peer has replaced the store. The context then has a new
        // state machine, and the old store is closed.
        if (this.#stop.signal.aborted || machine !== this.#replica.machine) return;
        if (error === null) continue;
        errors.push(error);
        const isDamage = findDamageIn(error) !== null;
        if (isDamage) await this.#onDamage(error);
        else logger.warn({ reason: error.message }, "scrub failed");
      }
    } finally {
      this.isRunning = false;
      this.#hasUnconfirmedReadError = false;
    }
    this.hasDamage = errors.some((error) => findDamageIn(error) !== null);
    if (errors.length > 0) return;
    this.completed++;
    this.lastSeconds = (performance.now() - began) / 1000;
    const bytes = this.bytes - bytesAtStart;
    logger.info({ bytes, seconds: Math.round(this.lastSeconds) }, "scrubbed log and store");
  }

  /**
   * Runs `read`, and resolves with its error, or null. After a read error it tries again, unless the last scrub has already found
   * damage. A read error that persists is damage, and is returned with the code `code`.
   */
  async #runWithRereads(code: ErrorCode, read: () => Promise<void>): Promise<QuorateError | null> {
    for (let rereadsLeft = this.hasDamage ? 0 : REREADS; ; rereadsLeft--) {
      try {
        await read();
        return null;
      } catch (thrown) {
        const error = QuorateError.from(thrown);
        if (!isReadError(error) || this.#stop.signal.aborted) return error;
        if (rereadsLeft === 0) return new QuorateError(code, error.message, error);
        this.#replica.logger.warn({ reason: error.message }, "scrub failed to read: trying again");
        this.#hasUnconfirmedReadError = true;
        await this.#sleep(Math.min(this.#intervalMs, REREAD_PAUSE_MS));
      }
    }
  }

  /** Checks the files of the store against their checksums. */
  async #verifyStoreFiles(): Promise<void> {
    const { logger, machine } = this.#replica;
    const onHarmless = ({ message: reason }: Error): void =>
      logger.warn({ reason }, "a value file is damaged, but its live data is intact: rewriting it");
    await this.#throttled(machine.backend.verify(() => this.#sleep(WRITE_SETTLE_MS), onHarmless));
  }

  /** Checks every record in a consistent view of the store. */
  async #verifyRecords(): Promise<void> {
    const sealed = await this.#replica.machine.buffer.sealedView();
    try {
      await this.#throttled(verifyRecords(sealed));
    } finally {
      await sealed.view.close();
    }
  }

  /** Runs the steps of `work` with pauses, to stay below the processor share. Each step yields the bytes that it read. */
  async #throttled(work: AsyncGenerator<number, void>): Promise<void> {
    const { stats, machine } = this.#replica;
    const { values } = machine.backend;
    try {
      for (;;) {
        this.#stop.signal.throwIfAborted();
        const began = performance.now();
        const step = await work.next();
        if (step.done === true) return;
        this.bytes += step.value;
        // Speed up during a defragmentation or a format conversion, which must wait until the scrub releases its view of the
        // store.
        const isAwaited = stats.defragmenting > 0 || !values.isConverted;
        const share = isAwaited || this.#hasUnconfirmedReadError ? FAST_CPU_SHARE : this.#cpuShare;
        const stepMs = performance.now() - began;
        // Pause so that stepMs / (stepMs + pause) = share.
        await this.#sleep(stepMs * (1 / share - 1));
      }
    } finally {
      await work.return();
    }
  }

  async #verifyLog(): Promise<void> {
    const { wal, dataDir } = this.#replica;
    await this.#verifyVotes();
    const extent = wal.extent();
    // Holds at most one file: the one that was read last.
    const files = new Map<string, FileHandle>();
    const read = async (name: string, offset: number, length: number): Promise<Uint8Array> => {
      let file = files.get(name);
      if (file === undefined) {
        for (const done of files.values()) await done.close();
        files.clear();
        files.set(name, (file = await open(join(dataDir.wal, name), "r")));
      }
      const bytes = Buffer.allocUnsafe(length);
      const { bytesRead } = await withStorageErrors(`read log file ${name}`, () =>
        file.read(bytes, 0, length, offset),
      );
      return bytes.subarray(0, bytesRead);
    };
    try {
      await this.#throttled(verifyLog(extent, read));
    } catch (error) {
      // Ignore the error if a WAL file (a segment) was released during the scrub, because the file may have been reused for new
      // data. The next scrub reads that data.
      const needed = new Set(wal.extent().segments.map(({ name }) => name));
      const wasAnyReleased = extent.segments.some(({ name }) => !needed.has(name));
      if (!wasAnyReleased) throw error;
    } finally {
      for (const file of files.values()) await file.close();
    }
  }

  /** Checks the vote file, which has two copies of the Raft term and vote, and rewrites both if one is damaged. */
  async #verifyVotes(): Promise<void> {
    if (await this.#areVotesIntact()) return;
    await this.#sleep(WRITE_SETTLE_MS);
    if (await this.#areVotesIntact()) return;
    const { logger, wal, dataDir } = this.#replica;
    const path = join(dataDir.wal, VOTE_FILE);
    logger.error({ path }, "a copy of the vote is damaged: rewriting it from memory");
    this.repairedVotes++;
    // Each call replaces the older of the two copies.
    await wal.rewriteVote();
    await wal.rewriteVote();
  }

  async #areVotesIntact(): Promise<boolean> {
    const file = await open(join(this.#replica.dataDir.wal, VOTE_FILE), "r");
    try {
      const bytes = new Uint8Array(VOTE_FILE_SIZE);
      await file.read(bytes, 0, VOTE_FILE_SIZE, 0);
      this.bytes += VOTE_FILE_SIZE;
      return areVotesValid(bytes);
    } finally {
      await file.close();
    }
  }

  async #sleep(milliseconds: number): Promise<void> {
    await new Promise<void>((resolve) => {
      const { signal } = this.#stop;
      const timer = setTimeout(done, milliseconds);
      signal.addEventListener("abort", done, { once: true });
      function done(): void {
        clearTimeout(timer);
        signal.removeEventListener("abort", done);
        resolve();
      }
    });
  }
}
