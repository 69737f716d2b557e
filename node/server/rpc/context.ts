/** Declares what the handlers of each service get. `handlers/reports/context.ts` has the same for the reports. */
import type { WatchStore } from "../../../src/mvcc/watch/watch-store.ts";
import type { Accounts } from "../../base/config/memory.ts";
import type { CatchUps } from "../../replica/consensus/catch-ups.ts";
import type { HealthMonitor } from "../../replica/consensus/health-monitor.ts";
import type { LeaseManager } from "../../replica/consensus/lease-manager.ts";
import type { LogReaders } from "../../replica/consensus/log-readers.ts";
import type { Replica } from "../../replica/consensus/replica.ts";
import type { States } from "../../replica/consensus/states.ts";
import type { DiskIdentity } from "../../replica/disk-identity/disk-identity.ts";
import type { Fence } from "../../replica/integrity/fence.ts";
import type { Integrity } from "../../replica/integrity/integrity.ts";
import type { LogTimes } from "../../replica/storage/log-times.ts";
import type { Authenticator } from "../auth/authenticator.ts";
import type { Freshness } from "../follow/freshness.ts";
import type { SourceReader } from "../follow/source-reader.ts";
import type { SuccessorWatch } from "../follow/successor-watch.ts";
import type { ReadFloor } from "./forward/read-floor.ts";
import type { CallObservers } from "./observers.ts";
import type { DiskReads } from "./range/disk-reads.ts";
import type { PrefixLimits } from "./write/prefix-limits.ts";
import type { SpaceQuota } from "./write/space-quota.ts";

/** Enough to identify a caller and to respond. */
export interface CallContext {
  readonly replica: Replica;
  readonly authenticator: Authenticator;
  readonly memory: Accounts;
}

export interface KvContext extends CallContext {
  readonly diskReads: DiskReads;
  readonly freshness: Freshness;
  readonly observers: CallObservers;
  readonly prefixLimits: PrefixLimits;
  readonly quota: SpaceQuota;
}

export interface WatchContext extends CallContext {
  readonly floor: ReadFloor;
  readonly freshness: Freshness;
  readonly observers: CallObservers;
  readonly watch: WatchStore;
}

export interface LeaseContext extends CallContext {
  readonly leases: LeaseManager;
  readonly observers: CallObservers;
  readonly quota: SpaceQuota;
}

/** For membership, which depends on the state of the peers. */
export interface ClusterContext extends CallContext {
  readonly diskIdentity: DiskIdentity;
  readonly fence: Fence;
  readonly states: States;
}

export interface MaintenanceContext extends CallContext {
  readonly floor: ReadFloor;
  readonly logTimes: LogTimes;
  readonly states: States;
}

export interface LogContext extends CallContext {
  readonly logReaders: LogReaders;
  readonly logTimes: LogTimes;
}

export interface FollowContext extends CallContext {
  readonly sourceReader: SourceReader;
  readonly successor: SuccessorWatch;
}

/** For the service that other members call. */
export interface PeerContext {
  readonly replica: Replica;
  readonly catchUps: CatchUps;
  readonly diskIdentity: DiskIdentity;
  readonly fence: Fence;
  readonly forwarder: {
    hostedCount: number;
    readonly hostedById: Map<string, { reportedReads: number }>;
  };
  readonly health: HealthMonitor;
  readonly integrity: Integrity;
  readonly observers: CallObservers;
}

export interface Contexts {
  readonly call: CallContext;
  readonly kv: KvContext;
  readonly watch: WatchContext;
  readonly lease: LeaseContext;
  readonly cluster: ClusterContext;
  readonly maintenance: MaintenanceContext;
  readonly log: LogContext;
  readonly follow: FollowContext;
  readonly peer: PeerContext;
}
