/**
 * Gives a client's write a portable form: one that has the same effect by the rules of etcd 3.6 and 3.7. The rules differ in some
 * permissions and in the meaning of negative revisions, and the cluster version normally selects them.
 *
 * However, a member can be rolled back to Quorate's first release at any time, and that release applies every entry by the rules
 * of 3.6. If its peers apply the same entry by the rules of 3.7, their data could diverge. So the member that proposes a write
 * decides in advance whatever depends on the version.
 */
import type { ApiError } from "../api/api-errors.ts";
import type { CommandKind } from "../api/gen/command.ts";
import type { RequestOp, TxnRequest } from "../api/gen/kv.ts";
import { ROOT } from "../auth/names.ts";
import { compareBytes } from "../base/bytes.ts";
import { Authorizer } from "./authorize.ts";
import type { Origin } from "./command.ts";
import type { StateMachine } from "./state-machine.ts";
import { ALWAYS_COMPACTED } from "./txn.ts";

export type Write = Extract<CommandKind, { kind: "put" | "deleteRange" | "txn" }>;

export interface PortableWrite {
  readonly write: Write;
  readonly origin: Origin | null;
}

type Machine = Pick<StateMachine, "auth" | "authorizer" | "lessor" | "store" | "versions">;

/** Whether `write` can be proposed as it is, which nearly all can. `origin` is null while authentication is off. */
export function isPortable(machine: Machine, write: Write, origin: Origin | null): boolean {
  if (write.kind === "txn" && hasNegativeRevision(write.value)) return false;
  return (
    origin === null || !hasVersionedPermission(write) || isPermittedBy36(machine, write, origin)
  );
}

/**
 * Returns the portable form of a write, or the error if the user lacks a permission. `machine` must have applied all entries that
 * were committed before the request came.
 */
export function toPortable(
  machine: Machine,
  write: Write,
  origin: Origin | null,
): PortableWrite | { readonly error: ApiError } {
  const portable: Write =
    write.kind === "txn"
      ? { kind: "txn", value: withoutNegativeRevisions(machine, write.value) }
      : write;
  if (origin === null || !machine.auth.enabled) return { write: portable, origin };
  const error = machine.authorizer.checkKeys(origin, write);
  if (error !== null) return { error };
  // A write that only 3.7 permits is proposed as the user root, who may do everything by both sets of rules. The user's
  // permissions are then not checked again when the entry is applied. Two things can change until then:
  // - Users or roles. The entry keeps the user's `authRevision`, so it fails in that case.
  // - The keys of a lease, all of which a put with that lease must be permitted to write. A key that is attached in the meantime
  //   goes unchecked, as if it had been attached after this write.
  const user = isPermittedBy36(machine, write, origin) ? origin.user : ROOT;
  return { write: portable, origin: { ...origin, user } };
}

function isPermittedBy36({ auth, lessor }: Machine, write: Write, origin: Origin): boolean {
  return new Authorizer(auth, lessor, { uses37Rules: false }).checkKeys(origin, write) === null;
}

/**
 * Whether the request may have a part for which 3.7 needs fewer permissions than 3.6 (see Authorizer):
 * - A put that keeps the key's value or lease. Only 3.6 requires read permission for it.
 * - An empty range. 3.6 denies it, and 3.7 checks only its start key.
 */
function hasVersionedPermission(request: Write | RequestOp["request"]): boolean {
  switch (request?.kind) {
    case "put":
    case "requestPut":
      return request.value.ignoreValue || request.value.ignoreLease;
    case "deleteRange":
    case "requestDeleteRange":
    case "requestRange":
      return mayBeEmpty(request.value);
    case "txn":
    case "requestTxn": {
      const { compare, success, failure } = request.value;
      const inOp = (op: RequestOp): boolean => hasVersionedPermission(op.request);
      return compare.some(mayBeEmpty) || success.some(inOp) || failure.some(inOp);
    }
    default:
      return false;
  }
}

/** True for every empty range, but also for the end "\0", which means no end. That only causes a needless check. */
function mayBeEmpty({ key, rangeEnd }: { key: Uint8Array; rangeEnd: Uint8Array }): boolean {
  return rangeEnd.length > 0 && compareBytes(rangeEnd, key) <= 0;
}

function hasNegativeRevision({ success, failure }: TxnRequest): boolean {
  return success.some(readsAtNegativeRevision) || failure.some(readsAtNegativeRevision);
}

function readsAtNegativeRevision({ request }: RequestOp): boolean {
  if (request?.kind === "requestTxn") return hasNegativeRevision(request.value);
  return request?.kind === "requestRange" && request.value.revision < 0;
}

/**
 * Replaces the negative revision of each range in the transaction by one that means the same in both sets of rules.
 *
 * By the rules of 3.6, a negative revision means the latest revision, as 0 does. By those of 3.7, it fails as compacted if it is
 * below the compact revision, which is -1 until the first compaction. So -1 means the latest revision until then, and -2 always
 * fails. See Executor.checkRange.
 */
function withoutNegativeRevisions(machine: Machine, txn: TxnRequest): TxnRequest {
  const convert = ({ request }: RequestOp): RequestOp => {
    if (request?.kind === "requestTxn")
      return { request: { ...request, value: withoutNegativeRevisions(machine, request.value) } };
    if (request?.kind !== "requestRange" || request.value.revision >= 0) return { request };
    const isCompacted =
      machine.versions.uses37Rules && request.value.revision < machine.store.compactRevision;
    const revision = isCompacted ? ALWAYS_COMPACTED : 0;
    return { request: { ...request, value: { ...request.value, revision } } };
  };
  return { ...txn, success: txn.success.map(convert), failure: txn.failure.map(convert) };
}
