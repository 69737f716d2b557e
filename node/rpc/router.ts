/** The methods that clients can call, by path. */
import { API_ERRORS } from "../../src/api/api-errors.ts";
import {
  Cluster,
  Election,
  Follow,
  Health,
  KV,
  Lease,
  Lock,
  Log,
  Maintenance,
  Watch,
} from "../../src/api/gen/methods.ts";
import { type Method, type Router, type ServerCall, Status } from "../../src/grpc/service.ts";
import { allMembersServe } from "../consensus/cluster-version.ts";
import { NO_MEMBER } from "../../src/raft/types.ts";
import { fail, failWith } from "../consensus/propose.ts";
import { AUTH_HANDLERS } from "./auth.ts";
import {
  IGNORE_ALL,
  guardStream,
  guardUnary,
  needsGuard,
  type Open,
  type Unary,
} from "./authorize.ts";
import * as cluster from "./cluster.ts";
import { downgrade } from "./downgrade.ts";
import * as election from "./election.ts";
import type { HealthService } from "./health.ts";
import type { MemberContext } from "../consensus/member-context.ts";
import * as follow from "./follow.ts";
import * as kv from "./kv.ts";
import * as lease from "./lease.ts";
import { LocalCalls } from "./local-call.ts";
import * as lock from "./lock.ts";
import { openLog } from "./log.ts";
import { cancelWork } from "./lock-queue.ts";
import * as maintenance from "./maintenance.ts";
import { openObserve } from "./observe.ts";
import { cancelRange } from "./range.ts";
import { RangeStream } from "./range-stream.ts";
import { hash, SnapshotStreams } from "./snapshot.ts";
import { Reflection, REFLECTION_PATHS } from "./reflection.ts";
import type { StreamWatchdog } from "./stream-watchdog.ts";
import { openWatch } from "./watch.ts";

export function buildRouter(
  context: MemberContext,
  watchdog: StreamWatchdog,
  onError: (error: unknown, where: string) => void,
  health: HealthService,
): Router {
  const unary = (
    handler: Unary,
    learner: "served" | "refused" = "refused",
    onCancel: ((call: ServerCall) => void) | null = null,
  ): Method => ({
    kind: "unary",
    handle: (call, message) => {
      if (!isAdmitted(context, call, learner)) return;
      try {
        if (needsGuard(context, call)) guardUnary(context, call, message, handler);
        else handler(context, call, message, null);
      } catch (error) {
        failWith(call, error);
      }
    },
    onCancel,
  });
  const stream = (
    open: Open,
    kind: "bidiStream" | "serverStream" = "bidiStream",
    learner: "served" | "refused" = "refused",
  ): Method => ({
    kind,
    open: (call) => {
      if (!isAdmitted(context, call, learner)) return IGNORE_ALL;
      const receiver = guardStream(context, call, open);
      return call.header("hasleader") === "true" ? watchdog.guard(call, receiver) : receiver;
    },
  });
  const router = new Map<string, Method>([
    [KV.range.path, unary(kv.range, "served", cancelRange)],
    [KV.rangeStream.path, rangeStream(context, watchdog)],
    [KV.put.path, unary(kv.put)],
    [KV.deleteRange.path, unary(kv.deleteRange)],
    [KV.txn.path, unary(kv.txn)],
    [KV.compact.path, unary(kv.compact)],
    [Watch.watch.path, stream(openWatch)],
    [Lease.leaseGrant.path, unary(lease.grant)],
    [Lease.leaseRevoke.path, unary(lease.revoke)],
    [Lease.leaseKeepAlive.path, stream(lease.openKeepAlive)],
    [Lease.leaseTimeToLive.path, unary(lease.timeToLive)],
    [Lease.leaseLeases.path, unary(lease.leases)],
    [Cluster.memberList.path, unary(cluster.memberList)],
    [Cluster.memberAdd.path, unary(cluster.memberAdd)],
    [Cluster.memberRemove.path, unary(cluster.memberRemove)],
    [Cluster.memberUpdate.path, unary(cluster.memberUpdate)],
    [Cluster.memberPromote.path, unary(cluster.memberPromote)],
    [Maintenance.status.path, unary(maintenance.status, "served")],
    [Maintenance.hashKv.path, unary(maintenance.hashKv, "refused", maintenance.cancelHash)],
    [Maintenance.snapshot.path, stream(new SnapshotStreams().open, "serverStream", "served")],
    [Log.read.path, stream(openLog, "bidiStream", "served")],
  ]);
  for (const [path, handler] of [...MAINTENANCE, ...FOLLOW, ...AUTH_HANDLERS])
    router.set(path, unary(handler));
  const local = new LocalCalls({ router, observer: null, onError });
  for (const [path, handler] of LOCAL) {
    const handle: Unary = (_context, call, message) => handler(local, call, message);
    router.set(path, unary(handle, "refused", cancelWork));
  }
  const observe: Open = (_context, call) => openObserve(local, call);
  router.set(Election.observe.path, stream(observe, "serverStream"));
  addPublic(router, health);
  return router;
}

/** The error of etcd 3.6, which does not have this method. */
const NO_RANGE_STREAM = "unknown method RangeStream for service etcdserverpb.KV";

/**
 * Unavailable until all members have it: during an upgrade, a client could otherwise lose it by connecting to another member. The
 * permission is checked with the message, which names the keys.
 */
function rangeStream(context: MemberContext, watchdog: StreamWatchdog): Method {
  return {
    kind: "serverStream",
    open: (call) => {
      if (!isAdmitted(context, call, "refused")) return IGNORE_ALL;
      if (!allMembersServe(context, { major: 3, minor: 7 })) {
        call.end(Status.unimplemented, NO_RANGE_STREAM);
        return IGNORE_ALL;
      }
      const receiver = new RangeStream(context, call);
      return call.header("hasleader") === "true" ? watchdog.guard(call, receiver) : receiver;
    },
  };
}

const MAINTENANCE: readonly (readonly [path: string, handler: Unary])[] = [
  [Maintenance.alarm.path, maintenance.alarm],
  [Maintenance.defragment.path, maintenance.defragment],
  [Maintenance.hash.path, hash],
  [Maintenance.moveLeader.path, maintenance.moveLeader],
  [Maintenance.downgrade.path, downgrade],
];

const FOLLOW: readonly (readonly [path: string, handler: Unary])[] = [
  [Follow.status.path, follow.status],
  [Follow.switch.path, follow.switchOver],
  [Follow.promote.path, follow.promote],
  [Follow.begin.path, follow.begin],
  [Follow.role.path, follow.role],
];

/** Adds the methods that need neither a permission nor a leader. */
function addPublic(router: Map<string, Method>, health: HealthService): void {
  const check: Method = {
    kind: "unary",
    handle: (call, message) => health.check(call, message),
    onCancel: null,
  };
  router.set(Health.check.path, check);
  const list: Method = { kind: "unary", handle: (call) => health.list(call), onCancel: null };
  router.set(Health.list.path, list);
  router.set(Health.watch.path, { kind: "serverStream", open: (call) => health.openWatch(call) });
  const reflection = new Reflection(router);
  const reflect: Method = { kind: "bidiStream", open: (call) => reflection.open(call) };
  for (const path of REFLECTION_PATHS) router.set(path, reflect);
}

/** Methods that call other methods. */
const LOCAL: readonly [
  string,
  (local: LocalCalls, call: ServerCall, message: Uint8Array) => void,
][] = [
  [Lock.lock.path, lock.lock],
  [Lock.unlock.path, lock.unlock],
  [Election.campaign.path, election.campaign],
  [Election.proclaim.path, election.proclaim],
  [Election.leader.path, election.leader],
  [Election.resign.path, election.resign],
];

/** Ends the call with an error if a learner does not serve it, or if it requires a leader and there is none. */
function isAdmitted(
  context: MemberContext,
  call: ServerCall,
  learner: "served" | "refused",
): boolean {
  if (learner === "refused" && context.isLearner()) {
    fail(call, API_ERRORS.notSupportedForLearner);
    return false;
  }
  if (context.leader() === NO_MEMBER && call.header("hasleader") === "true") {
    fail(call, API_ERRORS.noLeader);
    return false;
  }
  return true;
}
