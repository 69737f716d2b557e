/**
 * Finds the client that holds most of a member's connections or watchers. The recorder reports it, so that the doctor can name a
 * client that leaks them. The search is skipped if the member has only a few.
 */
import type { ClientShare } from "../../src/api/gen/events.ts";
import { withoutPort } from "../../src/base/urls.ts";
import type { WatchStore } from "../../src/mvcc/watch/watch-store.ts";
import type { Watcher } from "../../src/mvcc/watch/watcher.ts";
import { TEXT_LENGTH_MAX } from "./event-record.ts";

/** With fewer connections to the member than this, no host is reported. */
const CONNECTIONS_MIN = 100;
/** A connection is reported only if it has at least this many watchers. A change is sent once for each watcher of its key. */
const WATCHERS_MIN = 10_000;
/** How many watchers of each connection are checked for repeated keys. */
const SAMPLED_WATCHERS = 1_000;

export type ClientOfWatcher = (watcher: Watcher) => Omit<ClientShare, "count">;

/** Returns the host with the most connections. `addresses` has the remote host and port of each connection. */
export function mostConnections(addresses: readonly string[]): ClientShare | null {
  if (addresses.length < CONNECTIONS_MIN) return null;
  const byHost = [...Map.groupBy(addresses, withoutPort)].map(([address, connections]) => ({
    count: connections.length,
    address,
    user: "",
  }));
  return byHost.reduce((most, share) => (share.count > most.count ? share : most));
}

/**
 * Returns the connection with the most watchers that repeat the same keys, or null if none has many. A client may need a watcher
 * for each of many keys, but many watchers of the same range are usually ones that it forgot to cancel.
 */
export function repeatedWatchers(
  watch: Pick<WatchStore, "watcherCount" | "streams">,
  clientOf: ClientOfWatcher,
): ClientShare | null {
  if (watch.watcherCount < WATCHERS_MIN) return null;
  const byConnection = new Map<string, { share: ClientShare; readonly sample: Watcher[] }>();
  for (const { watchers } of watch.streams) {
    const [first] = watchers.values();
    if (first === undefined) continue;
    const client = clientOf(first);
    // A connection, which the address identifies, may have several watch streams.
    const earlierStreams = byConnection.get(client.address);
    const sample = earlierStreams?.sample ?? [];
    for (const watcher of watchers.values()) {
      if (sample.length === SAMPLED_WATCHERS) break;
      sample.push(watcher);
    }
    const count = (earlierStreams?.share.count ?? 0) + watchers.size;
    byConnection.set(client.address, { share: { ...client, count }, sample });
  }
  const [most] = [...byConnection.values()]
    .filter(({ share, sample }) => share.count >= WATCHERS_MIN && isRepetitive(sample))
    .map(({ share }) => share)
    .toSorted((a, b) => b.count - a.count);
  return most === undefined ? null : { ...most, user: most.user.slice(0, TEXT_LENGTH_MAX) };
}

/** Whether the sample has, on average, at least two watchers for each key. */
function isRepetitive(sample: readonly Watcher[]): boolean {
  return new Set(sample.map(({ key }) => key)).size <= sample.length / 2;
}
