/**
 * Indexes watchers by the key or range that they watch, so that a change of a key finds its watchers without a scan. All synced
 * watchers are in one group, and catch-up.ts builds temporary groups of watchers that are behind.
 */
import { assert } from "../../base/assert.ts";
import type { Key } from "../../base/bytes.ts";
import { IntervalTree } from "./interval-tree.ts";
import type { Watcher } from "./watcher.ts";

/** The most sets that one step of catching up visits for all its changes together, which takes a few milliseconds. */
export const STEP_SETS = 65_536;

/** The watchers of the same key or range. A watcher is in one set at a time, and `Watcher.position` is its place there. */
export class WatcherSet {
  /** Created with its first element, since V8 reserves space for 17 when an empty array grows. Most sets have one watcher. */
  readonly watchers: Watcher[];
  /** The watchers whose events are not delivered yet. Used only if the set is a crowd (crowds.ts). */
  withPending: Watcher[] | null = null;
  /** The monotonic time at which a crowd's pause ends. */
  restsUntilMs = 0;

  constructor(first: Watcher) {
    this.watchers = [first];
    first.position = 0;
  }

  add(watcher: Watcher): void {
    watcher.position = this.watchers.length;
    this.watchers.push(watcher);
  }

  remove(watcher: Watcher): void {
    assert(this.watchers[watcher.position] === watcher, "a watcher is in its set");
    // The last watcher fills the gap, so that no other has to move.
    const last = this.watchers.pop();
    if (last !== undefined && last !== watcher) {
      this.watchers[watcher.position] = last;
      last.position = watcher.position;
    }
    watcher.position = -1;
  }
}

export class WatcherGroup {
  readonly #singleKeys = new Map<Key, WatcherSet>();
  readonly #ranges = new IntervalTree<WatcherSet>();
  size = 0;

  add(watcher: Watcher): void {
    const { key, end } = watcher;
    let set = watcher.isSingleKey ? this.#singleKeys.get(key) : this.#ranges.find(key, end);
    if (set !== undefined) set.add(watcher);
    else {
      set = new WatcherSet(watcher);
      if (watcher.isSingleKey) this.#singleKeys.set(key, set);
      else this.#ranges.insert(key, end, set);
    }
    this.size++;
  }

  /** The watcher must be in the group. */
  delete(watcher: Watcher): void {
    const { key, end } = watcher;
    const set = watcher.isSingleKey ? this.#singleKeys.get(key) : this.#ranges.find(key, end);
    assert(set !== undefined, "a watcher is in its group");
    set.remove(watcher);
    this.size--;
    if (set.watchers.length > 0) return;
    if (watcher.isSingleKey) this.#singleKeys.delete(key);
    else this.#ranges.remove(key, end);
  }

  /** Returns the sets with the watchers of `key`. */
  setsOf(key: Key): readonly WatcherSet[] {
    const sets: WatcherSet[] = [];
    const set = this.#singleKeys.size === 0 ? undefined : this.#singleKeys.get(key);
    if (set !== undefined) sets.push(set);
    if (this.#ranges.size > 0) this.#ranges.collect(key, sets);
    return sets;
  }
}
