/**
 * Compares a key as it should be with the key in the store, and decides what to write. `undo` takes the wanted keys from a past
 * revision, and `load` takes them from a file.
 */
import type { KeyValue } from "../../../../src/api/gen/mvcc.ts";
import { EMPTY } from "../../../../src/base/bytes.ts";

/** What the user has allowed besides creating missing keys. */
export interface Rules {
  /** Whether to replace keys that differ. */
  readonly overwrites: boolean;
  /** Whether to delete keys that are not wanted. */
  readonly deletesNew: boolean;
  /** Whether to write keys whose lease has ended, without a lease. */
  readonly dropsLeases: boolean;
}

export interface Wanted {
  readonly value: Uint8Array;
  /** "ended" if the key had a lease that it cannot get back. */
  readonly lease: bigint | "ended";
}

export type Present = Pick<KeyValue, "value" | "lease" | "modRevision">;

/** A planned write. It may happen only if the key is still at `modRevision`, which is 0 for a key that does not exist. */
export interface Step {
  readonly action: "recreate" | "overwrite" | "delete";
  readonly key: Uint8Array;
  /** Empty for a deletion. */
  readonly value: Uint8Array;
  readonly lease: bigint;
  readonly modRevision: number;
}

/** A key that stays as it is. Unless the action is "same", one of the `Rules` forbids the write. */
export interface Skip {
  readonly action: "same" | "keepChanged" | "keepNew" | "leaseEnded";
  readonly key: Uint8Array;
}

export function isStep<Decision extends object>(
  decision: Decision,
): decision is Extract<Decision, Step> {
  return "value" in decision;
}

/** At least one of `wanted` and `present` must exist. */
export function decide(
  key: Uint8Array,
  wanted: Wanted | undefined,
  present: Present | undefined,
  { overwrites, deletesNew, dropsLeases }: Rules,
): Step | Skip {
  const modRevision = present?.modRevision ?? 0;
  if (wanted === undefined)
    return deletesNew
      ? { action: "delete", key, value: EMPTY, lease: 0n, modRevision }
      : { action: "keepNew", key };
  const { value, lease } = wanted;
  if (present !== undefined) {
    // A different lease counts as a change only if the key could get the wanted lease.
    const isSameLease = lease === "ended" || lease === present.lease;
    if (isSameLease && Buffer.compare(value, present.value) === 0) return { action: "same", key };
    if (!overwrites) return { action: "keepChanged", key };
  }
  if (lease === "ended" && !dropsLeases) return { action: "leaseEnded", key };
  const action = present === undefined ? "recreate" : "overwrite";
  return { action, key, value, lease: lease === "ended" ? 0n : lease, modRevision };
}
