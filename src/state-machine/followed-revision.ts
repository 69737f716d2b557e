/**
 * Applies one revision of an etcd that this cluster follows during a live migration. The revision arrives as the events of a
 * watch on all of etcd's keys. `whyEventsDoNotFit` checks that the events fit the local store, and `applyRevision` then writes
 * them.
 */
import type { FollowedRevision } from "../api/gen/command.ts";
import { EventType, type KeyValue } from "../api/gen/mvcc.ts";
import { type Key, toKey } from "../base/bytes.ts";
import { type Lessor, NO_LEASE } from "../lease/lessor.ts";
import type { Store } from "../mvcc/store.ts";
import type { Version } from "../mvcc/version.ts";
import type { WriteTxn } from "../mvcc/write-txn.ts";

const EVENTS_PER_SLICE = 1_000;

/** Returns the first lease that an event names but that does not exist here; null if all exist. */
export function missingLeaseOf({ events }: FollowedRevision, lessor: Lessor): bigint | null {
  for (const { kv } of events) {
    const lease = kv?.lease ?? NO_LEASE;
    if (lease !== NO_LEASE && !lessor.has(lease)) return lease;
  }
  return null;
}

/** The revision that created a key, and the key's version, which is the number of puts from that revision on. */
type KeyState = Pick<Version, "create" | "version">;

/**
 * Returns why the events do not fit the local store; null if they do. Yields after each slice of events, so that the event loop
 * can run.
 *
 * The event of a put has the key's create revision and version, and both must follow from the stored ones. A lost event is
 * therefore noticed at the next event of the same key.
 */
export function* whyEventsDoNotFit(
  { revision, events }: FollowedRevision,
  store: Pick<Store, "current">,
): Generator<undefined, string | null> {
  /** The keys that earlier events of this revision have changed; null if deleted. */
  const changed = new Map<Key, KeyState | null>();
  for (const [at, event] of events.entries()) {
    if ((at + 1) % EVENTS_PER_SLICE === 0) yield undefined;
    const { kv } = event;
    if (kv === null || kv.modRevision !== revision)
      return `an event of revision ${revision} belongs to another one`;
    const key = toKey(kv.key);
    const inThisRevision = changed.get(key);
    const previous = inThisRevision === undefined ? store.current(key) : inThisRevision;
    const difference = whyEventDoesNotFit(event.type, kv, previous);
    if (difference !== null) return `revision ${revision} does not fit the data: ${difference}`;
    const isDeleted = event.type === EventType.delete;
    changed.set(key, isDeleted ? null : { create: kv.createRevision, version: kv.version });
  }
  return null;
}

/** `previous` is the state of the key before the event, or null if the key does not exist. */
function whyEventDoesNotFit(type: number, kv: KeyValue, previous: KeyState | null): string | null {
  if (type === EventType.delete) return previous === null ? "a deleted key does not exist" : null;
  const create = previous?.create ?? kv.modRevision;
  const version = (previous?.version ?? 0) + 1;
  if (kv.createRevision === create && kv.version === version) return null;
  return `a key would have version ${version} since revision ${create}, and has ${kv.version} since ${kv.createRevision}`;
}

/** Writes the events to `txn`. Yields after each slice of events, so that the event loop can run. */
export function* applyRevision(
  { events }: FollowedRevision,
  txn: WriteTxn,
  lessor: Lessor,
): Generator<undefined, void> {
  for (const [at, { type, kv }] of events.entries()) {
    if (kv === null) continue; // differenceOf has rejected it
    const key = toKey(kv.key);
    // Without an end, `deleteRange` deletes only `key`.
    if (type === EventType.delete) txn.deleteRange(key, null, 1);
    else txn.put(key, kv.value, kv.lease);
    if (type !== EventType.delete && kv.lease !== NO_LEASE) lessor.attach(kv.lease, key);
    else lessor.detach(key);
    if ((at + 1) % EVENTS_PER_SLICE === 0) yield undefined;
  }
}
