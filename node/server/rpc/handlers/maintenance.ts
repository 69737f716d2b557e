/** The Maintenance service, without snapshots (`snapshot.ts`) and downgrades (`downgrade.ts`). */
import { API_ERRORS, type ApiError } from "../../../../src/api/api-errors.ts";
import {
  AlarmAction,
  AlarmType,
  decodeAlarmRequest,
  decodeHashKVRequest,
  decodeMoveLeaderRequest,
  encodeAlarmResponse,
  encodeDefragmentResponse,
  encodeHashKVResponse,
  encodeMoveLeaderResponse,
  encodeStatusResponse,
} from "../../../../src/api/gen/maintenance.ts";
import { copyBytes } from "../../../../src/base/bytes.ts";
import type { ServerCall, UnaryCall } from "../../../../src/grpc/service.ts";
import type { HashOptions } from "../../../../src/mvcc/hash.ts";
import { CommandField } from "../../../../src/state-machine/command.ts";
import type { Reply } from "../../../../src/state-machine/reply.ts";
import { NO_MEMBER, type MemberId } from "../../../../src/raft/types.ts";
import { clusterVersionOf } from "../../../replica/consensus/cluster-version.ts";
import { ETCD_VERSION } from "../../../base/runtime/version.ts";
import { fail, failWith } from "../../../replica/consensus/fail.ts";
import { linearize } from "../../../replica/consensus/propose.ts";
import type { Replica } from "../../../replica/consensus/replica.ts";
import type { MaintenanceContext } from "../context.ts";
import { headerOf } from "../headers.ts";
import { authRevisionError, originForAnyCaller } from "../access/principal.ts";
import type { Unary } from "../row.ts";
import { proposeCall } from "../write/write.ts";

/** etcd's `dbSizeQuota` if there is no quota. */
const NO_QUOTA = -1;

const ALARM_NAMES: Readonly<Record<number, string>> = {
  [AlarmType.nospace]: "NOSPACE",
  [AlarmType.corrupt]: "CORRUPT",
};

/** Answers Status with the state of this member. A learner serves this call too. */
export function status(context: MaintenanceContext, call: UnaryCall): void {
  const { replica } = context;
  const { machine } = replica;
  const raft = replica.raftStatus();
  // The errors list each alarm in the form in which etcd prints it, which ends with a space.
  const errors = machine.alarms
    .list()
    .map(({ memberId, alarm }) => `memberID:${memberId} alarm:${ALARM_NAMES[alarm] ?? alarm} `);
  if (context.states.withheld !== null) errors.push(context.states.withheld);
  if (raft.leader === NO_MEMBER) errors.unshift(API_ERRORS.noLeader.text);
  call.reply(
    encodeStatusResponse({
      header: headerOf(replica, machine.store.revision),
      version: ETCD_VERSION,
      dbSize: replica.space.bytes,
      leader: raft.leader,
      raftIndex: raft.commit,
      raftTerm: raft.term,
      raftAppliedIndex: raft.applied,
      errors,
      dbSizeInUse: machine.buffer.liveBytes,
      isLearner: replica.isLearner(),
      storageVersion: clusterVersionOf(machine),
      dbSizeQuota: Number.isFinite(replica.config.quotaBytes)
        ? replica.config.quotaBytes
        : NO_QUOTA,
      downgradeInfo: machine.versions.downgrade,
    }),
  );
}

/** Lists, raises, or clears alarms. All three go through the log. */
export const alarm: Unary<MaintenanceContext> = (context, call, message, principal) => {
  const { action, alarm: type } = decodeAlarmRequest(message);
  // The store keeps the type in one byte. A larger type would overwrite another alarm in the store, but not in memory.
  if (action === AlarmAction.activate && (type & 0xff) !== type) {
    fail(call, { code: "invalidArgument", text: `quorate: ${type} is not the type of an alarm` });
    return;
  }
  // Listing alarms needs no permission, so it must also work with a certificate whose name is not a user. A log entry under such
  // a name would be rejected, so the member then proposes the listing as its own request.
  const origin =
    action === AlarmAction.get ? originForAnyCaller(context.replica, principal) : principal;
  proposeCall(context.replica, call, CommandField.alarm, message, answerAlarm, origin);
};

function answerAlarm(replica: Replica, call: UnaryCall, reply: Reply): void {
  if (reply.kind !== "alarm") return;
  call.reply(
    encodeAlarmResponse({ header: headerOf(replica, reply.revision), alarms: reply.alarms }),
  );
}

export const hashKv: Unary<MaintenanceContext> = (context, call, message, principal) => {
  // Hashing takes a while, so the call fails if users or roles have changed by the time that the hash is ready.
  const answerWithHash = (request: Uint8Array): void =>
    hashKvChecked(context, call, request, {}, () => authRevisionError(context.replica, principal));
  if (decodeHashKVRequest(message).revision <= context.replica.machine.store.revision) {
    answerWithHash(message);
    return;
  }
  // This member does not have the revision yet, but another may already have acknowledged it, so catch up first. If that fails,
  // as it does without a quorum, answer from the data that is here.
  const messageCopy = copyBytes(message);
  linearize(context.replica)
    .catch(() => {})
    .then(() => answerWithHash(messageCopy))
    .catch((error: unknown) => failWith(call, error));
};

/** Answers HashKV for a client or a peer. Calls `checkBeforeReply` once the hash is ready, and fails with its error, if any. */
export function hashKvChecked(
  context: MaintenanceContext,
  call: UnaryCall,
  message: Uint8Array,
  options: HashOptions,
  checkBeforeReply: () => ApiError | null,
  encode: typeof encodeHashKVResponse = encodeHashKVResponse,
): void {
  const { replica } = context;
  const { revision } = decodeHashKVRequest(message);
  const abort = new AbortController();
  call.context = abort; // for `cancelHash`
  const began = performance.now();
  // Read now, because a snapshot may replace the store before its hash is ready.
  const { isWitness: witness, copyId } = replica.origin;
  replica.machine.store.hash(revision, abort.signal, options).then(
    (outcome) => {
      replica.stats.revisionHashes.observe((performance.now() - began) / 1000);
      if (outcome.kind !== "hash") {
        const isCompacted = outcome.kind === "compacted";
        fail(call, isCompacted ? API_ERRORS.compacted : API_ERRORS.futureRevision);
        return;
      }
      const error = checkBeforeReply();
      if (error !== null) {
        fail(call, error);
        return;
      }
      const { hash, compactRevision, revision: hashRevision } = outcome.hash;
      const header = headerOf(replica, outcome.current);
      call.reply(
        encode({
          header,
          hash,
          compactRevision,
          hashRevision,
          witness,
          copyId,
        }),
      );
    },
    (error: unknown) => failWith(call, error),
  );
}

/** Called when the client has canceled the call. */
export function cancelHash(call: ServerCall): void {
  if (call.context instanceof AbortController) call.context.abort();
}

/** Reclaims unused space in this member's files while it serves requests. This is not a compaction of revisions. */
export function defragment(context: MaintenanceContext, call: UnaryCall): void {
  const { replica } = context;
  const before = replica.space.bytes;
  replica.space.defragment().then(
    () => {
      replica.logger.info({ before, after: replica.space.bytes }, "compacted the store's files");
      call.reply(encodeDefragmentResponse({ header: null }));
    },
    (error: unknown) => failWith(call, error),
  );
}

export function moveLeader(
  context: MaintenanceContext,
  call: UnaryCall,
  message: Uint8Array,
): void {
  const target = decodeMoveLeaderRequest(message).targetId as MemberId;
  transferLeadership(context, target).then(
    (error) => {
      if (error === null) call.reply(encodeMoveLeaderResponse({ header: null }));
      else fail(call, error);
    },
    (error: unknown) => failWith(call, error),
  );
}

/** Resolves with null once `target` leads, or with the error that prevented the transfer. */
async function transferLeadership(
  context: MaintenanceContext,
  target: MemberId,
): Promise<ApiError | null> {
  const { replica } = context;
  if (!replica.isLeader()) return API_ERRORS.notLeader;
  // The target may have been added or promoted by a change that is not applied here yet.
  if (!isVoter(replica, target)) await linearize(replica);
  if (!isVoter(replica, target) || context.states.of(target) === "outvoted")
    return API_ERRORS.badLeaderTransferee;
  return (await replica.transferLeadership(target)) ? null : API_ERRORS.timeoutLeaderTransfer;
}

function isVoter(replica: Replica, id: MemberId): boolean {
  return replica.machine.members.get(id)?.isLearner === false;
}
