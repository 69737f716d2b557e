/** Declares what each group of RPCs needs from the member. */
import type { ApiError } from "../../../src/api/api-errors.ts";
import type { HeaderFields } from "../../../src/api/fast-encoders.ts";
import type { WatchStore } from "../../../src/mvcc/watch/watch-store.ts";
import type { Wal } from "../../../src/wal/wal.ts";
import type { Authenticator } from "../auth/authenticator.ts";
import type { HealthMonitor } from "../../replica/consensus/health-monitor.ts";
import type { LeaseManager } from "../../replica/consensus/lease-manager.ts";
import type { LogReaders } from "../../replica/consensus/log-readers.ts";
import type { Replica } from "../../replica/consensus/replica.ts";
import type { Freshness } from "../follow/freshness.ts";
import type { SourceReader } from "../follow/source-reader.ts";
import type { SuccessorWatch } from "../follow/successor-watch.ts";
import type { DiskIdentity } from "../../replica/disk-identity/disk-identity.ts";
import type { Fence } from "../../replica/integrity/fence.ts";
import type { PrefixLimits } from "./write/prefix-limits.ts";
import type { PeerCalls } from "../../replica/peer/calls.ts";
import type { Links } from "../../replica/peer/links.ts";
import type { EventRecord } from "../../recorder/event-record.ts";
import type { LeaseHolders } from "../../recorder/lease-holders.ts";
import type { CatchUps } from "../../replica/consensus/catch-ups.ts";
import type { Recorder } from "../../recorder/recorder.ts";
import type { Usage } from "../../recorder/usage.ts";
import type { Writers } from "../../recorder/writers.ts";
import type { DataDir } from "../../replica/storage/data-dir.ts";
import type { Origin } from "../../replica/storage/origin.ts";
import type { Authors } from "../../recorder/authors.ts";
import type { LogTimes } from "../../replica/storage/log-times.ts";
import type { StoreSpace } from "../../replica/storage/store-size.ts";
import type { DiskReads } from "./range/disk-reads.ts";
import type { Accounts } from "../../base/config/memory.ts";
import type { RestartGate } from "../../replica/upkeep/restart-gate.ts";
import type { ReadFloor } from "./forward/read-floor.ts";
import type { PathChecks } from "../../replica/peer/path-checks.ts";

/** Enough to identify a caller and to respond. */
export interface CallContext extends Replica {
  readonly memory: Accounts;
  readonly authenticator: Authenticator;
  /** Returns the header of a response at this revision. */
  header(revision: number): HeaderFields;
}

interface Quota {
  /** Returns the error for a write that adds `bytes` to the store, or null if the write is allowed. */
  spaceError(bytes: number): ApiError | null;
}

export interface KvContext extends CallContext, Quota {
  readonly diskReads: DiskReads;
  readonly freshness: Freshness;
  readonly prefixLimits: PrefixLimits;
  readonly writers: Writers;
}

export interface WatchContext extends CallContext {
  readonly floor: ReadFloor;
  readonly freshness: Freshness;
  readonly recorder: Recorder;
  readonly watch: WatchStore;
}

export interface LeaseContext extends CallContext, Quota {
  readonly holders: LeaseHolders;
  readonly leases: LeaseManager;
  readonly peers: PeerCalls;
  readonly recorder: Recorder;
}

/** For membership and versions, which depend on the state of the peers. */
export interface ClusterContext extends CallContext {
  readonly catchUps: CatchUps;
  readonly diskIdentity: DiskIdentity;
  readonly fence: Fence;
  readonly links: Links;
  readonly peers: PeerCalls;
  readonly wal: Wal;
}

export interface MaintenanceContext extends ClusterContext {
  readonly origin: Origin;
  readonly space: StoreSpace;
  readonly usage: Usage;
  readonly writers: Writers;
  readonly prefixLimits: PrefixLimits;
  dbSize(): number;
}

export interface LogContext extends CallContext {
  readonly authors: Authors;
  readonly logReaders: LogReaders;
  readonly logTimes: LogTimes;
  readonly origin: Origin;
  readonly wal: Wal;
}

export interface FollowContext extends CallContext {
  readonly sourceReader: SourceReader;
  readonly successor: SuccessorWatch;
}

/** For the lists of events, lease holders, and watchers. */
export interface ReportContext extends CallContext {
  readonly dataDir: DataDir;
  readonly events: EventRecord;
  readonly holders: LeaseHolders;
  readonly logTimes: LogTimes;
  readonly recorder: Recorder;
  readonly watch: WatchStore;
}

/** For the code that dispatches calls to all services. */
export interface RpcContext
  extends
    KvContext,
    WatchContext,
    LeaseContext,
    MaintenanceContext,
    LogContext,
    FollowContext,
    ReportContext {
  readonly health: HealthMonitor;
  readonly paths: PathChecks;
  readonly restartGate: RestartGate;
}
