/**
 * The background scrub reads all data of this member from time to time, so that damage is found while other members
 * still have an intact copy. A start reads only the log, and the part of the store that the index checkpoint does not
 * cover, so the first scrub follows soon.
 */
import { open, type FileHandle } from "node:fs/promises";
import { join } from "node:path";
import { QuorateError } from "../../src/base/errors.ts";
import type { Logger } from "../../src/base/ports.ts";
import { verifyRecords } from "../../src/backend/verify.ts";
import type { StateMachine } from "../../src/state-machine/state-machine.ts";
import { VOTE_FILE, VOTE_FILE_SIZE } from "../../src/wal/format.ts";
import { verifyLog } from "../../src/wal/verify.ts";
import { areVotesValid } from "../../src/wal/vote.ts";
import type { Wal } from "../../src/wal/wal.ts";
import type { MemberStats } from "../metrics/stats.ts";
import type { DataDir } from "../storage/data-dir.ts";

export interface ScrubContext {
  readonly logger: Logger;
  readonly machine: StateMachine;
  readonly wal: Wal;
  readonly dataDir: DataDir;
  readonly stats: MemberStats;
}

/** Share of one processor that an ordinary scrub uses. With the overhead of each step, the total is 2 % at most. */
const SHARE = 0.0125;
/** Share of one processor if the interval is under an hour, as in tests or when damage is suspected. */
const FAST_SHARE = 0.5;
const FAST_MS = 3_600_000;
/** A write that was in progress during a read is complete after this time. */
const APPEND_MS = 1_000;
/**
 * The first scrub starts within this time. The delay is random, so that members that start together do not scrub
 * together.
 */
const FIRST_MS_MAX = 600_000;

export class Scrub {
  readonly #context: ScrubContext;
  readonly #intervalMs: number;
  readonly #onDamage: (error: unknown) => void;
  readonly #share: number;
  readonly #stop = new AbortController();
  #timer: NodeJS.Timeout | null = null;
  bytes = 0;
  completed = 0;
  /** How many times a damaged copy of the vote was rewritten. */
  repairedVotes = 0;
  isRunning = false;
  lastSeconds = 0;

  /** `intervalMs` is the time from the start of one scrub to that of the next; 0 turns it off. */
  constructor(context: ScrubContext, intervalMs: number, onDamage: (error: unknown) => void) {
    this.#context = context;
    this.#intervalMs = intervalMs;
    this.#onDamage = onDamage;
    this.#share = intervalMs < FAST_MS ? FAST_SHARE : SHARE;
  }

  /** `random` is in [0, 1). */
  start(random: number): void {
    this.#schedule(Math.min(this.#intervalMs, FIRST_MS_MAX) * (0.5 + random / 2));
  }

  stop(): void {
    this.#stop.abort();
    if (this.#timer !== null) clearTimeout(this.#timer);
  }

  #schedule(afterMs: number): void {
    if (this.#intervalMs === 0 || this.#stop.signal.aborted) return;
    this.#timer = setTimeout(() => void this.#scheduled(), afterMs);
    this.#timer.unref();
  }

  async #scheduled(): Promise<void> {
    const began = performance.now();
    await this.run();
    this.#schedule(Math.max(0, began + this.#intervalMs - performance.now()));
  }

  /** Reads everything once. Damage is passed to `onDamage`, other errors are logged. */
  async run(): Promise<void> {
    const { logger, machine } = this.#context;
    const began = performance.now();
    const before = this.bytes;
    this.isRunning = true;
    try {
      await this.#all();
      this.completed++;
      this.lastSeconds = (performance.now() - began) / 1000;
      const bytes = this.bytes - before;
      logger.info({ bytes, seconds: Math.round(this.lastSeconds) }, "scrubbed log and store");
    } catch (error) {
      // The store was closed during the scrub, because a snapshot has replaced it.
      if (this.#stop.signal.aborted || machine !== this.#context.machine) return;
      const known = QuorateError.from(error);
      if (known.code === "corruption" || known.code === "logCorruption") this.#onDamage(error);
      else logger.warn({ reason: known.message }, "scrub failed");
    } finally {
      this.isRunning = false;
    }
  }

  async #all(): Promise<void> {
    await this.#log();
    const { machine } = this.#context;
    await this.#throttled(machine.backend.verify(() => this.#sleep(APPEND_MS)));
    const sealed = await machine.buffer.sealedView();
    try {
      await this.#throttled(verifyRecords(sealed));
    } finally {
      await sealed.view.close();
    }
  }

  /** Runs the steps of `work` with pauses, to stay below the processor share. */
  async #throttled(work: AsyncGenerator<number, void>): Promise<void> {
    const { stats, machine } = this.#context;
    const { values } = machine.backend;
    try {
      for (;;) {
        this.#stop.signal.throwIfAborted();
        const began = performance.now();
        const step = await work.next();
        if (step.done === true) return;
        this.bytes += step.value;
        // A defragmentation and a conversion to format 1 wait for the scrub's view of the store.
        const isAwaited = stats.defragmenting > 0 || (!values.separates && values.isUsed);
        const share = isAwaited ? FAST_SHARE : this.#share;
        await this.#sleep((performance.now() - began) * (1 / share - 1));
      }
    } finally {
      await work.return();
    }
  }

  async #log(): Promise<void> {
    const { wal, dataDir } = this.#context;
    await this.#votes();
    const extent = wal.extent();
    const files = new Map<string, FileHandle>();
    const read = async (name: string, offset: number, length: number): Promise<Uint8Array> => {
      let file = files.get(name);
      if (file === undefined) {
        for (const done of files.values()) await done.close();
        files.clear();
        files.set(name, (file = await open(join(dataDir.wal, name), "r")));
      }
      const bytes = Buffer.allocUnsafe(length);
      const { bytesRead } = await file.read(bytes, 0, length, offset);
      return bytes.subarray(0, bytesRead);
    };
    try {
      await this.#throttled(verifyLog(extent, read));
    } catch (error) {
      // Segments that were released during the scrub are reused for new data. The next scrub reads them.
      const needed = new Set(wal.extent().segments.map(({ name }) => name));
      if (extent.segments.every(({ name }) => needed.has(name))) throw error;
    } finally {
      for (const file of files.values()) await file.close();
    }
  }

  async #votes(): Promise<void> {
    if (await this.#readVotes()) return;
    await this.#sleep(APPEND_MS);
    if (await this.#readVotes()) return;
    const { logger, wal, dataDir } = this.#context;
    const path = join(dataDir.wal, VOTE_FILE);
    logger.error({ path }, "a copy of the vote is damaged: rewriting it from memory");
    this.repairedVotes++;
    // Each call replaces the older of the two copies.
    await wal.rewriteVote();
    await wal.rewriteVote();
  }

  async #readVotes(): Promise<boolean> {
    const file = await open(join(this.#context.dataDir.wal, VOTE_FILE), "r");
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
