/**
 * A member as a participant in Raft: who it is, who leads, and how to read and change the replicated state. Code that needs more
 * of the member extends the interface `Replica` in its own folder.
 */
import type { Impairment } from "../../../src/api/impairments.ts";
import type { CallHandling, MemberState } from "../../../src/api/member-states.ts";
import type { Logger } from "../../../src/base/ports.ts";
import type { RaftStatus } from "../../../src/raft/status.ts";
import type { MemberId } from "../../../src/raft/types.ts";
import type { StateMachine } from "../../../src/state-machine/state-machine.ts";
import type { Config } from "../../base/config/config.ts";
import type { MemberStats } from "../../base/stats/stats.ts";
import type { Identity } from "../storage/data-dir.ts";
import type { RaftLoop } from "./raft-loop.ts";
import type { RequestIds } from "./request-ids.ts";

/** Whether this member or a peer is too slow. `health-monitor.ts` measures that. */
export interface Health {
  /** Why this member is much slower than a quorum of its peers; null if it is not. */
  readonly impairment: Impairment | null;
  /** Whether the impairment makes requests wait for more than an election timeout. */
  readonly isStalled: boolean;
  /** Whether this member is too slow to lead. An impaired member always is, and a leader can be without an impairment. */
  readonly isSick: boolean;
  isPeerImpaired(peer: MemberId): boolean;
}

/** The state of each member, such as "serving" or "behind". `src/api/member-states.ts` lists the states and their effects. */
export interface States {
  readonly own: MemberState;
  /** Why this member must not serve its data; null if it may. */
  readonly withheld: string | null;
  /** Why this member is not ready, for people; empty if it is ready. */
  readonly reason: string;
  /**
   * What this member does with clients' calls now, as its state prescribes. If the state says "forward" but no peer can take the
   * calls, this is "steer". If the member can neither catch up nor reach the peers that could take them, this is "reject".
   */
  readonly calls: CallHandling;
  /** The peer to which calls go; null unless they are forwarded. */
  readonly forwardingPeer: MemberId | null;
  /** Whether the member applies entries within an election timeout. See `node/server/rpc/routing/lag.ts`. */
  readonly keepsUp: boolean;
  /** Whether the member has known neither a leader nor a ready peer for longer than an election normally takes. */
  readonly lacksQuorum: boolean;
  of(member: MemberId): MemberState;
}

export interface Replica {
  readonly config: Config;
  readonly identity: Identity;
  readonly logger: Logger;
  readonly stats: MemberStats;
  readonly loop: RaftLoop;
  readonly health: Health;
  readonly states: States;
  readonly requestIds: RequestIds;
  /** Replaced when a snapshot is installed, so read it at each use. */
  readonly machine: StateMachine;
  raftStatus(): RaftStatus;
  /** NO_MEMBER while no leader is known. */
  leader(): MemberId;
  isLeader(): boolean;
  isLearner(): boolean;
  /** Resolves true once `target` leads, false if that does not happen in time. */
  transferLeadership(target: MemberId): Promise<boolean>;
}
