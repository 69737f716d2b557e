/** Compares keys as they should be with the keys in the store, and decides what to write. See DESIGN.md. */
import type { KeyValue } from "../../../../src/api/gen/mvcc.ts";
import { EMPTY, equalBytes, toKey } from "../../../../src/base/bytes.ts";

/** What the user has allowed besides creating missing keys. */
export interface Rules {
  /** Whether to replace keys that differ. */
  readonly overwrites: boolean;
  /** Whether to delete keys that are not wanted. A key with a lease is never deleted, since it can be a lock. */
  readonly deletesNew: boolean;
  /** Whether to write keys whose lease has ended, without a lease. */
  readonly dropsLeases?: boolean;
  /** Whether to recreate the keys of locks and elections. */
  readonly retakesLocks?: boolean;
  /** Whether to leave out the missing keys whose lease is still alive. */
  readonly skipsLeased?: boolean;
  /** Whether keys with leases are left out of the comparison. */
  readonly ignoresLeased?: boolean;
}

export interface Wanted {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  readonly lease: bigint;
  /** Whether the key had a lease that it cannot get back. */
  readonly hasLeaseEnded?: boolean;
  /** The revision at which the value was written, if it comes from a store. */
  readonly modRevision?: number;
}

export type Present = Pick<KeyValue, "key" | "value" | "lease" | "modRevision">;

/** One key on both sides. A side is undefined if the key does not exist there. */
export interface Pair<Left = Wanted, Right = Present> {
  readonly key: Uint8Array;
  readonly wanted: Left | undefined;
  readonly present: Right | undefined;
  /** Overrides the `Rules`: whether the present state is the very change to undo, and so may be replaced or deleted. */
  readonly isToUndo?: boolean;
}

/** A planned write. It may happen only if the key is still at `modRevision`, which is 0 for a key that does not exist. */
export interface Step {
  readonly action: "recreate" | "overwrite" | "delete";
  readonly key: Uint8Array;
  /** Empty for a deletion. */
  readonly value: Uint8Array;
  readonly lease: bigint;
  readonly modRevision: number;
}

/** Why a key stays as it is. */
export type Skip =
  | "same"
  | "keepChanged"
  | "keepNew"
  | "keepLeased"
  | "changedSince"
  | "leaseEnded"
  | "lock"
  | "leased";

export type Action = Step["action"] | Skip;

export type Rows<Row> = AsyncIterable<Row> | Iterable<Row>;

/** Merges two lists that are in key order. */
export async function* pairsOf<Left extends Pick<Wanted, "key">, Right extends Pick<Wanted, "key">>(
  wantedRows: Rows<Left>,
  presentRows: AsyncGenerator<Right, void, undefined>,
): AsyncGenerator<Pair<Left, Right>, void, undefined> {
  await using rows = presentRows;
  const next = async (): Promise<Right | undefined> => (await rows.next()).value ?? undefined;
  let present = await next();
  for await (const wanted of wantedRows) {
    const { key } = wanted;
    for (; present !== undefined && Buffer.compare(present.key, key) < 0; present = await next())
      yield { key: present.key, wanted: undefined, present };
    const isOnBothSides = present !== undefined && equalBytes(present.key, key);
    yield { key, wanted, present: isOnBothSides ? present : undefined };
    if (isOnBothSides) present = await next();
  }
  for (; present !== undefined; present = await next())
    yield { key: present.key, wanted: undefined, present };
}

export function decide(pair: Pair, rules: Rules): Action {
  const { wanted, present, isToUndo } = pair;
  if (rules.ignoresLeased === true) {
    if ((present ?? wanted)?.lease !== 0n) return "leased";
    if (wanted !== undefined && wanted.lease !== 0n)
      return decide({ ...pair, wanted: undefined }, rules);
  }
  if (isSame(wanted, present)) return "same";
  if (isToUndo === false) return "changedSince";
  if (wanted === undefined) {
    if (!(isToUndo ?? rules.deletesNew)) return "keepNew";
    return present?.lease === 0n ? "delete" : "keepLeased";
  }
  if (present === undefined && isLock(wanted) && !rules.retakesLocks) return "lock";
  if (present !== undefined && !(isToUndo ?? rules.overwrites)) return "keepChanged";
  if (wanted.hasLeaseEnded && !rules.dropsLeases) return "leaseEnded";
  if (present !== undefined) return "overwrite";
  return rules.skipsLeased && leaseToWrite(wanted) !== 0n ? "leased" : "recreate";
}

/** Returns the write that carries out the action, or null if the key stays as it is. */
export function stepOf({ key, wanted, present }: Pair, action: Action): Step | null {
  const modRevision = present?.modRevision ?? 0;
  // The key is copied, since it would keep a whole page of values in memory.
  if (action === "delete")
    return { action, key: Buffer.from(key), value: EMPTY, lease: 0n, modRevision };
  if (wanted === undefined || (action !== "recreate" && action !== "overwrite")) return null;
  return { action, key, value: wanted.value, lease: leaseToWrite(wanted), modRevision };
}

function isSame(wanted: Wanted | undefined, present: Present | undefined): boolean {
  if (wanted === undefined || present === undefined) return wanted === present;
  // A different lease counts as a change only if the key could get the wanted lease.
  const isSameLease = wanted.hasLeaseEnded === true || wanted.lease === present.lease;
  return isSameLease && equalBytes(wanted.value, present.value);
}

function leaseToWrite({ lease, hasLeaseEnded }: Wanted): bigint {
  return hasLeaseEnded ? 0n : lease;
}

/** Recognizes the key of an etcd lock or election, which ends with the ID of its lease. */
function isLock({ key, lease }: Wanted): boolean {
  return lease !== 0n && toKey(key).endsWith(`/${lease.toString(16)}`);
}
