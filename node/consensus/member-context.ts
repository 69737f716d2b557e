/** What the gRPC services need from the member that they run in. */
import type { ApiError } from "../../src/api/api-errors.ts";
import type { HeaderFields, HeaderIds } from "../../src/api/fast-encoders.ts";
import type {
  FollowPromoteResponse,
  FollowStatusResponse,
  FollowSwitchResponse,
} from "../../src/api/gen/follow.ts";
import type { StateMachine } from "../../src/state-machine/state-machine.ts";
import type { WatchStore } from "../../src/mvcc/watch/watch-store.ts";
import type { RaftStatus } from "../../src/raft/status.ts";
import type { MemberId } from "../../src/raft/types.ts";
import type { Clock, Logger } from "../../src/base/ports.ts";
import type { Config } from "../config/config.ts";
import type { DataDir, Identity } from "../storage/data-dir.ts";
import type { Authenticator } from "../auth/authenticator.ts";
import type { LogTimes } from "../storage/log-times.ts";
import type { Wal } from "../../src/wal/wal.ts";
import type { LogReaders } from "./log-readers.ts";
import type { RaftLoop } from "./raft-loop.ts";
import type { MemberStats } from "../metrics/stats.ts";
import type { PeerCalls } from "../peer/calls.ts";
import type { Links } from "../peer/links.ts";
import type { RequestIds } from "./request-ids.ts";
import type { StoreSpace } from "../storage/store-size.ts";
import type { ResponseBudget } from "./response-budget.ts";

/**
 * `notLeader`: the leader must renew the lease. `lost`: leadership could not be confirmed, so the client should retry.
 */
export type Renewal =
  | { readonly kind: "renewed"; readonly ttl: number }
  | { readonly kind: "notLeader" }
  | { readonly kind: "lost" };

/** Renews leases on the leader. On other members `renew` returns `notLeader`. */
export interface LeaseRenewer {
  tick(): void;
  renew(id: bigint): Renewal | Promise<Renewal>;
}

/** Controls how this cluster follows another one. Only the leader's can answer. The responses have no header. */
export interface FollowControl {
  status(): Promise<FollowStatusResponse>;
  /** Makes this cluster take writes instead of the followed one, which may refuse writes for `maxFreezeMs`. */
  switch(maxFreezeMs: number): Promise<FollowSwitchResponse>;
  /** Resolves once everything is applied here that the followed cluster had acknowledged before the call. */
  catchUp(): Promise<void>;
  /** Makes this cluster follow the one that has taken over from it. */
  begin(): Promise<void>;
  /** Makes this cluster take writes without asking the followed one. */
  promote(): Promise<FollowPromoteResponse>;
}

/** Looks whether the cluster at --follow-endpoints takes writes, too. Only the leader's does. */
export interface SuccessorControl {
  /** What a status of this cluster has to say about that; empty if nothing. */
  report(): Partial<Pick<FollowStatusResponse, "problem" | "warning">>;
}

/** How new this member's data are while its cluster follows another one. */
export interface FreshnessControl {
  /** In milliseconds; null if it is unknown, or if the cluster follows no other one. */
  readonly ageMs: number | null;
  /** Why this member must not answer serializable reads; null if it may. */
  readonly error: ApiError | null;
  /** Why the changes of the data no longer arrive here, so that watches must end; null if they do. Also for a frozen cluster. */
  readonly watchError: ApiError | null;
  /** Resolves once this cluster has everything that the followed one had acknowledged before the call. */
  confirm(): Promise<void>;
  /** Called once a second. */
  tick(): void;
}

export interface MemberContext {
  readonly config: Config;
  readonly identity: Identity;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly headerIds: HeaderIds;
  readonly requestIds: RequestIds;
  readonly loop: RaftLoop;
  readonly wal: Wal;
  readonly logReaders: LogReaders;
  readonly logTimes: LogTimes;
  /** Replaced when a snapshot is installed, so read it at each use. */
  readonly machine: StateMachine;
  readonly watch: WatchStore;
  readonly leases: LeaseRenewer;
  readonly sourceReader: FollowControl;
  readonly successor: SuccessorControl;
  readonly freshness: FreshnessControl;
  readonly peers: PeerCalls;
  readonly links: Links;
  readonly responses: ResponseBudget;
  readonly space: StoreSpace;
  readonly dataDir: DataDir;
  readonly stats: MemberStats;
  readonly authenticator: Authenticator;
  /** The response header for a revision, with the current term. */
  header(revision: number): HeaderFields;
  raftStatus(): RaftStatus;
  isLeader(): boolean;
  isLearner(): boolean;
  leader(): MemberId;
  /** Size of the store's files and of the data that is not yet written to them, in bytes; never 0. */
  dbSize(): number;
  /**
   * Why a write that adds `bytes` to the store is rejected; null if it is allowed. Raises the alarm NOSPACE at the
   * quota.
   */
  spaceError(bytes: number): ApiError | null;
  /** Resolves true once `target` leads, false if that does not happen in time. */
  transferLeadership(target: MemberId): Promise<boolean>;
}
