/**
 * Declares one row for each RPC that clients can call. The router, the JSON gateway, reflection, and the reference of permissions
 * all derive from these rows. `row.ts` explains the fields, and `peer-service.ts` has the RPCs between members.
 */
import { API_ERRORS } from "../../../src/api/api-errors.ts";
import { type RangeRequest, rangeRequest } from "../../../src/api/gen/kv.ts";
import { AlarmAction } from "../../../src/api/gen/maintenance.ts";
import { SERVICES } from "../../../src/api/gen/methods.ts";
import type { MethodSpec } from "../../../src/api/method.ts";
import {
  checkDeleteRange,
  checkPut,
  checkRange,
  checkRangeStream,
  checkTxn,
} from "../../../src/api/validate.ts";
import { assertDefined } from "../../../src/base/assert.ts";
import {
  entryPermission,
  isEmptyTxn,
  type Permission,
  ROOT_ONLY,
} from "../../../src/state-machine/authorize.ts";
import { parsePeerUrls } from "../../replica/peer/dialer.ts";
import * as auth from "./handlers/auth.ts";
import * as cluster from "./handlers/cluster.ts";
import { downgrade } from "./handlers/downgrade.ts";
import * as election from "./handlers/locks/election.ts";
import * as events from "./handlers/reports/events.ts";
import * as follow from "./handlers/follow.ts";
import * as history from "./handlers/reports/history.ts";
import * as holders from "./handlers/reports/holders.ts";
import * as kv from "./handlers/kv.ts";
import * as lease from "./handlers/lease.ts";
import * as lock from "./handlers/locks/lock.ts";
import { openLog } from "./handlers/log.ts";
import * as maintenance from "./handlers/maintenance.ts";
import { openObserve } from "./handlers/locks/observe.ts";
import { cancelRange } from "./range/range.ts";
import { RangeStream } from "./range/range-stream.ts";
import { isSerializable } from "./range/read-txn.ts";
import { previousOf, rangesOfTxn, returnedByTxn } from "./range/read-size.ts";
import type { Access, AnyRow, Row, Unchecked } from "./row.ts";
import { hash } from "./handlers/snapshot.ts";
import * as usage from "./handlers/reports/usage.ts";
import { openWatch } from "./handlers/watch.ts";
import type { Contexts } from "./context.ts";
import type { ReportContext } from "./handlers/reports/context.ts";

const PUBLIC: Unchecked = { needs: "nothing", check: "none" };

/** As in etcd, a certificate is enough, even if its name belongs to no user. Health checks often use such a certificate. */
const IDENTIFIED: Permission<unknown> = { needs: "any user or certificate", check: () => null };

/**
 * Declares a permission that the router does not check. Either the service checks each message of its stream (Watch), or it calls
 * other RPCs on behalf of the client, and those are checked (Lock, Election). `needs` is the text for the reference.
 */
function checkedByService(needs: string): Unchecked {
  return { needs, check: "none" };
}

const READ_RANGE: Permission<RangeRequest> = {
  needs: "`read` on every key of the range",
  check: (authorizer, info, value) => authorizer.checkKeys(info, { kind: "range", value }),
};
const READ_ELECTION = checkedByService(
  "`read` on the keys that begin with the election's name and `/`",
);
const READWRITE_LEADER_KEY = checkedByService("`readwrite` on the leader's key");

/** Any user may call, and the handler leaves out what that user may not see. */
const FILTERED_LISTING = {
  needs:
    "any user, who gets only what concerns keys that it may `read`, its own leases without keys, and only the addresses of its own clients",
  check: "user",
} as const;

type Services = Omit<typeof SERVICES, "Peer">;

export interface ServiceContexts extends Contexts {
  readonly reports: ReportContext;
}

/** The context that the handlers of each service get. */
const CONTEXT_NAMES = {
  Auth: "call",
  Cluster: "cluster",
  Election: "call",
  Events: "reports",
  Follow: "follow",
  Health: "call",
  History: "reports",
  Holders: "reports",
  KV: "kv",
  Lease: "lease",
  Lock: "call",
  Log: "log",
  Maintenance: "maintenance",
  ServerReflection: "call",
  Usage: "reports",
  Watch: "watch",
} as const satisfies Record<keyof Services, keyof ServiceContexts>;
type ContextNames = typeof CONTEXT_NAMES;

const RPCS: {
  [Service in keyof Services]: {
    [Name in keyof Services[Service]]: Row<
      ServiceContexts[ContextNames[Service]],
      Services[Service][Name]
    >;
  };
} = {
  Auth: {
    authEnable: { proposes: "authEnable" },
    authDisable: { proposes: "authDisable" },
    authStatus: {
      access: { needs: "nothing", check: "token" },
      diagnostic: true,
      handle: auth.authStatus,
    },
    authenticate: { access: PUBLIC, hasPassword: true, handle: auth.authenticate },
    userAdd: { proposes: "authUserAdd", hasPassword: true, handle: auth.userAdd },
    userGet: {
      access: {
        needs: "any user for itself, role `root` for others",
        check: (authorizer, info, { name }) =>
          name === info.user ? null : authorizer.checkRoot(info),
      },
      handle: auth.userGet,
    },
    userList: { access: ROOT_ONLY, handle: auth.userList },
    userDelete: { proposes: "authUserDelete" },
    userChangePassword: {
      proposes: "authUserChangePassword",
      hasPassword: true,
      handle: auth.userChangePassword,
    },
    userGrantRole: { proposes: "authUserGrantRole" },
    userRevokeRole: { proposes: "authUserRevokeRole" },
    roleAdd: { proposes: "authRoleAdd", handle: auth.roleAdd },
    roleGet: {
      access: {
        needs: "any user for its own roles, role `root` for others",
        check: (authorizer, info, { role }) => authorizer.checkRole(info, role),
      },
      handle: auth.roleGet,
    },
    roleList: { access: ROOT_ONLY, handle: auth.roleList },
    roleDelete: { proposes: "authRoleDelete" },
    roleGrantPermission: { proposes: "authRoleGrantPermission" },
    roleRevokePermission: { proposes: "authRoleRevokePermission" },
  },
  Cluster: {
    memberAdd: {
      access: ROOT_ONLY,
      validate: ({ peerUrls }) =>
        parsePeerUrls(peerUrls) === null ? API_ERRORS.memberBadUrls : null,
      handle: cluster.memberAdd,
    },
    memberRemove: { access: ROOT_ONLY, handle: cluster.memberRemove },
    memberUpdate: { access: ROOT_ONLY, handle: cluster.memberUpdate },
    memberList: { access: IDENTIFIED, diagnostic: true, handle: cluster.memberList },
    memberPromote: { access: ROOT_ONLY, handle: cluster.memberPromote },
  },
  Election: {
    campaign: {
      access: checkedByService(
        "`readwrite` on the keys that begin with the election's name and `/`",
      ),
      compose: election.campaign,
      awaitsOthers: true,
    },
    proclaim: { access: READWRITE_LEADER_KEY, compose: election.proclaim },
    leader: { access: READ_ELECTION, compose: election.leader },
    observe: { access: READ_ELECTION, open: (_, call, { local }) => openObserve(local, call) },
    resign: { access: READWRITE_LEADER_KEY, compose: election.resign },
  },
  Events: {
    list: {
      access: { needs: "any user; role `root` for addresses, users, and leases", check: "user" },
      learner: "served",
      diagnostic: true,
      handle: events.list,
    },
  },
  Follow: {
    status: { access: ROOT_ONLY, onLeader: follow.status },
    switch: { access: ROOT_ONLY, onLeader: follow.switchOver },
    promote: { access: ROOT_ONLY, onLeader: follow.promote },
    begin: { access: ROOT_ONLY, onLeader: follow.begin },
    role: { access: PUBLIC, diagnostic: true, handle: follow.role },
  },
  Health: {
    check: { always: ({ health }, call, message) => health.check(call, message) },
    list: { always: ({ health }, call) => health.list(call) },
    watch: { alwaysOpen: ({ health }, call) => health.openWatch(call) },
  },
  History: {
    list: {
      access: {
        needs: "`read` on the key",
        check: (authorizer, info, { key }) =>
          authorizer.checkKeys(info, { kind: "range", value: rangeRequest({ key }) }),
      },
      validate: ({ key }) => (key.length === 0 ? API_ERRORS.emptyKey : null),
      learner: "served",
      handle: history.list,
    },
  },
  Holders: {
    listLeases: {
      access: FILTERED_LISTING,
      learner: "served",
      diagnostic: true,
      handle: holders.listLeases,
    },
    listEndedLeases: {
      access: FILTERED_LISTING,
      learner: "served",
      diagnostic: true,
      handle: holders.listEndedLeases,
    },
    listLocks: {
      access: FILTERED_LISTING,
      learner: "served",
      diagnostic: true,
      outvoted: "rejected",
      handle: holders.listLocks,
    },
    listWatchers: {
      access: FILTERED_LISTING,
      learner: "served",
      diagnostic: true,
      handle: holders.listWatchers,
    },
  },
  KV: {
    range: {
      access: READ_RANGE,
      validate: checkRange,
      reads: (request) => [request],
      withoutQuorum: ({ serializable }) => serializable,
      learner: "served",
      handle: kv.range,
      onCancel: cancelRange,
    },
    put: { proposes: "put", validate: checkPut, returns: previousOf, writes: kv.put },
    deleteRange: {
      proposes: "deleteRange",
      validate: checkDeleteRange,
      returns: previousOf,
      writes: kv.deleteRange,
    },
    txn: {
      proposes: "txn",
      validate: (request, { config }) => checkTxn(request, config.maxTxnOps),
      needsNoUser: isEmptyTxn,
      reads: rangesOfTxn,
      returns: returnedByTxn,
      withoutQuorum: isSerializable,
      writes: kv.txn,
    },
    compact: { proposes: "compaction", handle: kv.compact },
    rangeStream: {
      access: READ_RANGE,
      validate: checkRangeStream,
      since: { major: 3, minor: 7 },
      reads: (request) => [request],
      withoutQuorum: true,
      answer: (context, call) => new RangeStream(context, call),
    },
  },
  Lease: {
    leaseGrant: {
      proposes: "leaseGrant",
      access: IDENTIFIED,
      handle: lease.grant,
    },
    leaseRevoke: { proposes: "leaseRevoke", handle: lease.revoke },
    leaseKeepAlive: {
      access: checkedByService(
        `${IDENTIFIED.needs}, with \`write\` on all keys attached to the lease`,
      ),
      moves: lease.openKeepAlive,
    },
    leaseTimeToLive: {
      access: {
        needs: `${IDENTIFIED.needs}; with \`keys\`, \`read\` on all keys attached to the lease`,
        check: (authorizer, info, { id, keys }) =>
          keys ? authorizer.checkLease(info, "leaseRead", id) : null,
      },
      onLeader: lease.timeToLive,
    },
    leaseLeases: {
      // The keys are checked once the leader has listed the leases.
      access: {
        ...IDENTIFIED,
        needs: `${IDENTIFIED.needs}, with \`read\` on all keys attached to any lease`,
      },
      withoutQuorum: true,
      onLeader: lease.leases,
    },
  },
  Lock: {
    lock: {
      access: checkedByService("`readwrite` on the keys that begin with the lock's name and `/`"),
      compose: lock.lock,
      awaitsOthers: true,
    },
    unlock: { access: checkedByService("`write` on the lock's key"), compose: lock.unlock },
  },
  Log: {
    read: { access: ROOT_ONLY, learner: "served", diagnostic: true, open: openLog },
  },
  Maintenance: {
    alarm: {
      proposes: "alarm",
      access: {
        needs: `${IDENTIFIED.needs} to list alarms, role \`root\` to raise or disarm them`,
        check: (authorizer, info, { action }) =>
          action === AlarmAction.get ? null : authorizer.checkRoot(info),
      },
      outvoted: "served",
      handle: maintenance.alarm,
    },
    status: { access: IDENTIFIED, learner: "served", diagnostic: true, handle: maintenance.status },
    defragment: { access: ROOT_ONLY, diagnostic: true, handle: maintenance.defragment },
    hash: { access: ROOT_ONLY, diagnostic: true, handle: hash },
    hashKv: {
      access: ROOT_ONLY,
      diagnostic: true,
      handle: maintenance.hashKv,
      onCancel: maintenance.cancelHash,
    },
    snapshot: {
      access: ROOT_ONLY,
      learner: "served",
      diagnostic: true,
      open: (context, call, { snapshots }) => snapshots.open(context, call),
    },
    moveLeader: { access: ROOT_ONLY, handle: maintenance.moveLeader },
    downgrade: { access: ROOT_ONLY, handle: downgrade },
  },
  ServerReflection: {
    serverReflectionInfo: { alwaysOpen: ({ reflection }, call) => reflection.open(call) },
  },
  Usage: {
    count: {
      access: {
        needs: "`read` on some keys under the prefix, and only these count",
        check: "user",
      },
      learner: "served",
      diagnostic: true,
      handle: usage.count,
      onCancel: usage.cancel,
    },
    listWriters: {
      access: {
        needs:
          "any user, who gets its own writes; `read` on all keys for those of others, and role `root` for their clients",
        check: "user",
      },
      learner: "served",
      diagnostic: true,
      handle: usage.listWriters,
    },
  },
  Watch: {
    watch: {
      access: checkedByService("`read` on every key watched"),
      withoutQuorum: true,
      moves: openWatch,
    },
  },
};

/** A row with its method, for code that handles any of them. */
export interface Rpc {
  readonly spec: MethodSpec<unknown, unknown>;
  readonly row: AnyRow;
  readonly contextName: ContextNames[keyof Services];
  /** Whether every member gives the same answer. Only such calls are forwarded, or turned away because of the member's state. */
  readonly isPortable: boolean;
}

/** The other services are about the member that is called, or are composed of calls to these. */
const PORTABLE_SERVICES: ReadonlySet<string> = new Set<keyof Services>([
  "Auth",
  "KV",
  "Lease",
  "Watch",
]);

/** In the order of the schema. */
export const ALL_RPCS: readonly Rpc[] = Object.entries<Record<string, unknown>>(RPCS).flatMap(
  ([service, rows]) =>
    Object.entries(SERVICES[service as keyof Services]).map(([name, spec]) => {
      // The type of `RPCS` already demands every row. But after an RPC is added to the schema, `npm run generate` runs this code
      // without a type check, and should say what is missing.
      const row = assertDefined(
        rows[name],
        `${service}.${name} needs a row in node/server/rpc/rpcs.ts`,
      );
      const isPortable = PORTABLE_SERVICES.has(service) && (row as AnyRow).diagnostic !== true;
      const contextName = CONTEXT_NAMES[service as keyof Services];
      return { spec, row, contextName, isPortable } as Rpc;
    }),
);

/** Returns the permission that the RPC needs. Must not be called for methods that are always served. */
export function accessOf({ row }: Rpc): Access<unknown> {
  return (
    row.access ??
    entryPermission(assertDefined(row.proposes, "a row names its command or its permission"))
  );
}
