/** Declares the states of a watcher, and the transitions between them. `WatchersByState.move` makes each transition. */

export type WatcherState =
  /** Not added to the store yet. */
  | "new"
  /** Gets its events from the write path. All its events up to now are delivered or pending (pending-events.ts). */
  | "synced"
  /** Is behind, and waits for a round in which it reads the history (catch-up.ts). */
  | "unsynced"
  /** Is behind, and waits until its stream accepts responses again. */
  | "parked"
  /** Is behind, and its next revision is large (large-revisions.ts). */
  | "atLargeRevision"
  | "closed";

/** For each state, the states that may follow it, and why. */
export const TRANSITIONS: Record<WatcherState, Partial<Record<WatcherState, string>>> = {
  new: {
    synced: "It starts now or in the future.",
    unsynced: "It starts at a revision that the store has already reached.",
  },
  synced: {
    unsynced:
      "The write path cannot serve it: its stream is full, it has too many pending events, prev_kv has to wait for the disk, " +
      "the iteration has visited too many watchers, a large delete may concern it, or a snapshot has replaced the store.",
    closed: "It is canceled, or its stream has ended.",
  },
  unsynced: {
    synced: "It has read the newest revision.",
    unsynced: "It is still behind after a round, and goes to the end of the queue.",
    parked: "Its stream is full, or there is no room for its next response.",
    atLargeRevision: "A round has found that its next revision is large.",
    closed: "It is canceled, its stream has ended, or its next revision was compacted.",
  },
  parked: {
    unsynced: "Its stream has drained, or there is room again.",
    closed: "It is canceled, or its stream has ended.",
  },
  atLargeRevision: {
    unsynced:
      "It has passed the revision, or cannot be served now: its stream is full, the revision was compacted, or the history " +
      "was replaced or closed.",
    closed: "It is canceled, its stream has ended, or the revision is too large to forward.",
  },
  closed: {},
};

/** Whether a watcher in this state needs events from the history. etcd calls all of these unsynced, or slow. */
export function isBehind(state: WatcherState): boolean {
  return state === "unsynced" || state === "parked" || state === "atLargeRevision";
}
