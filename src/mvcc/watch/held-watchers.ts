/**
 * Protects watchers from compactions while they are behind through no fault of their clients, for example because they read a
 * large delete from the history. etcd would have sent them their events with the write, so no compaction could end them.
 */
import type { History, Hold } from "../change.ts";
import type { Watcher } from "./watcher.ts";

/** The longest time for which a watcher is held, and so for which it can delay the removal of records. */
export const HOLD_MS = 60_000;

export class HeldWatchers {
  readonly #history: () => History;
  /** The monotonic time until which each watcher is held. */
  readonly #untilMs = new Map<Watcher, number>();
  /** One hold serves all watchers. */
  #hold: Hold | null = null;

  constructor(history: () => History) {
    this.#history = history;
  }

  add(watcher: Watcher, nowMs: number): void {
    this.#untilMs.set(watcher, nowMs + HOLD_MS);
    watcher.stream.heldCount++;
    if (watcher.minRevision < (this.#hold?.from ?? Infinity)) this.#holdFrom(watcher.minRevision);
  }

  remove(watcher: Watcher): void {
    if (!this.#untilMs.delete(watcher)) return;
    watcher.stream.heldCount--;
    if (this.#untilMs.size > 0) return;
    this.#hold?.release();
    this.#hold = null;
  }

  clear(): void {
    for (const watcher of this.#untilMs.keys()) this.remove(watcher);
  }

  /** Drops the watchers whose time is up, and releases the revisions that the others have read. */
  tick(nowMs: number): void {
    let from = Infinity;
    for (const [watcher, untilMs] of this.#untilMs) {
      if (untilMs <= nowMs) this.remove(watcher);
      else from = Math.min(from, watcher.minRevision);
    }
    if (this.#hold !== null && from > this.#hold.from) this.#holdFrom(from);
  }

  #holdFrom(from: number): void {
    const former = this.#hold;
    this.#hold = this.#history().hold(from);
    former?.release();
  }
}
