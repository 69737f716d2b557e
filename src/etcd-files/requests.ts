/**
 * Translates the requests in etcd's log into Quorate's commands. A command has the same effect as its request, even if the
 * request failed in etcd. When Quorate adopts the data directory of a stopped etcd, it uses these commands to apply the entries
 * that etcd's database lacks.
 */
import {
  type Command,
  type CommandKind,
  decodeCommand,
  encodeCommand,
} from "../api/gen/command.ts";
import type { RequestOp, TxnRequest } from "../api/gen/kv.ts";
import { AlarmType } from "../api/gen/maintenance.ts";
import { EMPTY } from "../base/bytes.ts";
import { grantedTtl, NO_LEASE } from "../lease/lessor.ts";
import { CommandField } from "../state-machine/command.ts";
import type { StateMachine } from "../state-machine/state-machine.ts";
import { isSince37 } from "../state-machine/versions.ts";
import { encodeFields, Fields } from "./fields.ts";
import { V2_REQUEST } from "./v2-keys.ts";
import { EntryType, type EtcdEntry } from "./wal.ts";

/** Field numbers of `etcdserverpb.InternalRaftRequest` and of its header. */
const REQUEST = { id: 1, header: 100 } as const;
const HEADER = { user: 2, authRevision: 3 } as const;

/** Quorate's command for each field of etcd's request. Both use the same protobuf message. */
const COMMANDS: Readonly<Record<number, CommandField>> = {
  4: CommandField.put,
  5: CommandField.deleteRange,
  6: CommandField.txn,
  7: CommandField.compaction,
  8: CommandField.leaseGrant,
  9: CommandField.leaseRevoke,
  10: CommandField.alarm,
  11: CommandField.leaseCheckpoint,
  1000: CommandField.authEnable,
  1011: CommandField.authDisable,
  1100: CommandField.authUserAdd,
  1101: CommandField.authUserDelete,
  1103: CommandField.authUserChangePassword,
  1104: CommandField.authUserGrantRole,
  1105: CommandField.authUserRevokeRole,
  1200: CommandField.authRoleAdd,
  1201: CommandField.authRoleDelete,
  1203: CommandField.authRoleGrantPermission,
  1204: CommandField.authRoleRevokePermission,
};
const WITHOUT_EFFECT: ReadonlySet<number> = new Set([
  // Reads of keys, of the state of authentication, of users and of roles.
  3, 1013, 1102, 1106, 1107, 1202,
  // A login. Clients log in again when their token is unknown.
  1012,
  // The cluster's version, a member's name and client URLs, and downgrades. The members set these again themselves.
  1300, 1301, 1302,
]);

/** What `translate` needs to know about the etcd member whose log is replayed. */
export interface Replay {
  /** The state machine as of the previous entry. It applies entries by the rules of etcd 3.7. */
  readonly machine: StateMachine;
  readonly electionMs: number;
  /** etcd's cluster version; empty if it is unknown. */
  readonly clusterVersion: string;
}

/**
 * Returns the data of the entry to apply, which is empty if etcd's entry changes nothing in the store. Throws with the reason if
 * the effect of etcd's entry is unknown.
 */
export function translate({ type, data }: EtcdEntry, replay: Replay): Uint8Array {
  if (type === EntryType.confChange || data.length === 0) return EMPTY;
  if (type !== EntryType.normal) throw new Error(`its type ${type} is unknown`);
  const request = new Fields(data);
  // Skip a request of the v2 API, which is the only kind that has a method. A directory with v2 keys is adopted only if the user
  // has agreed to drop them.
  if (request.present.includes(V2_REQUEST.method)) return EMPTY;
  // Besides its ID and its header, a request has one field, whose number says which kind of request it is.
  const [field = 0] = request.present.filter(
    (each) => each !== REQUEST.id && each !== REQUEST.header,
  );
  if (WITHOUT_EFFECT.has(field)) return EMPTY;
  const commandField = COMMANDS[field];
  // Decode the same bytes under Quorate's field number. Without such a number, the command is empty and has no kind.
  const renumbered = encodeFields(commandField ? { [commandField]: request.bytes(field) } : {});
  const { kind } = decodeCommand(renumbered);
  if (kind === null) throw new Error(`its kind of request (${field}) is unknown`);
  const header = new Fields(request.bytes(REQUEST.header));
  const user = header.text(HEADER.user);
  const command: Command = {
    requestId: 0n,
    caller: null,
    user,
    authRevision: header.number(HEADER.authRevision),
    // A command with `own` is applied without a permission check.
    own: !isCheckedOnApply(kind, user, replay.machine),
    kind,
  };
  const uncertainty = whyEffectIsUncertain(command, kind, replay);
  if (uncertainty !== null) throw new Error(uncertainty);
  // etcd raises a TTL that is too short when it applies the entry. Quorate does that before it proposes an entry, so it is done
  // here.
  if (kind.kind === "leaseGrant") kind.value.ttl = grantedTtl(kind.value.ttl, replay.electionMs);
  return Buffer.from(encodeCommand(command));
}

/** Whether etcd checks the permissions for this request when it applies the entry, and not only before it proposes it. */
function isCheckedOnApply(
  kind: CommandKind,
  user: string,
  { auth, lessor }: StateMachine,
): boolean {
  // A revocation needs a check only if the user is not root, and the lease has keys.
  if (kind.kind === "leaseRevoke")
    return auth.rootError(user) !== null && (lessor.find(kind.value.id)?.keyCount ?? 0) > 0;
  return ["put", "deleteRange", "txn"].includes(kind.kind) || kind.kind.startsWith("auth");
}

/**
 * Returns why etcd may have acknowledged a request that Quorate would not apply, or null if there is no such doubt. Releases of
 * etcd differ in which requests they accept, and etcd's files do not say which patch release wrote them.
 */
function whyEffectIsUncertain(command: Command, kind: CommandKind, replay: Replay): string | null {
  const { alarms } = replay.machine;
  if (kind.kind === "authUserAdd" || kind.kind === "authUserChangePassword") {
    const { password, hashedPassword } = kind.value;
    const usesPassword = kind.kind !== "authUserAdd" || kind.value.options?.noPassword !== true;
    if (usesPassword && password !== "" && hashedPassword === "")
      return "it has a password that is not hashed, as etcd 3.4 writes it";
  }
  if (kind.kind.startsWith("auth") && alarms.isFrozen)
    return "it changes users or roles of a frozen cluster";
  return kind.kind === "txn" ? whyTxnEffectIsUncertain(command, kind.value, replay) : null;
}

/**
 * Older releases of etcd check only a part of a transaction against alarms and permissions. The effect is uncertain if that part
 * passes a check that the whole transaction fails. Since etcd 3.7, the permissions for the whole transaction are always checked.
 */
function whyTxnEffectIsUncertain(
  command: Command,
  whole: TxnRequest,
  replay: Replay,
): string | null {
  const { alarms, auth, authorizer } = replay.machine;
  const alarmErrorOf = (value: TxnRequest): unknown => alarms.errorFor({ kind: "txn", value });
  const checkedPart = partThatOlderReleasesCheck(whole);
  if (alarms.isRaised(AlarmType.nospace) && alarmErrorOf(whole) !== alarmErrorOf(checkedPart))
    return "only some releases of etcd accept this nested transaction during a NOSPACE alarm";
  const isDenied = (value: TxnRequest): boolean =>
    auth.enabled && authorizer.checkEntry(command, { kind: "txn", value }) !== null;
  return !isSince37(replay.clusterVersion) && isDenied(whole) && !isDenied(checkedPart)
    ? "only some releases of etcd permit this transaction to its user"
    : null;
}

/**
 * Returns the part of a transaction that older etcd releases check. They ignore nested transactions, and the lease and the
 * previous value of a put.
 */
function partThatOlderReleasesCheck(txn: TxnRequest): TxnRequest {
  const reduce = (ops: readonly RequestOp[]): RequestOp[] =>
    ops.flatMap(({ request }): RequestOp[] => {
      if (request?.kind === "requestTxn") return [];
      if (request?.kind !== "requestPut") return [{ request }];
      const value = { ...request.value, lease: NO_LEASE, prevKv: false };
      return [{ request: { kind: "requestPut", value } }];
    });
  return { ...txn, success: reduce(txn.success), failure: reduce(txn.failure) };
}
