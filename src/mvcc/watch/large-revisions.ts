/**
 * Serves the watchers whose next revision is large, such as the delete of a prefix. All events of a revision belong in one
 * response, which can be far larger than the limit of a stream. So these responses have a common limit, toward which each counts
 * until its clients have read it. A watcher waits for room, and ends if its response cannot get any.
 */
import type { History } from "../change.ts";
import type { Scheduler } from "../scheduler.ts";
import { DeliveryBudget } from "./delivery-budget.ts";
import { EventMemory } from "./event-memory.ts";
import type { PackedEvents } from "./packed-events.ts";
import { RevisionPass, type SharedResponse } from "./revision-pass.ts";
import type { Watcher, WatchStream } from "./watcher.ts";

/** The interval at which waiting watchers check for room. */
const POLL_MS = 50;
/** Watchers that wait for room end after the clients that take it have read nothing for this long. */
export const STALL_MS = 20_000;
/** This share of the limit is available even if clients do not read, so that they cannot hold up watchers with few events. */
const ASSURED_SHARE = 1 / 256;

export interface LargeRevisionOptions {
  readonly scheduler: Scheduler;
  readonly history: () => History;
  /** Whether the watcher's stream accepts more responses. */
  readonly isOpen: (watcher: Watcher) => boolean;
  /** The limit for all responses with large revisions together. */
  readonly packedBytesMax: number;
  readonly deliverPacked: (watcher: Watcher, events: PackedEvents) => void;
  /** Must end the watcher. */
  readonly onTooLarge: (watcher: Watcher) => void;
  readonly onFatal: (error: unknown) => void;
}

/** A delivered response, with the most bytes of it that each stream has yet to send. */
type Unsent = Map<WatchStream, number>;

export class LargeRevisions {
  readonly #options: LargeRevisionOptions;
  readonly #giveBack: (watcher: Watcher) => void;
  /** The watchers in the order of their arrival, each with the size of its response, or 0 until that is known. */
  readonly #waiting = new Map<Watcher, number>();
  readonly #unsent = new Set<Unsent>();
  readonly #memory = new EventMemory();
  #isRunning = false;
  /** The pass in progress, unless it was discarded. */
  #pass: RevisionPass | null = null;

  /** `giveBack` gets each watcher that has passed its revision, or that cannot be served now. */
  constructor(options: LargeRevisionOptions, giveBack: (watcher: Watcher) => void) {
    this.#options = options;
    this.#giveBack = giveBack;
  }

  add(watcher: Watcher): void {
    this.#waiting.set(watcher, 0);
    if (this.#isRunning) return;
    this.#isRunning = true;
    this.#run().catch(this.#options.onFatal);
  }

  remove(watcher: Watcher): void {
    this.#waiting.delete(watcher);
    if (this.#waiting.size === 0) this.#pass = null;
  }

  /** Gives all watchers back, because the history is replaced or closed. */
  discard(): void {
    for (const watcher of this.#waiting.keys()) this.#release(watcher);
  }

  #release(watcher: Watcher): void {
    this.remove(watcher);
    this.#giveBack(watcher);
  }

  async #run(): Promise<void> {
    const { scheduler, history, packedBytesMax, onTooLarge } = this.#options;
    let lastChange = { unsentBytes: -1, atMs: 0 };
    for (await scheduler.turn(); this.#waiting.size > 0; await scheduler.turn()) {
      for (const watcher of this.#waiting.keys())
        if (watcher.minRevision < history().keptRevision) this.#release(watcher);
      const unsentBytes = this.#countUnsent();
      if (unsentBytes !== lastChange.unsentBytes)
        lastChange = { unsentBytes, atMs: scheduler.now() };
      const roomBytes = Math.max(packedBytesMax - unsentBytes, packedBytesMax * ASSURED_SHARE);
      const [first] = [...this.#waiting].find(([, bytes]) => bytes <= roomBytes) ?? [];
      if (first !== undefined) await this.#serve(first.minRevision, roomBytes);
      else if (scheduler.now() - lastChange.atMs < STALL_MS) await scheduler.sleep(POLL_MS);
      else for (const watcher of this.#waiting.keys()) onTooLarge(watcher);
    }
    this.#isRunning = false;
  }

  /** Returns the memory that delivered responses still take, and forgets those that were sent. */
  #countUnsent(): number {
    let total = 0;
    for (const unsent of this.#unsent) {
      let most = 0;
      for (const [stream, before] of unsent) {
        const bytes = stream.closed ? 0 : Math.min(before, stream.sink.queuedBytes);
        unsent.set(stream, bytes);
        most = Math.max(most, bytes);
      }
      if (most === 0) this.#unsent.delete(unsent);
      total += most;
    }
    return total;
  }

  /** Reads a revision once, and delivers the responses that fit into `roomBytes`. */
  async #serve(revision: number, roomBytes: number): Promise<void> {
    const { scheduler, packedBytesMax: bytesMax } = this.#options;
    const history = this.#options.history();
    const { keptRevision } = history;
    const mustGiveUp = (): boolean =>
      this.#pass !== pass || isReachedByCompaction(history, revision, keptRevision);
    const memory = this.#memory;
    const pass = new RevisionPass({
      history,
      scheduler,
      memory,
      revision,
      roomBytes,
      bytesMax,
      mustGiveUp,
    });
    for (const [watcher, bytes] of this.#waiting)
      if (watcher.minRevision === revision) pass.offer(watcher, bytes);
    this.#pass = pass;
    try {
      await pass.run();
      if (!mustGiveUp()) await this.#deliver(pass, roomBytes);
    } catch (error) {
      if (!mustGiveUp()) throw error;
    } finally {
      this.#pass = null;
    }
  }

  async #deliver(pass: RevisionPass, roomBytes: number): Promise<void> {
    const budget = new DeliveryBudget();
    let copiedBytes = 0;
    // A large response fills its stream, so the small ones go first.
    for (const response of pass.responses.toSorted((a, b) => a.bytes - b.bytes)) {
      const unsent: Unsent = new Map();
      for (const watcher of response.watchers) {
        if (budget.isUsedUp) await budget.renew(this.#options.scheduler);
        if (this.#pass !== pass) return;
        if (watcher.closed) continue;
        const isCopied = watcher.stream.sink.copiesPacked === true && response.events !== null;
        if (isCopied && copiedBytes + response.bytes > roomBytes) {
          this.#waiting.set(watcher, response.bytes);
          continue;
        }
        if (isCopied) copiedBytes += response.bytes;
        budget.spend(0, response.bytes);
        this.#settle(watcher, response, isCopied ? new Map() : unsent);
      }
    }
  }

  #settle(watcher: Watcher, { events, bytes }: SharedResponse, unsent: Unsent): void {
    const { packedBytesMax, onTooLarge, isOpen, deliverPacked } = this.#options;
    if (bytes > (watcher.stream.sink.packedBytesMax ?? Infinity)) return onTooLarge(watcher);
    if (events === null) {
      if (bytes > packedBytesMax) onTooLarge(watcher);
      else this.#waiting.set(watcher, bytes);
      return;
    }
    if (events.count === 0) {
      watcher.minRevision++;
    } else if (isOpen(watcher)) {
      deliverPacked(watcher, events);
      this.#unsent.add(unsent.set(watcher.stream, bytes));
      watcher.minRevision++;
    }
    if (!watcher.closed) this.#release(watcher);
  }
}

/**
 * Whether a new compaction has reached `revision` since `keptRevision` was `before`. One at exactly `revision` counts: it
 * keeps the changes of that revision, but removes their previous records (prev_kv).
 */
export function isReachedByCompaction(
  { keptRevision }: History,
  revision: number,
  before: number,
): boolean {
  return keptRevision !== before && keptRevision >= revision;
}
