/**
 * The Cluster service: lists and changes the members of the cluster. Each change has a `validate` function, which `changeMembers`
 * calls before every attempt to propose it. The state machine makes checks of its own when it applies the change.
 */
import { API_ERRORS, type ApiError } from "../../../../src/api/api-errors.ts";
import {
  type Member as ApiMember,
  decodeMemberAddRequest,
  decodeMemberListRequest,
  decodeMemberPromoteRequest,
  decodeMemberRemoveRequest,
  decodeMemberUpdateRequest,
  encodeMemberAddResponse,
  encodeMemberListResponse,
  encodeMemberRemoveResponse,
  encodeMemberUpdateResponse,
} from "../../../../src/api/gen/cluster.ts";
import { MembershipChangeKind, storedMember } from "../../../../src/api/gen/command.ts";
import { Peer } from "../../../../src/api/gen/methods.ts";
import { encodeLearnerPromotion } from "../../../../src/api/gen/peer.ts";
import { isSameUrl } from "../../../../src/base/urls.ts";
import type { UnaryCall } from "../../../../src/grpc/service.ts";
import type { Member } from "../../../../src/state-machine/members.ts";
import type { MemberId } from "../../../../src/raft/types.ts";
import { parsePeerUrls } from "../../../replica/peer/dialer.ts";
import { transferBeforeRemoval } from "../../../replica/consensus/leadership-transfer.ts";
import { memberId } from "../../../replica/storage/member-ids.ts";
import { fail, failWith } from "../../../replica/consensus/fail.ts";
import { linearize } from "../../../replica/consensus/propose.ts";
import type { Replica } from "../../../replica/consensus/replica.ts";
import type { ClusterContext } from "../context.ts";
import { headerOf } from "../headers.ts";
import { changeMembers, strictReconfigError, validateUpToDate } from "./member-change.ts";
import { authRevisionError, callerOf, type Principal } from "../access/principal.ts";
import { dataWithheldError } from "../peers/refuse-peer.ts";
import type { LeaderCall, Unary } from "../row.ts";
import { forwarding } from "../run-on-leader.ts";

/** A learner can be promoted once it has this share of the leader's log. */
const READY_SHARE = 0.9;
const NOT_READY = API_ERRORS.learnerNotReady.text;

/** As in etcd, the headers of this service have no revision. */
const NO_REVISION = 0;

export const memberList: Unary<ClusterContext> = (context, call, message, principal) => {
  const { replica } = context;
  const { linearizable } = decodeMemberListRequest(message);
  const answer = (): void => {
    // Users or roles may have changed since the call was authorized.
    const authError = authRevisionError(replica, principal);
    const header = headerOf(replica, NO_REVISION);
    if (authError !== null) fail(call, authError);
    else call.reply(encodeMemberListResponse({ header, members: apiMembers(replica) }));
  };
  // A member that runs on a wrong disk, which has lost data or has another history, gives no linearizable answer.
  const wrongDiskError = dataWithheldError(context);
  if (!linearizable) answer();
  else if (wrongDiskError !== null) failWith(call, wrongDiskError);
  else linearize(replica).then(answer, (error: unknown) => failWith(call, error));
};

export function memberAdd(
  context: ClusterContext,
  call: UnaryCall,
  message: Uint8Array,
  principal: Principal | null,
): void {
  const { replica } = context;
  const { peerUrls: given, isLearner } = decodeMemberAddRequest(message);
  const peerUrls = parsePeerUrls(given);
  if (peerUrls === null) {
    fail(call, API_ERRORS.memberBadUrls);
    return;
  }
  const id = memberId(peerUrls, replica.config.initialClusterToken, Date.now());
  const member = storedMember({ id, peerUrls, isLearner });
  const kind = isLearner ? MembershipChangeKind.addLearner : MembershipChangeKind.addVoter;
  const validate = (): ApiError | null =>
    strictReconfigError(context, isLearner ? "addLearner" : "addVoter", id) ??
    takenUrlError(replica, member) ??
    (isLearner ? learnerLimitError(replica) : null);
  changeMembers(context, { kind, member }, callerOf(context, call, principal), validate).then(
    () => {
      const header = headerOf(replica, NO_REVISION);
      const members = apiMembers(replica);
      call.reply(encodeMemberAddResponse({ header, member: toApiMember(member), members }));
    },
    (error: unknown) => failWith(call, error),
  );
}

export function memberRemove(
  context: ClusterContext,
  call: UnaryCall,
  message: Uint8Array,
  principal: Principal | null,
): void {
  const { replica } = context;
  const id = decodeMemberRemoveRequest(message).id as MemberId;
  const change = { kind: MembershipChangeKind.remove, member: storedMember({ id }) };
  const validate = (): ApiError | null => strictReconfigError(context, "remove", id);
  const caller = callerOf(context, call, principal);
  // Validate once in advance, so that a removal that is rejected does not move the leadership.
  validateUpToDate(context, validate)
    .then(() => transferBeforeRemoval(replica, context.states, id))
    .then(() => changeMembers(context, change, caller, validate))
    // Make the removal durable here first, because the removed member may be deleted as soon as the call is answered.
    .then(() => replica.loop.saved())
    .then(
      () => {
        const header = headerOf(replica, NO_REVISION);
        call.reply(encodeMemberRemoveResponse({ header, members: apiMembers(replica) }));
      },
      (error: unknown) => failWith(call, error),
    );
}

export function memberUpdate(
  context: ClusterContext,
  call: UnaryCall,
  message: Uint8Array,
  principal: Principal | null,
): void {
  const { replica } = context;
  const { id, peerUrls: given } = decodeMemberUpdateRequest(message);
  const peerUrls = parsePeerUrls(given);
  if (peerUrls === null) {
    fail(call, API_ERRORS.memberBadUrls);
    return;
  }
  const change = { kind: MembershipChangeKind.update, member: storedMember({ id, peerUrls }) };
  // An unknown member passes here, so that the state machine reports it as not found.
  const validate = (): ApiError | null =>
    replica.machine.members.get(id) === null ? null : takenUrlError(replica, change.member);
  changeMembers(context, change, callerOf(context, call, principal), validate).then(
    () => {
      const header = headerOf(replica, NO_REVISION);
      call.reply(encodeMemberUpdateResponse({ header, members: apiMembers(replica) }));
    },
    (error: unknown) => failWith(call, error),
  );
}

export const memberPromote: Unary<ClusterContext> = (context, call, message, principal) => {
  const { id } = decodeMemberPromoteRequest(message);
  const request = encodeLearnerPromotion({ id, caller: callerOf(context, call, principal) });
  forwarding(promoteLearner)(context, call, request, principal);
};

/**
 * Promotes a learner. The leader runs this, because only the leader knows how much of the log the learner has. The member list in
 * the response is also the leader's, since other members may lag. The member that the client has called adds the header, in
 * `finish`.
 */
export const promoteLearner: LeaderCall<ClusterContext, typeof Peer.memberPromote> = {
  via: Peer.memberPromote,
  kind: "write",
  async run(context, { id, caller }) {
    const change = { kind: MembershipChangeKind.promote, member: storedMember({ id }) };
    await changeMembers(context, change, caller, () => promotionError(context, id));
    context.replica.stats.learnerPromotions++;
    return { header: null, members: apiMembers(context.replica) };
  },
  finish: (context, { members }) => ({ header: headerOf(context.replica, NO_REVISION), members }),
};

function promotionError(context: ClusterContext, id: bigint): ApiError | null {
  const { replica } = context;
  const member = replica.machine.members.get(id);
  const status = replica.raftStatus();
  if (status.role !== "leader") return API_ERRORS.notLeader;
  if (member === null) return API_ERRORS.memberNotFound;
  if (!member.isLearner) return API_ERRORS.memberNotLearner;
  const progress = status.progress.find((peer) => peer.id === id);
  if (progress === undefined || progress.match < status.lastIndex * READY_SHARE) {
    const failures = replica.stats.promotionFailures;
    failures.set(NOT_READY, (failures.get(NOT_READY) ?? 0) + 1);
    return API_ERRORS.learnerNotReady;
  }
  return strictReconfigError(context, "promote", id as MemberId);
}

export function apiMembers(replica: Pick<Replica, "machine">): readonly ApiMember[] {
  return replica.machine.members.list().map(toApiMember);
}

function toApiMember(member: Member): ApiMember {
  const { id, name, peerUrls, clientUrls, isLearner } = member;
  return { id, name, peerUrls, clientUrls, isLearner };
}

/**
 * Returns an error if another member has one of these peer URLs, even in another spelling. The state machine compares only the
 * text of URLs. That cannot change, because existing entries must keep their outcome.
 */
function takenUrlError(replica: Replica, { id, peerUrls }: Member): ApiError | null {
  const others = replica.machine.members.list().filter((other) => other.id !== id);
  const taken = others.flatMap((other) => other.peerUrls);
  const isTaken = peerUrls.some((url) => taken.some((each) => isSameUrl(each, url)));
  return isTaken ? API_ERRORS.peerUrlExists : null;
}

function learnerLimitError(replica: Replica): ApiError | null {
  const learners = replica.machine.members.list().filter((member) => member.isLearner).length;
  return learners >= replica.config.maxLearners ? API_ERRORS.tooManyLearners : null;
}
