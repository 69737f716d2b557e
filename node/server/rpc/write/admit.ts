/**
 * Decides whether a put, a delete, or a transaction enters the log. Permissions are not checked here, because `Guard` does that
 * for all methods.
 */
import { API_ERRORS, type ApiError } from "../../../../src/api/api-errors.ts";
import type { RequestOp } from "../../../../src/api/gen/kv.ts";
import { CommandField, type Write } from "../../../../src/state-machine/command.ts";
import { followingError, linearize } from "../../../replica/consensus/propose.ts";
import type { KvContext } from "../context.ts";

/** What a put is estimated to add to the database besides key and value, as in etcd. */
const PUT_OVERHEAD_BYTES = 256;

export type Verdict =
  | { readonly kind: "rejected"; readonly error: ApiError; readonly lacksSpace: boolean }
  | { readonly kind: "admitted" };

const ADMITTED: Verdict = { kind: "admitted" };

/**
 * Returns null if only `admitAfterCatchUp` can decide, because this member may lag:
 * - The write seems to exceed the limit of a prefix.
 * - This cluster seems to follow another one.
 */
export function admitWrite(context: KvContext, write: Write): Verdict | null {
  const bytes = writtenBytes(write);
  const error = bytes > 0 ? context.spaceError(bytes) : null;
  if (error !== null) return { kind: "rejected", error, lacksSpace: true };
  const isCertain =
    !context.prefixLimits.mayReject(write) &&
    followingError(context, CommandField[write.kind]) === null;
  return isCertain ? ADMITTED : null;
}

/** Catches up with the cluster, and decides what `admitWrite` has left open. `write` must not borrow received bytes. */
export async function admitAfterCatchUp(context: KvContext, write: Write): Promise<Verdict> {
  await linearize(context);
  const exceedsLimit = await context.prefixLimits.rejects(write);
  if (exceedsLimit) return { kind: "rejected", error: API_ERRORS.noSpace, lacksSpace: true };
  const error = followingError(context, CommandField[write.kind]);
  if (error !== null) return { kind: "rejected", error, lacksSpace: false };
  return ADMITTED;
}

/** Bytes that a put, or the larger branch of a transaction, would write; 0 if there is no put. */
function writtenBytes(op: Write | RequestOp["request"]): number {
  if (op?.kind === "put" || op?.kind === "requestPut")
    return PUT_OVERHEAD_BYTES + op.value.key.length + op.value.value.length;
  if (op?.kind !== "txn" && op?.kind !== "requestTxn") return 0;
  return Math.max(branchBytes(op.value.success), branchBytes(op.value.failure));
}

function branchBytes(ops: readonly RequestOp[]): number {
  let bytes = 0;
  for (const { request } of ops) bytes += writtenBytes(request);
  return bytes;
}
