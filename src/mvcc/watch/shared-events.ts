/**
 * The events of one round for unsynced watchers that have the same keys and options. They are collected once, and each watcher
 * takes the part from its own next revision on.
 */
import type { EventMemory } from "./event-memory.ts";
import type { WatchEvent } from "./watch-event.ts";
import type { Watcher } from "./watcher.ts";
import type { WatcherSet } from "./watcher-group.ts";

export interface WatcherResponse {
  readonly events: readonly Uint8Array[];
  readonly bytes: number;
  /** The first revision that the watcher needs after these events. */
  readonly next: number;
}

export class SharedEvents {
  /** Ordered by their next revision. */
  readonly watchers: readonly Watcher[];
  readonly #events: Uint8Array[] = [];
  /** The revision of each event. */
  readonly #mains: number[] = [];
  /** The first revision whose events are not collected. */
  #next: number;
  /** The bytes that the last watcher can still take. Further events would be in no response. */
  #roomBytes: number;

  /** Divides a set by the options of its watchers, for a round that ends before the revision `next`. */
  static of(
    { watchers }: WatcherSet,
    next: number,
    bytesMaxOf: (watcher: Watcher) => number,
  ): SharedEvents[] {
    const served = watchers
      .filter(({ state, minRevision }) => state !== "closed" && minRevision < next)
      .toSorted((a, b) => a.minRevision - b.minRevision);
    const byOptions = Map.groupBy(
      served,
      ({ prevKv, noPut, noDelete }) => `${prevKv} ${noPut} ${noDelete}`,
    );
    return Array.from(
      byOptions.values(),
      (alike) => new SharedEvents(alike, next, Math.max(...alike.map(bytesMaxOf))),
    );
  }

  private constructor(watchers: readonly Watcher[], next: number, bytesMax: number) {
    this.watchers = watchers;
    this.#next = next;
    this.#roomBytes = bytesMax;
  }

  /** Encodes an event in `memory` and adds it, if one of the watchers can use it. */
  add(event: WatchEvent, memory: EventMemory): void {
    const { main } = event.change;
    const first = this.watchers[0] as Watcher;
    if (main >= this.#next || !first.wants(event.change)) return;
    if (this.#roomBytes <= 0 && main !== this.#mains.at(-1)) {
      this.#next = main;
      return;
    }
    const bytes = first.prevKv ? event.withPrevious(memory) : event.plain(memory);
    this.#events.push(bytes);
    this.#mains.push(main);
    if (main >= (this.watchers.at(-1) as Watcher).minRevision) this.#roomBytes -= bytes.length;
  }

  hasEventsFor({ minRevision }: Watcher): boolean {
    return (this.#mains.at(-1) ?? -1) >= minRevision;
  }

  /** The response of a watcher that has events. At `bytesMax` it ends before the next revision, never within one. */
  responseOf({ minRevision }: Watcher, bytesMax: number): WatcherResponse {
    const mains = this.#mains;
    const from = mains.findIndex((main) => main >= minRevision);
    let end = from;
    let bytes = 0;
    while (end < mains.length && (bytes < bytesMax || mains[end] === mains[end - 1]))
      bytes += (this.#events[end++] as Uint8Array).length;
    return { events: this.#events.slice(from, end), bytes, next: mains[end] ?? this.#next };
  }
}
