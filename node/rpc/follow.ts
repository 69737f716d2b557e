/** The Follow service. The leader answers, since it reads the followed cluster. */
import {
  decodeFollowSwitchRequest,
  encodeFollowBeginResponse,
  encodeFollowPromoteResponse,
  encodeFollowRoleResponse,
  encodeFollowStatusResponse,
  encodeFollowSwitchResponse,
} from "../../src/api/gen/follow.ts";
import type {
  FollowBeginResponse,
  FollowPromoteResponse,
  FollowStatusResponse,
  FollowSwitchRequest,
  FollowSwitchResponse,
} from "../../src/api/gen/follow.ts";
import { QuorateError } from "../../src/base/errors.ts";
import type { ServerCall } from "../../src/grpc/service.ts";
import type { MemberContext } from "../consensus/member-context.ts";
import { failWith, linearize } from "../consensus/propose.ts";
import { roleOf } from "../follow/role.ts";
import { headerOf } from "./headers.ts";
import { runOnLeader } from "./run-on-leader.ts";

const FREEZE_MS = 10_000;
const FREEZE_MS_MAX = 600_000;

export function status(context: MemberContext, call: ServerCall): void {
  runOnLeader(
    context,
    "read",
    () => statusAsLeader(context),
    (leader) => context.peers.followStatus(leader),
  ).then(
    (response) => call.reply(encodeFollowStatusResponse(response)),
    (error: unknown) => failWith(call, error),
  );
}

/** Begins after everything that was committed before the call, such as the end of a switch. */
export async function statusAsLeader(context: MemberContext): Promise<FollowStatusResponse> {
  await linearize(context);
  const response = { ...(await context.sourceReader.status()), ...context.successor.report() };
  const { alarms, store } = context.machine;
  return { ...response, isFrozen: alarms.isFrozen, header: headerOf(context, store.revision) };
}

export function switchOver(context: MemberContext, call: ServerCall, message: Uint8Array): void {
  const request = decodeFollowSwitchRequest(message);
  runOnLeader(
    context,
    "write",
    () => switchAsLeader(context, request),
    (leader) => context.peers.followSwitch(leader, request),
  ).then(
    (response) => call.reply(encodeFollowSwitchResponse(response)),
    (error: unknown) => failWith(call, error),
  );
}

export async function switchAsLeader(
  context: MemberContext,
  { maxFreezeMs }: FollowSwitchRequest,
): Promise<FollowSwitchResponse> {
  if (maxFreezeMs < 0 || maxFreezeMs > FREEZE_MS_MAX) {
    throw new QuorateError(
      "invalidArgument",
      `quorate: the source may be frozen for up to ${FREEZE_MS_MAX} ms, not for ${maxFreezeMs}`,
    );
  }
  const response = await context.sourceReader.switch(maxFreezeMs === 0 ? FREEZE_MS : maxFreezeMs);
  return { ...response, header: headerOf(context, context.machine.store.revision) };
}

export function promote(context: MemberContext, call: ServerCall): void {
  runOnLeader(
    context,
    "write",
    () => promoteAsLeader(context),
    (leader) => context.peers.followPromote(leader),
  ).then(
    (response) => call.reply(encodeFollowPromoteResponse(response)),
    (error: unknown) => failWith(call, error),
  );
}

export async function promoteAsLeader(context: MemberContext): Promise<FollowPromoteResponse> {
  const response = await context.sourceReader.promote();
  return { ...response, header: headerOf(context, context.machine.store.revision) };
}

export function begin(context: MemberContext, call: ServerCall): void {
  runOnLeader(
    context,
    "write",
    () => beginAsLeader(context),
    (leader) => context.peers.followBegin(leader),
  ).then(
    (response) => call.reply(encodeFollowBeginResponse(response)),
    (error: unknown) => failWith(call, error),
  );
}

export async function beginAsLeader(context: MemberContext): Promise<FollowBeginResponse> {
  await context.sourceReader.begin();
  const { following, store } = context.machine;
  return { header: headerOf(context, store.revision), follow: following.record };
}

export function role(context: MemberContext, call: ServerCall): void {
  linearize(context).then(
    () => {
      const { alarms, following } = context.machine;
      const response = roleOf(context.identity.clusterId, following.record, alarms.isFrozen);
      call.reply(encodeFollowRoleResponse(response));
    },
    (error: unknown) => failWith(call, error),
  );
}
