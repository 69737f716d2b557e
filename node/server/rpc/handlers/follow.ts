/**
 * The Follow service, which reports on a standby or a read replica, and makes a standby take over. The cluster that it follows is
 * called its source. Only the leader reads from the source, so every call but `role` runs on the leader. Other members pass the
 * call on with the peer RPC in `via`.
 */
import { encodeFollowRoleResponse } from "../../../../src/api/gen/follow.ts";
import { Peer } from "../../../../src/api/gen/methods.ts";
import { QuorateError } from "../../../../src/base/errors.ts";
import type { UnaryCall } from "../../../../src/grpc/service.ts";
import { failWith } from "../../../replica/consensus/fail.ts";
import { linearize } from "../../../replica/consensus/propose.ts";
import { roleOf } from "../../follow/role.ts";
import type { FollowContext } from "../context.ts";
import { headerOf } from "../headers.ts";
import type { LeaderCall } from "../row.ts";

/** The default for how long a switch may keep the source frozen. */
const FREEZE_MS_DEFAULT = 10_000;
const FREEZE_MS_MAX = 600_000;

/** Reports the status. First waits for everything that was committed before the call, such as the end of a takeover. */
export const status: LeaderCall<FollowContext, typeof Peer.followStatus> = {
  via: Peer.followStatus,
  kind: "read",
  async run(context) {
    await linearize(context.replica);
    // `successor` adds a problem or a warning if another cluster may be taking writes too.
    const response = { ...(await context.sourceReader.status()), ...context.successor.report() };
    const { alarms, store } = context.replica.machine;
    return {
      ...response,
      isFrozen: alarms.isFrozen,
      header: headerOf(context.replica, store.revision),
    };
  },
};

/** Makes this cluster take writes instead of its source, without losing any. */
export const switchOver: LeaderCall<FollowContext, typeof Peer.followSwitch> = {
  via: Peer.followSwitch,
  kind: "write",
  // Before a switch, the leader may have to hash the data of both clusters.
  deadlineMs: 1_200_000,
  async run(context, { maxFreezeMs }) {
    if (maxFreezeMs < 0 || maxFreezeMs > FREEZE_MS_MAX) {
      throw new QuorateError(
        "invalidArgument",
        `quorate: the source may be frozen for up to ${FREEZE_MS_MAX} ms, not for ${maxFreezeMs}`,
      );
    }
    const response = await context.sourceReader.switch(
      maxFreezeMs === 0 ? FREEZE_MS_DEFAULT : maxFreezeMs,
    );
    return {
      ...response,
      header: headerOf(context.replica, context.replica.machine.store.revision),
    };
  },
};

/** Makes this cluster take writes without asking its source, which may be down. */
export const promote: LeaderCall<FollowContext, typeof Peer.followPromote> = {
  via: Peer.followPromote,
  kind: "write",
  async run(context) {
    const response = await context.sourceReader.promote();
    return {
      ...response,
      header: headerOf(context.replica, context.replica.machine.store.revision),
    };
  },
};

/** Makes this cluster follow the one that has taken over from it. */
export const begin: LeaderCall<FollowContext, typeof Peer.followBegin> = {
  via: Peer.followBegin,
  kind: "write",
  // The leader connects to the other cluster first.
  deadlineMs: 30_000,
  async run(context) {
    await context.sourceReader.begin();
    const { following, store } = context.replica.machine;
    return { header: headerOf(context.replica, store.revision), follow: following.record };
  },
};

/** Reports whether this cluster takes writes, and from which cluster it has taken over. Any member answers this itself. */
export function role(context: FollowContext, call: UnaryCall): void {
  const { replica } = context;
  linearize(replica).then(
    () => {
      const { alarms, following } = replica.machine;
      const response = roleOf(replica.identity.clusterId, following.record, alarms.isFrozen);
      call.reply(encodeFollowRoleResponse(response));
    },
    (error: unknown) => failWith(call, error),
  );
}
