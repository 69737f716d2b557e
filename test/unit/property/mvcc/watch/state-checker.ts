/** Observes the watchers of one `WatchStore`, and checks that their states agree with its collections. */
import assert from "node:assert/strict";

import type { WatchStore } from "../../../../../src/mvcc/watch/watch-store.ts";
import type { Watcher, WatchStream } from "../../../../../src/mvcc/watch/watcher.ts";
import { isBehind, type WatcherState } from "../../../../../src/mvcc/watch/watcher-state.ts";
import { WatchersByState } from "../../../../../src/mvcc/watch/watchers-by-state.ts";

/** The transitions of all stores, as "from → to". */
export const reached: Set<string> = new Set();
/** For each stream, all watchers that it ever had, and the collections of its store. */
const observed = new WeakMap<WatchStream, { states: WatchersByState; watchers: Set<Watcher> }>();

// A mock would keep a record of each call.
const move = Reflect.get(WatchersByState.prototype, "move");
WatchersByState.prototype.move = function (watcher, to) {
  reached.add(`${watcher.state} → ${to}`);
  observed.getOrInsert(watcher.stream, { states: this, watchers: new Set() }).watchers.add(watcher);
  move.call(this, watcher, to);
};

/** The states whose collections have the watcher. */
function placesOf(watcher: Watcher, states: WatchersByState): WatcherState[] {
  const isIn = {
    synced: states.synced.setsOf(watcher.key).some(({ watchers }) => watchers.includes(watcher)),
    unsynced: states.unsynced.has(watcher),
    parked: watcher.stream.parked.has(watcher),
    atLargeRevision: states.atLargeRevision.has(watcher),
    closed: watcher.stream.watchers.get(watcher.id) !== watcher,
  };
  return Object.keys(isIn).filter((state) => isIn[state]);
}

export function assertStates(store: WatchStore, streams: readonly WatchStream[]): void {
  let [open, behind] = [0, 0];
  for (const stream of streams) {
    const { states, watchers = [] } = observed.get(stream) ?? {};
    const behindBefore = behind;
    for (const watcher of watchers) {
      const { state } = watcher;
      assert.deepEqual(placesOf(watcher, states), [state]);
      assert.ok(state === "synced" || watcher.pending === null, "only a synced one has events");
      assert.ok(state !== "parked" || stream.blocked, "only a blocked stream has parked watchers");
      if (state !== "closed") open++;
      if (isBehind(state)) behind++;
    }
    assert.ok(stream.heldCount <= behind - behindBefore, "only a watcher that is behind is held");
  }
  assert.deepEqual([store.watcherCount, store.slowWatcherCount], [open, behind]);
}
