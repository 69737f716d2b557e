/**
 * Alarms. They are raised and cleared by log entries, so that all members reject the same writes. Besides etcd's NOSPACE and
 * CORRUPT, there is the freeze, which stops writes when another cluster takes over. A freeze is a CORRUPT alarm with a special ID
 * in place of a member's.
 */
import { API_ERRORS, type ApiError } from "../api/api-errors.ts";
import { FOLLOW_ERRORS } from "../api/follow-errors.ts";
import { isFreeze, isFreezeId } from "../api/freeze-alarm.ts";
import type { CommandKind } from "../api/gen/command.ts";
import { Bucket } from "../backend/buckets.ts";
import type { BucketWriter } from "../backend/backend.ts";
import {
  AlarmAction,
  AlarmType,
  decodeAlarmMember,
  encodeAlarmMember,
} from "../api/gen/maintenance.ts";
import type { AlarmMember, AlarmRequest } from "../api/gen/maintenance.ts";
import { holdsPut } from "./command.ts";

export class Alarms {
  readonly #writer: BucketWriter;
  /** The raised alarms by `<type>/<member id>`. */
  readonly #raised = new Map<string, AlarmMember>();

  constructor(writer: BucketWriter) {
    this.#writer = writer;
  }

  /** Loads a raised alarm from its record in the bucket `alarms`. */
  load(payload: Uint8Array): void {
    const alarm = decodeAlarmMember(payload);
    this.#raised.set(mapKeyOf(alarm), alarm);
  }

  /** Returns the raised alarms of one type, or all of them for `AlarmType.none`. */
  list(type: number = AlarmType.none): readonly AlarmMember[] {
    const all = [...this.#raised.values()];
    return type === AlarmType.none ? all : all.filter((alarm) => alarm.alarm === type);
  }

  isRaised(type: number): boolean {
    return this.#raised.size > 0 && this.list(type).length > 0;
  }

  /**
   * Whether `member` has a CORRUPT alarm. Its data is then known to differ from that of its peers, so it must not answer reads.
   */
  isCorrupt(member: bigint): boolean {
    return this.#raised.size > 0 && this.#raised.has(`${AlarmType.corrupt}/${member}`);
  }

  /** Whether this cluster is frozen: another cluster has taken over from it, or is about to. See `isFreeze`. */
  get isFrozen(): boolean {
    return this.#raised.size > 0 && this.list().some(isFreeze);
  }

  /** Whether an alarm says that the data of some members differs. A freeze does not. */
  get isDataInDoubt(): boolean {
    return this.list(AlarmType.corrupt).some((alarm) => !isFreeze(alarm));
  }

  /** Returns the error for a command; null if no alarm forbids it. */
  errorFor(kind: CommandKind): ApiError | null {
    return this.#raised.size === 0 ? null : errorOfAlarms(kind, this.list());
  }

  /**
   * Clears the alarms of members that are not in `members`, since those no longer exist. Alarms without a member (0) and freezes
   * stay, because an administrator has to clear them.
   */
  keepOnly(members: ReadonlySet<bigint>): void {
    for (const { memberId, alarm } of this.list()) {
      if (members.has(memberId) || memberId === 0n || isFreezeId(memberId)) continue;
      this.apply({ action: AlarmAction.deactivate, memberId, alarm });
    }
  }

  /** Clears all freezes. A restore calls this, because it creates a new cluster, from which no other one has taken over. */
  thaw(): void {
    for (const alarm of this.list().filter(isFreeze))
      this.apply({ ...alarm, action: AlarmAction.deactivate });
  }

  /** Applies an alarm request. Returns the alarms that the response lists, as etcd does. */
  apply(request: AlarmRequest): readonly AlarmMember[] {
    const alarm: AlarmMember = { memberId: request.memberId, alarm: request.alarm };
    const mapKey = mapKeyOf(alarm);
    switch (request.action) {
      case AlarmAction.get:
        return this.list(request.alarm);
      case AlarmAction.activate:
        if (request.alarm === AlarmType.none) return [];
        if (!this.#raised.has(mapKey)) {
          this.#raised.set(mapKey, alarm);
          this.#writer.put(Bucket.alarms, alarmKey(alarm), encodeAlarmMember(alarm));
        }
        return [alarm];
      case AlarmAction.deactivate:
        if (!this.#raised.delete(mapKey)) return [];
        this.#writer.delete(Bucket.alarms, alarmKey(alarm));
        return [alarm];
      default:
        return [];
    }
  }
}

/** Commands that change keys, leases, users or roles. */
export const DATA_COMMANDS: ReadonlySet<CommandKind["kind"]> = new Set([
  "put",
  "txn",
  "deleteRange",
  "compaction",
  "leaseGrant",
  "leaseRevoke",
  "leaseCheckpoint",
  "authEnable",
  "authDisable",
  "authUserAdd",
  "authUserDelete",
  "authUserChangePassword",
  "authUserGrantRole",
  "authUserRevokeRole",
  "authRoleAdd",
  "authRoleDelete",
  "authRoleGrantPermission",
  "authRoleRevokePermission",
] as const);

/**
 * Returns the error for a command; null if none of the raised alarms forbids it. The first alarm that applies decides:
 *
 * 1. A freeze forbids all `DATA_COMMANDS`.
 * 2. NOSPACE forbids puts, lease grants, and transactions that contain a put.
 * 3. CORRUPT forbids puts, lease grants, all transactions, deletes, compactions, and the revocation of leases.
 */
export function errorOfAlarms(kind: CommandKind, raised: readonly AlarmMember[]): ApiError | null {
  const isRaised = (type: number): boolean => raised.some(({ alarm }) => alarm === type);
  if (DATA_COMMANDS.has(kind.kind) && raised.some(isFreeze)) return FOLLOW_ERRORS.frozen;
  switch (kind.kind) {
    case "put":
    case "leaseGrant":
      if (isRaised(AlarmType.nospace)) return API_ERRORS.noSpace;
      break;
    case "txn":
      if (isRaised(AlarmType.nospace) && holdsPut(kind.value)) return API_ERRORS.noSpace;
      break;
    case "deleteRange":
    case "compaction":
    case "leaseRevoke":
      break;
    default:
      return null;
  }
  // CORRUPT forbids every command that the switch names.
  return isRaised(AlarmType.corrupt) ? API_ERRORS.corrupt : null;
}

function mapKeyOf(alarm: AlarmMember): string {
  return `${alarm.alarm}/${alarm.memberId}`;
}

/** Returns the alarm's key in the bucket `alarms`. */
export function alarmKey(alarm: AlarmMember): Uint8Array {
  const key = Buffer.alloc(9);
  key[0] = alarm.alarm;
  key.writeBigUInt64BE(alarm.memberId, 1);
  return key;
}
