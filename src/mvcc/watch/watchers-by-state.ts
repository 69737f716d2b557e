/** Changes the states of watchers, and keeps each watcher in the collection of its state. */
import { assert } from "../../base/assert.ts";
import type { History } from "../change.ts";
import { HeldWatchers } from "./held-watchers.ts";
import type { Watcher } from "./watcher.ts";
import { WatcherGroup } from "./watcher-group.ts";
import { isBehind, TRANSITIONS, type WatcherState } from "./watcher-state.ts";

/** The parked watchers are in `WatchStream.parked`. Only `move` changes these collections. */
export class WatchersByState {
  readonly synced: WatcherGroup = new WatcherGroup();
  /** In the order in which they are served. */
  readonly unsynced: Set<Watcher> = new Set();
  /** In the order of their arrival. */
  readonly atLargeRevision: Set<Watcher> = new Set();
  /** Being held is not a state. It can begin when a watcher falls behind, and lasts until that has caught up, at the longest. */
  readonly held: HeldWatchers;
  /** Number of watchers that are neither new nor closed. */
  count = 0;

  constructor(history: () => History) {
    this.held = new HeldWatchers(history);
  }

  /** The only function that changes `Watcher.state`. */
  move(watcher: Watcher, to: WatcherState): void {
    const { state: from, stream } = watcher;
    assert(to in TRANSITIONS[from], "a watcher makes only the declared transitions");
    watcher.state = to;
    this.#collectionOf(watcher, from)?.delete(watcher);
    this.#collectionOf(watcher, to)?.add(watcher);
    if (from === "new") {
      stream.watchers.set(watcher.id, watcher);
      this.count++;
      if (watcher.progressNotify) stream.progressNotifyCount++;
    } else if (to === "closed") {
      stream.watchers.delete(watcher.id);
      this.count--;
      if (watcher.progressNotify) stream.progressNotifyCount--;
    }
    if (from === "synced") watcher.pending = null;
    if (!isBehind(to)) this.held.remove(watcher);
    if (!isBehind(from) || !isBehind(to)) stream.progress = null;
  }

  #collectionOf({ stream }: Watcher, state: WatcherState): WatcherGroup | Set<Watcher> | null {
    if (state === "new" || state === "closed") return null;
    return state === "parked" ? stream.parked : this[state];
  }
}
