/**
 * The client library's calls for status, alarms, defragmentation, hashes, and snapshots. Set `endpoint` to call a certain member.
 */
import {
  AlarmAction,
  type AlarmMember,
  AlarmType,
  DowngradeAction,
  type HashKVResponse,
  type StatusResponse,
} from "../api/gen/maintenance.ts";
import { Maintenance as MaintenanceService } from "../api/gen/methods.ts";
import {
  type Calls,
  type MemberCallOptions,
  READ_OPTIONS,
  SHARED_FIELDS,
  WRITE_OPTIONS,
  optionsOf,
} from "./calls.ts";
import { ID, INTEGER, STRING, check, nullable, object, oneOf } from "./check.ts";
import { ClientError } from "./error.ts";
import { readServerStream } from "./server-stream.ts";
import type { CallOptions } from "./time.ts";

export { AlarmType, type AlarmMember, type HashKVResponse, type StatusResponse };

export interface SnapshotPiece {
  readonly bytes: Uint8Array;
  /** Bytes of the database that follow, without the hash at the end. */
  readonly remainingBytes: number;
  /** The storage version, such as `3.7.0`. Empty if the server is older than 3.6. */
  readonly version: string;
  /** The last log entry that the snapshot contains, and its term. Only in the first piece, and not from an etcd; otherwise 0. */
  readonly logIndex: number;
  readonly logTerm: number;
  /** Says that the alarm CORRUPT is raised, or how old the data is without a leader. Only in the first piece, from Quorate. */
  readonly warning?: string;
}

type HashOptions = MemberCallOptions & { readonly revision?: number | undefined };

const HASH_OPTIONS = object<HashOptions>({ revision: nullable(INTEGER), ...SHARED_FIELDS });
const ALARM = object<AlarmMember>({ memberId: ID, alarm: INTEGER });
const ACTION = oneOf(DowngradeAction);

/** Returns the options for a call whose duration depends on the amount of data. Such a call has no timeout by default. */
function withoutDefaultTimeout<Options extends CallOptions>(options: Options): Options {
  return {
    ...options,
    timeoutMs: options.timeoutMs ?? Number.POSITIVE_INFINITY,
    attemptTimeoutMs: options.attemptTimeoutMs ?? Number.POSITIVE_INFINITY,
  };
}

export class Maintenance {
  readonly #calls: Calls;

  constructor(calls: Calls) {
    this.#calls = calls;
  }

  /** Returns the status of one member. Works without a leader or a quorum. */
  async status(options: MemberCallOptions = {}): Promise<StatusResponse> {
    check("options", options, READ_OPTIONS);
    return await this.#calls.unary(MaintenanceService.status, {}, "local", options);
  }

  async alarms(options: CallOptions = {}): Promise<readonly AlarmMember[]> {
    check("options", options, READ_OPTIONS);
    const request = { action: AlarmAction.get, memberId: 0n, alarm: AlarmType.none };
    return (await this.#calls.unary(MaintenanceService.alarm, request, "read", options)).alarms;
  }

  /** Clears an alarm, and returns the cleared ones. */
  async disarm(alarm: AlarmMember, options: CallOptions = {}): Promise<readonly AlarmMember[]> {
    check("alarm", alarm, ALARM);
    check("options", options, WRITE_OPTIONS);
    const request = {
      action: AlarmAction.deactivate,
      memberId: alarm.memberId,
      alarm: alarm.alarm,
    };
    return (await this.#calls.unary(MaintenanceService.alarm, request, "write", options)).alarms;
  }

  /** Returns free space to the file system. Has no timeout unless `timeoutMs` is set. */
  async defragment(options: MemberCallOptions = {}): Promise<void> {
    check("options", options, WRITE_OPTIONS);
    const untimedOptions = withoutDefaultTimeout(options);
    await this.#calls.unary(MaintenanceService.defragment, {}, "local", untimedOptions);
  }

  /** Returns the hash of the history up to `revision`, by default the latest. Members with the same data return the same hash. */
  async hashKv(options: HashOptions = {}): Promise<HashKVResponse> {
    check("options", options, HASH_OPTIONS);
    const request = { revision: options.revision ?? 0 };
    const untimedOptions = withoutDefaultTimeout(options);
    return await this.#calls.unary(MaintenanceService.hashKv, request, "local", untimedOptions);
  }

  /** Transfers the leadership to the member `targetId`. Sends the request to the leader, unless `endpoint` is set. */
  async moveLeader(targetId: bigint, options: MemberCallOptions = {}): Promise<void> {
    check("targetId", targetId, ID);
    check("options", options, WRITE_OPTIONS);
    const endpoint = options.endpoint ?? (await this.leader(options));
    const request = { targetId };
    const leaderOptions = { ...options, endpoint };
    await this.#calls.unary(MaintenanceService.moveLeader, request, "write", leaderOptions);
  }

  /** Returns the endpoint of the leader. Fails with "unavailable" if it is not among the client's endpoints. */
  async leader(options: CallOptions = {}): Promise<string> {
    check("options", options, READ_OPTIONS);
    const checks = this.#calls.endpoints.names.map(async (endpoint) => {
      const { leader, header } = await this.status({ ...options, endpoint });
      if (leader !== 0n && header?.memberId === leader) return endpoint;
      throw new ClientError("unavailable", "not leader", { endpoint });
    });
    try {
      return await Promise.any(checks);
    } catch (thrown) {
      throw new ClientError("unavailable", "none of the endpoints is the leader", {
        cause: thrown,
      });
    }
  }

  /**
   * Reads a snapshot of a member's database in etcd's format. Write the pieces to a file in order. The last one ends with the
   * SHA-256 of everything before it. If the stream breaks, the call fails and must be started again.
   */
  async *snapshot(options: MemberCallOptions = {}): AsyncGenerator<SnapshotPiece, void, undefined> {
    check("options", options, READ_OPTIONS);
    const pieces = readServerStream(this.#calls, MaintenanceService.snapshot, {}, options);
    for await (const { blob: bytes, ...about } of pieces) {
      const { remainingBytes, version, logIndex, logTerm, warning } = about;
      yield {
        bytes,
        remainingBytes,
        version,
        logIndex,
        logTerm,
        ...(warning !== "" && { warning }),
      };
    }
  }

  /** Checks, enables or cancels a downgrade. Returns the cluster version. */
  async downgrade(
    action: keyof typeof DowngradeAction,
    version: string,
    options: CallOptions = {},
  ): Promise<string> {
    check("action", action, ACTION);
    check("version", version, STRING);
    const request = { action: DowngradeAction[action], version };
    const kind = action === "validate" ? "read" : "write";
    check("options", options, optionsOf(kind));
    return (await this.#calls.unary(MaintenanceService.downgrade, request, kind, options)).version;
  }
}
