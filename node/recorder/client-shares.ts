/** Finds the client that holds most of a member's connections or watchers. The search is skipped if the member has only a few. */
import type { ClientShare } from "../../src/api/gen/events.ts";
import { withoutPort } from "../../src/base/urls.ts";
import type { WatchStore } from "../../src/mvcc/watch/watch-store.ts";
import type { Watcher } from "../../src/mvcc/watch/watcher.ts";
import { TEXT_LENGTH_MAX } from "./event-record.ts";

const CONNECTIONS_MIN = 100;
/** A connection is reported only if it has at least this many watchers. A change is sent once for each watcher of its key. */
const WATCHERS_MIN = 10_000;
const SAMPLED_WATCHERS = 1_000;

export type ClientOfWatcher = (watcher: Watcher) => Omit<ClientShare, "count">;

export function mostConnections(addresses: readonly string[]): ClientShare | null {
  if (addresses.length < CONNECTIONS_MIN) return null;
  const [address, own] = [...Map.groupBy(addresses, withoutPort)].reduce((most, one) =>
    one[1].length > most[1].length ? one : most,
  );
  return { count: own.length, address, user: "" };
}

/**
 * Returns the client with the most watchers that repeat the same keys, or null if none has many. A client may need a watcher for
 * each of many keys, but many watchers of the same range are usually ones that it forgot to cancel.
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
    const { share, sample = [] } = byConnection.get(client.address) ?? {};
    for (const watcher of watchers.values()) {
      if (sample.length === SAMPLED_WATCHERS) break;
      sample.push(watcher);
    }
    const count = (share?.count ?? 0) + watchers.size;
    byConnection.set(client.address, { share: { ...client, count }, sample });
  }
  const [most] = [...byConnection.values()]
    .filter(({ share, sample }) => share.count >= WATCHERS_MIN && isRepetitive(sample))
    .map(({ share }) => share)
    .toSorted((a, b) => b.count - a.count);
  return most === undefined ? null : { ...most, user: most.user.slice(0, TEXT_LENGTH_MAX) };
}

function isRepetitive(sample: readonly Watcher[]): boolean {
  return new Set(sample.map(({ key }) => key)).size <= sample.length / 2;
}
