/** The rows of the permission matrix: a request for each method of the client port, and the callers that may make it. */
import { permission } from "../../../src/api/gen/auth.ts";
import * as auth from "../../../src/api/gen/auth-service.ts";
import * as cluster from "../../../src/api/gen/cluster.ts";
import * as election from "../../../src/api/gen/election.ts";
import { encodeEventsRequest, eventsRequest } from "../../../src/api/gen/events.ts";
import * as follow from "../../../src/api/gen/follow.ts";
import { encodeHealthCheckRequest } from "../../../src/api/gen/health.ts";
import { encodeHistoryRequest, historyRequest } from "../../../src/api/gen/history.ts";
import * as holders from "../../../src/api/gen/holders.ts";
import * as kv from "../../../src/api/gen/kv.ts";
import * as lease from "../../../src/api/gen/lease.ts";
import * as lock from "../../../src/api/gen/lock.ts";
import * as log from "../../../src/api/gen/log.ts";
import * as maintenance from "../../../src/api/gen/maintenance.ts";
import * as usage from "../../../src/api/gen/usage.ts";
import * as watch from "../../../src/api/gen/watch.ts";
import { freePorts } from "../cluster.ts";

/**
 * Callers that may make a request: `public`, all; `publicUnlessBadToken`, all except those with an invalid token; `identified`,
 * every user and every certificate; `user`, every user; `permitted`, users with a role that has the keys; `root`, only root;
 * `unknown`, none, since the method does not exist.
 */
export type Served =
  | "public"
  | "publicUnlessBadToken"
  | "identified"
  | "user"
  | "permitted"
  | "root"
  | "unknown";

export interface Row {
  readonly path: string;
  /** Distinguishes rows of one method. */
  readonly about: string;
  readonly request: Uint8Array;
  readonly served: Served;
  /** An error that also counts as permitted, for requests that name something that does not exist. */
  readonly allowedError?: RegExp;
  /** Whether a successful request removes something that other rows need. */
  readonly destroys: boolean;
}

const DESTRUCTIVE = /Delete|Revoke( bare)?$|MemberAdd|Disable|\/Lock\b|Unlock|Election|deleting/;

/** The user "rita" has all permissions on the keys of this lease. */
export const LEASE = 7001n;
/** No key is attached to this lease. */
export const BARE_LEASE = 7002n;
const MISSING_LEASE = 7003n;
const KEY = Buffer.from("right/key");
const END = Buffer.from("right/kez");
const LEASED = Buffer.from("right/leased");
const LOCK = Buffer.from("right/lock");
const OPEN_LOG: log.LogRequestKind = { kind: "open", value: log.logOpen({ keepOnly: true }) };
const POLL = Buffer.from("right/poll");

function row(path: string, served: Served, request: Uint8Array, allowedError?: RegExp): Row {
  const [name = "", about = ""] = path.split(" ", 2);
  const full = name.includes(".") ? `/${name}` : `/etcdserverpb.${name}`;
  // Encoders share one buffer.
  const fixed = { path: full, about, request: Buffer.from(request), served };
  const destroys = DESTRUCTIVE.test(path);
  return allowedError === undefined ? { ...fixed, destroys } : { ...fixed, destroys, allowedError };
}

const put = (more: Partial<kv.PutRequest>): kv.RequestOp =>
  kv.requestOp({ request: { kind: "requestPut", value: kv.putRequest({ key: KEY, ...more }) } });
const nested = kv.txnRequest({
  success: [
    kv.requestOp({
      request: {
        kind: "requestTxn",
        value: kv.txnRequest({
          failure: [
            kv.requestOp({
              request: { kind: "requestTxn", value: kv.txnRequest({ success: [put({})] }) },
            }),
          ],
        }),
      },
    }),
  ],
});
const compared = kv.txnRequest({ compare: [kv.compare({ key: KEY })] });
const readOnly = kv.txnRequest({
  failure: [
    kv.requestOp({ request: { kind: "requestRange", value: kv.rangeRequest({ key: KEY }) } }),
  ],
});
const deleting = kv.txnRequest({
  failure: [
    kv.requestOp({
      request: { kind: "requestDeleteRange", value: kv.deleteRangeRequest({ key: KEY }) },
    }),
  ],
});

const KEY_ROWS: readonly Row[] = [
  row("quorate.History/List", "permitted", encodeHistoryRequest(historyRequest({ key: KEY }))),
  row("KV/Range", "permitted", kv.encodeRangeRequest(kv.rangeRequest({ key: KEY, rangeEnd: END }))),
  row(
    "KV/Range serializable",
    "permitted",
    kv.encodeRangeRequest(kv.rangeRequest({ key: KEY, serializable: true })),
  ),
  row(
    "KV/Range everything",
    "root",
    kv.encodeRangeRequest(
      kv.rangeRequest({ key: Buffer.from([0]), rangeEnd: Buffer.from([0]), countOnly: true }),
    ),
  ),
  row("KV/RangeStream", "permitted", kv.encodeRangeRequest(kv.rangeRequest({ key: KEY }))),
  row("KV/Put", "permitted", kv.encodePutRequest(kv.putRequest({ key: KEY, prevKv: true }))),
  row(
    "KV/Put leased",
    "permitted",
    kv.encodePutRequest(kv.putRequest({ key: LEASED, lease: LEASE })),
  ),
  row(
    "KV/DeleteRange",
    "permitted",
    kv.encodeDeleteRangeRequest(kv.deleteRangeRequest({ key: KEY })),
  ),
  row("KV/Txn empty", "publicUnlessBadToken", kv.encodeTxnRequest(kv.txnRequest({}))),
  row("KV/Txn compare", "permitted", kv.encodeTxnRequest(compared)),
  row("KV/Txn read-only", "permitted", kv.encodeTxnRequest(readOnly)),
  row("KV/Txn deleting", "permitted", kv.encodeTxnRequest(deleting)),
  row("KV/Txn nested", "permitted", kv.encodeTxnRequest(nested)),
  row(
    "KV/Compact",
    "root",
    kv.encodeCompactionRequest(kv.compactionRequest({ revision: 1 })),
    /compacted/,
  ),
  row(
    "Watch/Watch",
    "permitted",
    watch.encodeWatchRequest(
      watch.watchRequest({
        requestUnion: { kind: "createRequest", value: watch.watchCreateRequest({ key: KEY }) },
      }),
    ),
  ),
  row(
    "Lease/LeaseGrant",
    "identified",
    lease.encodeLeaseGrantRequest(lease.leaseGrantRequest({ ttl: 60 })),
  ),
  row("Lease/LeaseRevoke", "permitted", lease.encodeLeaseRevokeRequest({ id: LEASE })),
  row("Lease/LeaseKeepAlive", "permitted", lease.encodeLeaseKeepAliveRequest({ id: LEASE })),
  row(
    "Lease/LeaseTimeToLive keys",
    "permitted",
    lease.encodeLeaseTimeToLiveRequest({ id: LEASE, keys: true }),
  ),
  row(
    "Lease/LeaseTimeToLive",
    "identified",
    lease.encodeLeaseTimeToLiveRequest({ id: LEASE, keys: false }),
  ),
  row("Lease/LeaseRevoke bare", "user", lease.encodeLeaseRevokeRequest({ id: BARE_LEASE })),
  row(
    "Lease/LeaseRevoke missing",
    "user",
    lease.encodeLeaseRevokeRequest({ id: MISSING_LEASE }),
    /lease not found/,
  ),
  row(
    "Lease/LeaseKeepAlive bare",
    "identified",
    lease.encodeLeaseKeepAliveRequest({ id: BARE_LEASE }),
  ),
  row(
    "Lease/LeaseKeepAlive missing",
    "identified",
    lease.encodeLeaseKeepAliveRequest({ id: MISSING_LEASE }),
  ),
  row(
    "Lease/LeaseTimeToLive bare",
    "identified",
    lease.encodeLeaseTimeToLiveRequest({ id: BARE_LEASE, keys: true }),
  ),
  row("Lease/LeaseLeases", "permitted", lease.encodeLeaseLeasesRequest({})),
];

/** Adds a learner on a port where nothing listens. A URL that was removed in the same second cannot be added again. */
export async function newLearner(): Promise<Uint8Array> {
  const peerUrls = [`http://127.0.0.1:${(await freePorts(1))[0]}`];
  return Buffer.from(cluster.encodeMemberAddRequest({ peerUrls, isLearner: true }));
}

const CLUSTER_ROWS: readonly Row[] = [
  row("Cluster/MemberAdd", "root", await newLearner()),
  row(
    "Cluster/MemberRemove",
    "root",
    cluster.encodeMemberRemoveRequest({ id: 99n }),
    /not found|unhealthy|not enough/,
  ),
  row(
    "Cluster/MemberUpdate",
    "root",
    cluster.encodeMemberUpdateRequest({ id: 99n, peerUrls: ["http://127.0.0.1:1"] }),
    /not found/,
  ),
  row(
    "Cluster/MemberPromote",
    "root",
    cluster.encodeMemberPromoteRequest({ id: 99n }),
    /not found/,
  ),
  row("Cluster/MemberList", "identified", cluster.encodeMemberListRequest({ linearizable: true })),
];

const alarm = (action: number): Uint8Array =>
  maintenance.encodeAlarmRequest(maintenance.alarmRequest({ action, alarm: 1, memberId: 99n }));

const MAINTENANCE_ROWS: readonly Row[] = [
  row("Maintenance/Alarm get", "identified", alarm(0)),
  row(
    "Maintenance/Alarm activate",
    "root",
    maintenance.encodeAlarmRequest(maintenance.alarmRequest({ action: 1 })),
  ),
  row("Maintenance/Alarm deactivate", "root", alarm(2)),
  row("Maintenance/Status", "identified", maintenance.encodeStatusRequest({})),
  row("Maintenance/Defragment", "root", maintenance.encodeDefragmentRequest({})),
  row("Maintenance/Hash", "root", maintenance.encodeHashRequest({})),
  row("Maintenance/HashKV", "root", maintenance.encodeHashKVRequest({ revision: 0 })),
  row("Maintenance/Snapshot", "root", maintenance.encodeSnapshotRequest({})),
  row("quorate.Log/Read", "root", log.encodeLogRequest({ kind: OPEN_LOG })),
  row("quorate.Events/List", "user", encodeEventsRequest(eventsRequest({}))),
  row(
    "quorate.Holders/ListLeases",
    "user",
    holders.encodeHeldLeasesRequest(holders.heldLeasesRequest({})),
  ),
  row(
    "quorate.Holders/ListEndedLeases",
    "user",
    holders.encodeEndedLeasesRequest(holders.endedLeasesRequest({})),
  ),
  row(
    "quorate.Holders/ListLocks",
    "user",
    holders.encodeLockNamesRequest({ prefix: LOCK, limit: 0 }),
  ),
  row("quorate.Holders/ListWatchers", "user", holders.encodeWatchersRequest({ limit: 0 })),
  row(
    "quorate.Usage/Count",
    "permitted",
    usage.encodeUsageRequest(usage.usageRequest({ prefix: KEY })),
  ),
  row("quorate.Usage/ListWriters", "user", usage.encodeWritersRequest({})),
  row("quorate.Follow/Role", "public", follow.encodeFollowRoleRequest({})),
  row("quorate.Follow/Status", "root", follow.encodeFollowStatusRequest({})),
  row(
    "quorate.Follow/Switch",
    "root",
    follow.encodeFollowSwitchRequest({ maxFreezeMs: 0 }),
    /follows no other one/,
  ),
  row(
    "quorate.Follow/Promote",
    "root",
    follow.encodeFollowPromoteRequest({}),
    /follows no other one/,
  ),
  row(
    "quorate.Follow/Begin",
    "root",
    follow.encodeFollowBeginRequest({}),
    /no cluster has taken over from this one/,
  ),
  row(
    "Maintenance/MoveLeader",
    "root",
    maintenance.encodeMoveLeaderRequest({ targetId: 99n }),
    /bad leader transferee/,
  ),
  row(
    "Maintenance/Downgrade",
    "root",
    maintenance.encodeDowngradeRequest({ action: 0, version: "none" }),
    /wrong downgrade target version format/,
  ),
];

const granted = auth.authRoleGrantPermissionRequest({
  name: "missing",
  perm: permission({ key: KEY }),
});
const NO_ROLE = /role name not found/;
const NO_USER = /user name not found/;

const AUTH_ROWS: readonly Row[] = [
  row("Auth/AuthEnable", "root", auth.encodeAuthEnableRequest({})),
  row("Auth/AuthDisable", "root", auth.encodeAuthDisableRequest({})),
  row("Auth/AuthStatus", "publicUnlessBadToken", auth.encodeAuthStatusRequest({})),
  row(
    "Auth/Authenticate",
    "public",
    auth.encodeAuthenticateRequest({ name: "rita", password: "rita" }),
  ),
  row(
    "Auth/UserAdd",
    "root",
    auth.encodeAuthUserAddRequest(auth.authUserAddRequest({ name: "rita", password: "x" })),
    /already exists/,
  ),
  row("Auth/UserGet another", "root", auth.encodeAuthUserGetRequest({ name: "root" })),
  row("Auth/UserGet oneself", "permitted", auth.encodeAuthUserGetRequest({ name: "rita" })),
  row("Auth/UserList", "root", auth.encodeAuthUserListRequest({})),
  row("Auth/UserDelete", "root", auth.encodeAuthUserDeleteRequest({ name: "missing" }), NO_USER),
  row(
    "Auth/UserChangePassword",
    "root",
    auth.encodeAuthUserChangePasswordRequest(
      auth.authUserChangePasswordRequest({ name: "missing", password: "x" }),
    ),
    NO_USER,
  ),
  row(
    "Auth/UserGrantRole",
    "root",
    auth.encodeAuthUserGrantRoleRequest({ user: "rita", role: "missing" }),
    NO_ROLE,
  ),
  row(
    "Auth/UserRevokeRole",
    "root",
    auth.encodeAuthUserRevokeRoleRequest({ name: "rita", role: "missing" }),
    /role is not granted/,
  ),
  row("Auth/RoleAdd", "root", auth.encodeAuthRoleAddRequest({ name: "rita" }), /already exists/),
  row("Auth/RoleGet another", "root", auth.encodeAuthRoleGetRequest({ role: "none" }), NO_ROLE),
  row("Auth/RoleGet own", "permitted", auth.encodeAuthRoleGetRequest({ role: "rita" })),
  row("Auth/RoleList", "root", auth.encodeAuthRoleListRequest({})),
  row("Auth/RoleDelete", "root", auth.encodeAuthRoleDeleteRequest({ role: "missing" }), NO_ROLE),
  row(
    "Auth/RoleGrantPermission",
    "root",
    auth.encodeAuthRoleGrantPermissionRequest(granted),
    NO_ROLE,
  ),
  row(
    "Auth/RoleRevokePermission",
    "root",
    auth.encodeAuthRoleRevokePermissionRequest({ role: "none", key: KEY, rangeEnd: END }),
    NO_ROLE,
  ),
];

const leader: election.LeaderKey = {
  name: POLL,
  key: Buffer.from("right/poll/1"),
  rev: 1,
  lease: LEASE,
};

const COMPOSED_ROWS: readonly Row[] = [
  row("v3lockpb.Lock/Lock", "permitted", lock.encodeLockRequest({ name: LOCK, lease: LEASE })),
  row(
    "v3lockpb.Lock/Lock unleased",
    "permitted",
    lock.encodeLockRequest({ name: LOCK, lease: 0n }),
  ),
  row("v3lockpb.Lock/Unlock", "permitted", lock.encodeUnlockRequest({ key: LOCK })),
  row(
    "v3electionpb.Election/Campaign",
    "permitted",
    election.encodeCampaignRequest({ name: POLL, lease: LEASE, value: KEY }),
  ),
  row(
    "v3electionpb.Election/Proclaim",
    "permitted",
    election.encodeProclaimRequest({ leader, value: KEY }),
    /election: not leader/,
  ),
  row("v3electionpb.Election/Leader", "permitted", election.encodeLeaderRequest({ name: POLL })),
  row("v3electionpb.Election/Observe", "permitted", election.encodeLeaderRequest({ name: POLL })),
  row("v3electionpb.Election/Resign", "permitted", election.encodeResignRequest({ leader })),
];

const health = encodeHealthCheckRequest({ service: "" });

export const ROWS: readonly Row[] = [
  ...KEY_ROWS,
  ...CLUSTER_ROWS,
  ...MAINTENANCE_ROWS,
  ...AUTH_ROWS,
  ...COMPOSED_ROWS,
  row("grpc.health.v1.Health/Check", "public", health),
  row("grpc.health.v1.Health/List", "public", new Uint8Array(0)),
  row("grpc.health.v1.Health/Watch", "public", health),
  row("grpc.reflection.v1.ServerReflection/ServerReflectionInfo", "public", Buffer.from([58, 0])),
];
