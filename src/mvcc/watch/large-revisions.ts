/**
 * Serves the watchers whose next revision is large, such as the delete of a prefix. All events of a revision belong in one
 * response, which can be larger than the member's memory. So a first pass measures the response, and its stream then sends it
 * chunk by chunk, as the client reads it. No watcher waits for memory, or for the client of another watcher.
 */
import { MemoryAccount } from "../../base/memory-account.ts";
import type { History } from "../change.ts";
import type { Scheduler } from "../scheduler.ts";
import { ChunkLost, ChunkReader, type Origin } from "./chunk-reader.ts";
import { DeliveryBudget } from "./delivery-budget.ts";
import { EventMemory } from "./event-memory.ts";
import { type Chunk, PackedEvents } from "./packed-events.ts";
import { RevisionPass } from "./revision-pass.ts";
import type { Watcher, WatchStream } from "./watcher.ts";
import type { WatchersByState } from "./watchers-by-state.ts";

export interface LargeRevisionOptions {
  readonly states: WatchersByState;
  readonly scheduler: Scheduler;
  readonly history: () => History;
  /** Whether the watcher's stream accepts more responses. */
  readonly isOpen: (watcher: Watcher) => boolean;
  /** Counts the chunks that are kept in memory. Without it, all are kept. */
  readonly readAhead: MemoryAccount | undefined;
  /** May end the watcher instead. */
  readonly deliverPacked: (watcher: Watcher, events: PackedEvents) => void;
  readonly onFatal: (error: unknown) => void;
}

export class LargeRevisions {
  readonly #options: LargeRevisionOptions;
  readonly #giveBack: (watcher: Watcher) => void;
  readonly #account: MemoryAccount;
  readonly #waiting: ReadonlySet<Watcher>;
  /** The responses that were not released yet. */
  readonly #responses = new Set<PackedEvents>();
  readonly #memory = new EventMemory();
  readonly #reader: ChunkReader;
  #isRunning = false;
  /** The pass in progress, unless it was discarded. */
  #pass: RevisionPass | null = null;
  /** Counts the calls of `discard`. */
  #discardCount = 0;

  /** `giveBack` gets each watcher that has passed its revision, or that cannot be served now, and makes it unsynced. */
  constructor(options: LargeRevisionOptions, giveBack: (watcher: Watcher) => void) {
    this.#options = options;
    this.#giveBack = giveBack;
    this.#waiting = options.states.atLargeRevision;
    this.#account = options.readAhead ?? new MemoryAccount(Number.MAX_SAFE_INTEGER);
    this.#reader = new ChunkReader(options.scheduler);
  }

  add(watcher: Watcher): void {
    this.#options.states.move(watcher, "atLargeRevision");
    if (this.#isRunning) return;
    this.#isRunning = true;
    this.#run().catch(this.#options.onFatal);
  }

  /** Gives up the pass in progress once no watcher is left. */
  onWatcherLeft(): void {
    if (this.#waiting.size === 0) this.#pass = null;
  }

  /** Gives all watchers back, because the history is replaced or closed. */
  discard(): void {
    this.#discardCount++;
    for (const watcher of this.#waiting) this.#release(watcher);
  }

  #release(watcher: Watcher): void {
    this.#giveBack(watcher);
    this.onWatcherLeft();
  }

  async #run(): Promise<void> {
    const { scheduler, history } = this.#options;
    for (await scheduler.turn(); this.#waiting.size > 0; await scheduler.turn()) {
      for (const watcher of this.#waiting)
        if (watcher.minRevision < history().keptRevision) this.#release(watcher);
      const [first] = this.#waiting;
      if (first !== undefined) await this.#serve(first.minRevision);
    }
    this.#isRunning = false;
  }

  /** Reads a revision once, and delivers its responses. */
  async #serve(revision: number): Promise<void> {
    // Clients that have stopped reading must not keep the memory from newer responses.
    if (this.#account.freeBytes < this.#account.bytesMax / 2)
      for (const response of this.#responses) response.dropKept();
    const history = this.#options.history();
    const hold = history.hold(revision);
    let openCount = 0;
    const open = (representative: Watcher): PackedEvents => {
      openCount++;
      return this.#open({ history, revision, representative }, () => {
        if (--openCount === 0) hold.release();
      });
    };
    const mustGiveUp = (): boolean => this.#pass !== pass;
    const { scheduler } = this.#options;
    const memory = this.#memory;
    const pass = new RevisionPass({ history, scheduler, memory, revision, open, mustGiveUp });
    for (const watcher of this.#waiting) if (watcher.minRevision === revision) pass.add(watcher);
    this.#pass = pass;
    try {
      await pass.run();
      if (!mustGiveUp()) await this.#deliver(pass);
    } catch (error) {
      if (!mustGiveUp()) throw error;
    } finally {
      this.#pass = null;
      for (const { events } of pass.responses) events.release();
    }
  }

  #open(origin: Origin, onReleased: () => void): PackedEvents {
    const { history, revision } = origin;
    const discardCount = this.#discardCount;
    const isDiscarded = (): boolean => discardCount !== this.#discardCount;
    const check = (): void => {
      if (isDiscarded() || !this.#responses.has(events)) throw new ChunkLost();
    };
    const read = (chunk: Chunk): Promise<Uint8Array> =>
      this.#reader.read(origin, chunk, check).catch((error: unknown) => {
        check();
        if (!(error instanceof ChunkLost)) this.#options.onFatal(error);
        throw error;
      });
    const release = (): void => {
      this.#responses.delete(events);
      if (this.#responses.size === 0) this.#reader.forget();
      onReleased();
    };
    const source = {
      revision,
      read,
      release,
      // A replaced history stays in memory for as long as a response refers to it.
      get delaysCompaction(): boolean {
        return isDiscarded() || history.compactRevision >= revision;
      },
    };
    const events = new PackedEvents(source, this.#account);
    this.#responses.add(events);
    return events;
  }

  async #deliver(pass: RevisionPass): Promise<void> {
    const { scheduler, isOpen, deliverPacked } = this.#options;
    const budget = new DeliveryBudget();
    // A response fills its stream, but takes no memory there. So the stream gets the responses for all its watchers.
    const openStreams = new Set<WatchStream>();
    for (const { watchers, events } of pass.responses.toSorted(
      (a, b) => a.events.bytes - b.events.bytes,
    )) {
      for (const watcher of watchers) {
        if (budget.isUsedUp) await budget.renew(scheduler);
        if (this.#pass !== pass) return;
        if (watcher.state === "closed") continue;
        budget.spend(0, events.chunks[0]?.bytes ?? 0);
        if (events.count === 0) watcher.minRevision++;
        else if (openStreams.has(watcher.stream) || isOpen(watcher)) {
          openStreams.add(watcher.stream);
          deliverPacked(watcher, events);
          watcher.minRevision++;
        }
        if (watcher.state === "atLargeRevision") this.#release(watcher);
      }
    }
  }
}
