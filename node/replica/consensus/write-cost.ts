/**
 * Estimates what a client's write costs the cluster, before it enters the log. The unit is the time that a member spends on one
 * byte of a large value.
 */
import { toKey } from "../../../src/base/bytes.ts";
import type { RequestOp } from "../../../src/api/gen/kv.ts";
import { assumedValueBytesOf } from "../../../src/mvcc/key-sizes.ts";
import type { Write } from "../../../src/state-machine/command.ts";
import { toRangeEnd } from "../../../src/state-machine/range-end.ts";
import type { StateMachine } from "../../../src/state-machine/state-machine.ts";

/** The cost of an entry, apart from its bytes. */
export const ENTRY_COST = 2_048;
/** The costs of each key that is written or deleted, and of each key that is compared. */
const CHANGED_KEY_COST = 512;
const COMPARED_KEY_COST = 32;

/** Returns the cost of the keys that applying the write visits. A transaction counts with its costlier branch. */
export function keysCostOf(machine: StateMachine, op: Write | RequestOp["request"]): number {
  if (op?.kind === "put" || op?.kind === "requestPut") return CHANGED_KEY_COST;
  if (op?.kind === "deleteRange" || op?.kind === "requestDeleteRange")
    return CHANGED_KEY_COST * keyCountOf(machine, op.value);
  if (op?.kind !== "txn" && op?.kind !== "requestTxn") return 0;
  const { compare, success, failure } = op.value;
  let cost = Math.max(branchCostOf(machine, success), branchCostOf(machine, failure));
  for (const each of compare) cost += COMPARED_KEY_COST * keyCountOf(machine, each);
  return cost;
}

function branchCostOf(machine: StateMachine, ops: readonly RequestOp[]): number {
  let cost = 0;
  for (const { request } of ops) cost += keysCostOf(machine, request);
  return cost;
}

function keyCountOf(
  { store }: StateMachine,
  { key, rangeEnd }: { readonly key: Uint8Array; readonly rangeEnd: Uint8Array },
): number {
  return rangeEnd.length === 0 ? 1 : store.count(toKey(key), toRangeEnd(rangeEnd));
}

/**
 * Returns the size of the values that the write's puts with `ignoreValue` store again, although the request does not contain
 * them. A transaction counts with its larger branch. A value whose size only the disk knows counts as `unknownBytes`.
 */
export function keptBytesOf(
  machine: StateMachine,
  op: Write | RequestOp["request"],
  unknownBytes?: number,
): number {
  if (op?.kind === "txn" || op?.kind === "requestTxn") {
    const { success, failure } = op.value;
    return Math.max(
      branchKeptBytesOf(machine, success, unknownBytes),
      branchKeptBytesOf(machine, failure, unknownBytes),
    );
  }
  if ((op?.kind !== "put" && op?.kind !== "requestPut") || !op.value.ignoreValue) return 0;
  const { backend, store } = machine;
  const version = store.current(toKey(op.value.key));
  if (version === null) return 0;
  const bytes = store.sizeOf(version.key) ?? backend.values.sizeOf(version.main, version.sub);
  return bytes >= 0 ? bytes : (unknownBytes ?? assumedValueBytesOf(backend));
}

function branchKeptBytesOf(
  machine: StateMachine,
  ops: readonly RequestOp[],
  unknownBytes: number | undefined,
): number {
  let bytes = 0;
  for (const { request } of ops) bytes += keptBytesOf(machine, request, unknownBytes);
  return bytes;
}
