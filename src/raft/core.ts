/**
 * The state that a Raft member holds in memory, on which the other files of this folder work. A cycle consists of the inputs
 * between two calls of `Raft.ready()`, and a Ready is the work that such a call hands out.
 */
import { assert } from "../base/assert.ts";
import type { Logger, Random } from "../base/ports.ts";
import { Log } from "./log.ts";
import { assertMembership, isMember, isVoter } from "./membership.ts";
import type { Message } from "./message.ts";
import type { Progress } from "./progress.ts";
import type { ReadState } from "./ready.ts";
import type { RaftStorage } from "./storage.ts";
import type { Entry, Index, MemberId, Membership, Term } from "./types.ts";
import { NO_MEMBER } from "./types.ts";

export interface RaftConfig {
  readonly id: MemberId;
  readonly storage: RaftStorage;
  readonly random: Random;
  readonly logger: Logger;
  /** A follower that hears from no leader campaigns after a random number of ticks in [electionTicks, 2 * electionTicks). */
  readonly electionTicks: number;
  /** Invariant: heartbeatTicks < electionTicks. */
  readonly heartbeatTicks: number;
  /** Whether the leader may skip every other heartbeat to a follower that is up to date and has just replied. Default false. */
  readonly skipsHeartbeats?: boolean;
  readonly preVote: boolean;
  readonly checkQuorum: boolean;
  /** Index up to which the state machine is durable at start. */
  readonly applied: Index;
  /** The state machine at `applied` contains the removal of this member: see `Core.removed`. Default false. */
  readonly removed?: boolean;
  /** Data bytes of one append message; a larger entry is sent alone. */
  readonly appendBytesMax: number;
  readonly inflightMessagesMax: number;
  readonly inflightBytesMax: number;
  /** A leader rejects proposals beyond this many uncommitted data bytes, but always accepts one. */
  readonly uncommittedBytesMax: number;
  /** Bytes of durable entries kept in memory, so that followers are served without reading the log. */
  readonly cachedBytesMax: number;
}

/** The immediate result of an input. */
export type StepOutcome =
  | "done"
  /** No leader is known, or all connections to it are closed. The input was dropped. */
  | "noLeader"
  /** Too many bytes are uncommitted: try again later. */
  | "overBudget"
  /** An earlier membership change is not applied yet. A new leader assumes one until it has applied the log that it inherited. */
  | "membershipPending"
  /** Leadership is being transferred. */
  | "transferring"
  /** This member, or the target of a transfer, cannot lead. */
  | "notVoter";

export type Proposal = Pick<Entry, "kind" | "data">;

export interface FollowerRole {
  readonly kind: "follower";
  readonly leader: MemberId;
  /**
   * The state of the connections to the leader: "disconnected" once all are closed, and "dead" once several attempts to connect
   * were refused (`failover.ts`). Each message of the leader resets it to "connected".
   */
  contact: "connected" | "disconnected" | "dead";
  /** Reads of this cycle, not yet sent to the leader. */
  newReads: number[];
  /** Reads sent to the leader and not yet answered, by request number. */
  readonly requestedReads: Map<number, RequestedReads>;
  /** Proposals of this cycle, not yet forwarded. */
  proposalsToForward: Proposal[];
}

/** Reads that a follower has sent to the leader in one request. `requests` has the numbers by which the caller knows them. */
export interface RequestedReads {
  readonly requests: readonly number[];
  /** `Core.ticks` when they were sent. */
  readonly sentTick: number;
}

export interface CandidateRole {
  readonly kind: "preCandidate" | "candidate";
  readonly votes: Map<MemberId, boolean>;
  /**
   * The campaign began before the election timeout, because the leader seems dead. Other members are then about to begin theirs
   * too.
   */
  readonly isEarly: boolean;
}

/** A read that waits for confirmation. `from` is this member, or the follower that asked. */
export interface PendingRead {
  readonly from: MemberId;
  readonly request: number;
  /** `Core.ticks` when it arrived. */
  readonly arrivedTick: number;
}

export interface ReadBatch {
  /** The number of the batch, which heartbeats carry and followers echo. */
  readonly context: number;
  /** The commit index when the batch was formed. That is at least the commit index at the arrival of each of its reads. */
  readonly index: Index;
  readonly reads: readonly PendingRead[];
}

export interface LeaderRole {
  readonly kind: "leader";
  /**
   * Index of the empty entry that began this term. Only entries from here on are committed by counting replicas (Raft paper,
   * section 5.4.2).
   */
  readonly termStart: Index;
  /**
   * Whether this member's vote for itself is known to be durable. The leader sends nothing until it is.
   * - With other voters, it is durable from the start, because vote requests are sent only after the vote is on disk.
   * - A sole voter elects itself at once. If it sent entries and crashed before its term is on disk, it could later fill the same
   *   term with other entries. So it waits until `termStart` is durable, which includes the hard state before it.
   */
  voteDurable: boolean;
  /** The progress of all members but this one. `others` holds the same objects, in the order of the membership. */
  readonly progress: Map<MemberId, Progress>;
  others: Progress[];
  /** NO_MEMBER unless leadership is being transferred. */
  transferTarget: MemberId;
  /** The target has the whole log, and must now be asked to campaign. */
  transferDue: boolean;
  /** Ticks since the transfer began. Only ticks at which the whole log was committed count. */
  transferElapsed: number;
  /** Index of the last entry that may change the membership. At most one such entry is not applied. */
  pendingMembershipIndex: Index;
  /**
   * Index of the empty entry that this leader last appended: at the start of its term, or when it learned of a suspension (see
   * `Core.suspended`). A suspended member can be reinstated once every voter has this entry.
   */
  suspensionIndex: Index;
  /** Data bytes of this term's entries that are not yet handed out as committed. */
  uncommittedBytes: number;
  /** Reads of this cycle, and earlier ones that wait for this term's first commit. */
  newReads: PendingRead[];
  /** Batches that wait for a quorum, by ascending context. */
  readBatches: ReadBatch[];
  /** The context of the newest batch of this term; 0 before the first one. */
  lastReadContext: number;
}

export type Role = FollowerRole | CandidateRole | LeaderRole;

export class Core {
  readonly config: RaftConfig;
  readonly id: MemberId;
  readonly log: Log;
  term: Term;
  /** Candidate that this member voted for in `term`; NO_MEMBER if none. */
  vote: MemberId;
  role: Role;
  membership: Membership;
  /** Index at which `membership` took effect. */
  membershipIndex: Index;
  /**
   * Whether this member applied its own removal. The others may still need its log. Example with voters 2 and 3: (1) leader 2
   * proposes its own removal at index 329 and a write at 330; (2) member 3 acknowledges 329, which 2 commits and applies; (3)
   * entry 330 and the new commit index are lost. Member 3 still counts 2 as a voter, and 2 rejects its vote request because its
   * own log is longer by entry 330.
   *
   * So member 2 keeps leading the remaining members, without counting itself and without accepting proposals, and transfers
   * leadership. If it no longer leads, because it crashed at (2), it may campaign. It then needs a quorum of the remaining
   * members, which shares a voter with any quorum before or after. The caller stops this member once a quorum of the remaining
   * members has applied the removal.
   */
  removed: boolean;
  /**
   * The members that have forgotten votes or entries, because they run on an empty or older disk. This member may be one of them.
   * A quorum is either a majority of the voters that includes none of them, or all voters (`suspension.ts`).
   */
  readonly suspended: Set<MemberId> = new Set();
  /** Ticks since start. */
  ticks = 0;
  /** Ticks since the leader was last heard or the campaign began; on a leader, since the last quorum check. */
  electionElapsed = 0;
  heartbeatElapsed = 0;
  /** electionTicks <= electionTimeout < 2 * electionTicks. */
  electionTimeout = 0;
  /**
   * Request number of the next reads sent to a leader. Starts at random, so that a reply to the previous run matches no request.
   */
  nextReadRequest: number;

  // These four queues become the fields of the same names in the next Ready.
  send: Message[] = [];
  sendAfterSync: Message[] = [];
  reads: ReadState[] = [];
  readsLost: number[] = [];
  /** The leader whose heartbeat must be answered with the next Ready; NO_MEMBER if none. */
  heartbeatFrom: MemberId = NO_MEMBER;
  /** The `ReadBatch.context` of that heartbeat, which the answer echoes. */
  heartbeatContext = 0;
  /** The role may have messages to send with the next Ready. */
  dirty = false;

  constructor(config: RaftConfig) {
    assert(config.id !== NO_MEMBER, "a member has an id");
    assert(config.heartbeatTicks > 0, "heartbeats take time");
    assert(config.heartbeatTicks < config.electionTicks, "heartbeats precede election timeouts");
    const { hardState, membership } = config.storage.initial();
    assertMembership(membership);
    this.config = config;
    this.id = config.id;
    this.log = new Log(config.storage, hardState, config);
    assert(this.log.lastTerm <= hardState.term, "the log holds no entry of a term to come");
    this.term = hardState.term;
    this.vote = hardState.vote;
    this.membership = membership;
    this.membershipIndex = config.applied;
    this.removed = config.removed === true;
    this.nextReadRequest = config.random.between(1, 2 ** 48);
    this.role = makeFollower(NO_MEMBER);
    this.electionTimeout = this.randomTimeout();
  }

  /** NO_MEMBER if no leader is known. */
  get leader(): MemberId {
    switch (this.role.kind) {
      case "follower":
        return this.role.leader;
      case "leader":
        return this.id;
      default:
        return NO_MEMBER;
    }
  }

  /** Whether this member may campaign: it is or was a voter, and has installed any snapshot that it accepted. */
  get promotable(): boolean {
    return (this.removed || isVoter(this.membership, this.id)) && !this.log.restoring;
  }

  /** Sets the members from `index` on. Ids are never reused, so a former voter that is missing was removed. */
  setMembership(index: Index, membership: Membership): void {
    if (isVoter(this.membership, this.id)) this.removed = !isMember(membership, this.id);
    this.membership = membership;
    this.membershipIndex = index;
  }

  randomTimeout(): number {
    const { electionTicks, random } = this.config;
    return random.between(electionTicks, 2 * electionTicks);
  }

  /** Restarts the election timeout, with a new random length. */
  resetElapsed(): void {
    this.electionElapsed = 0;
    this.heartbeatElapsed = 0;
    this.electionTimeout = this.randomTimeout();
  }
}

/** Whether a follower can send a message to its leader. Requests that it cannot send may wait for the next leader. */
export function reachesLeader({ leader, contact }: FollowerRole): boolean {
  return leader !== NO_MEMBER && contact === "connected";
}

export function makeFollower(leader: MemberId): FollowerRole {
  return {
    kind: "follower",
    leader,
    contact: "connected",
    newReads: [],
    requestedReads: new Map(),
    proposalsToForward: [],
  };
}
