/**
 * The states of a running member, and what each state means for clients, readiness, the quorum, and leadership. The routing of
 * calls, membership changes, metrics, the `doctor` command, and the operator all read this table.
 * `node/server/rpc/routing/state-keeper.ts` decides which state a member is in.
 */

/**
 * What a member does with calls and streams that any member could answer, such as reads and writes of keys. Each text completes
 * the sentence "The member …". A member always handles the calls about itself, such as health checks.
 */
export const CALL_HANDLINGS = {
  serve: "serves them. If its peers have been silent since its start, it rejects them",
  hold: "holds them until its state changes",
  forward:
    "forwards them to a peer that is ready, but keeps watches and large reads while it applies entries in time. Without such a peer, it steers them, or rejects them if forwarded calls were lost",
  steer: "serves them slowly, and asks their clients to use another member if they have one",
  reject: "rejects those that need a quorum, and asks their clients to connect again",
  withhold: "rejects all of them, and asks their clients to connect again",
} as const;

export type CallHandling = keyof typeof CALL_HANDLINGS;

export interface StateTraits {
  /** A description of the state that completes the sentence "This member …". */
  readonly means: string;
  readonly calls: CallHandling;
  /** Whether `/ready` succeeds. */
  readonly isReady: boolean;
  /** Whether the member helps a leader to commit, at least once the leader has sent it the log. */
  readonly votes: boolean;
  /** Whether a decision that needs a quorum afterward, such as the removal of a voter, may rely on the member. */
  readonly counts: boolean;
  /** Whether the operator may choose the member as the target of a leadership transfer. */
  readonly mayLead: boolean;
}

const READY = { isReady: true, votes: true, counts: true, mayLead: true } as const;
const UNREADY = { isReady: false, votes: true, counts: true, mayLead: false } as const;
/** The traits of a member that the quorum cannot rely on. */
const ABSENT = { isReady: false, votes: false, counts: false, mayLead: false } as const;

/**
 * The names appear in the response of the HTTP route `/boot`, in metrics, and in the reports between members, so they must not
 * change.
 */
export const MEMBER_STATES = {
  serving: { means: "is healthy", calls: "serve", ...READY },
  distant: {
    means: "is healthy, but much farther from its peers than they are from each other",
    calls: "serve",
    ...READY,
    mayLead: false,
  },
  starting: { means: "is catching up after starting", calls: "hold", ...UNREADY },
  behind: { means: "is catching up with its peers", calls: "forward", ...ABSENT, votes: true },
  impaired: {
    means: "has a slow or stalled disk, or a bad link to the leader",
    calls: "forward",
    ...UNREADY,
  },
  slow: { means: "has slow links to its peers, or lacks CPU time", calls: "steer", ...UNREADY },
  cutOff: { means: "gets no answer from its peers", calls: "reject", ...ABSENT },
  leaderless: { means: "has no leader", calls: "serve", ...UNREADY, mayLead: true },
  stale: {
    means: "is a read replica whose data are too old",
    calls: "serve",
    ...UNREADY,
    mayLead: true,
  },
  learner: { means: "is a learner", calls: "serve", ...ABSENT },
  corrupt: { means: "has the alarm CORRUPT", calls: "serve", ...ABSENT },
  outvoted: {
    means: "has other data than the majority",
    calls: "withhold",
    ...ABSENT,
    votes: true,
  },
  stopping: { means: "is stopping", calls: "serve", ...ABSENT },
  suspended: { means: "has a disk that lacks data that it had", calls: "withhold", ...ABSENT },
  keptOut: { means: "has another history than the majority", calls: "withhold", ...ABSENT },
} as const satisfies Readonly<Record<string, StateTraits>>;

export type MemberState = keyof typeof MEMBER_STATES;

/**
 * Returns the state with this name. Returns null for the empty name, and for a state that only a
 * later release knows.
 */
export function toMemberState(name: string): MemberState | null {
  return Object.hasOwn(MEMBER_STATES, name) ? (name as MemberState) : null;
}
