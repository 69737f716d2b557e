/**
 * The kinds of `MemberEvent`, each with its causes and the fields that it uses. They are text on the wire, and a newer member
 * may send others. In an episode, `unixMs` and `durationMs` span what `count`, `totalMs`, and `worstMs` sum up.
 */
export interface EventCauses {
  /** The cause is how the last run ended. `version`; `lastSeenUnixMs`: the last run was alive until then at least. */
  readonly start: "first" | "clean" | "unclean";
  /** The member was shut down. */
  readonly stop: "";
  /**
   * `peer` leads in the new `term`, after `formerLeader` and `totalMs` without a leader. With "start", this member has known no
   * leader before. "unknown" is for a member that was not asked to vote.
   */
  readonly election: LeaderLoss | "transfer" | "start" | "unknown";
  /** An episode of at least an election timeout without a leader, after `formerLeader` in `term`. */
  readonly noLeader: LeaderLoss | "transfer" | "start" | "unknown";
  /** The member follows `peer` in `term` without an election: after its start, or after `totalMs` without contact. */
  readonly leaderFound: "start" | "contact";
  /** An episode of slow writes. `worstMs` also grows while a write of the WAL hangs. */
  readonly slowDisk: "wal" | "store";
  /**
   * An episode in which the event loop stood still. It was "busy" with work, waited for the "disk", was "throttled" by its CPU
   * limit, "starved" by other processes, or else "paused": stopped, frozen, swapped out, or blocked in a system call.
   */
  readonly stall: "busy" | "disk" | "throttled" | "starved" | "paused";
  /** An episode. `percent`: the highest share of throttled periods in a second; `totalMs`: time throttled, summed over CPUs. */
  readonly cpuThrottled: "";
  /**
   * An episode in which the process had up to `bytes` of its `limitBytes` ("limit"), or its control group waited for memory for
   * `totalMs`, up to `percent` of a second ("reclaim").
   */
  readonly memoryPressure: "limit" | "reclaim";
  /** An episode in which `count` round trips to `peer` were slow, several in a row. */
  readonly slowPeer: "";
  /**
   * An episode without a link to `peer`: nothing listens at its address, it does not answer, it rejects this member, the lookup
   * of its name fails, or that name does not exist. `reason`: why it rejects this member, or else why this member rejects its
   * certificate.
   */
  readonly peerUnreachable: "gone" | "silent" | "rejecting" | "dnsFailing" | "unknownName";
  /**
   * An episode of `count` calls. The cause is a name in `API_ERRORS`, or else of a gRPC status, such as "noSpace" or
   * "deadlineExceeded". `method`, `address`, and `user` are those of the first call. If the error is not the cluster's fault,
   * each address, user, and method has its own episode, up to a limit. A watch that the member rejects or cancels counts as a
   * call, and so does the renewal of a lease that has ended. "gaveUpWaiting" means that a client stopped waiting for a lock.
   */
  readonly failedCalls: string;
  /**
   * An episode of calls beyond --warning-unary-request-duration, like `failedCalls`. The cause is the phase that took longest.
   * `allCalls` were made meanwhile.
   */
  readonly slowCalls: string;
  /**
   * An episode of `count` connections that were rejected: there were too many, or TLS failed on the port for clients or peers.
   * If the certificate from `address` was not accepted, `reason` says why.
   */
  readonly rejectedConnections: "limit" | "clientTls" | "peerTls";
  /**
   * An episode in which `address` and `user` made `count` calls with `bytes` in both directions, up to `percent` of all;
   * `method`.
   */
  readonly heavyCaller: "";
  /** An alarm of the member `peer`. */
  readonly alarmRaised: AlarmCause;
  readonly alarmCleared: AlarmCause;
  /** An episode with as little as `bytes` free of `limitBytes`. While the disk is "full", writes are rejected. */
  readonly diskSpace: "low" | "full";
  /** The wall clock was set by `worstMs`, or the machine was suspended for so long. */
  readonly clockJump: "forward" | "backward";
  /** The member's data was replaced by a peer's snapshot, because it was "behind" or "damaged". */
  readonly dataReplaced: "behind" | "damaged";
  /** An episode in which the member serves although a scrub has found damage, because it cannot be rebuilt. */
  readonly damageFound: "";
  /** An episode in which the changed TLS files of this side cannot be loaded, and the old ones stay in use. */
  readonly invalidTlsFiles: "client" | "peer";
  /**
   * An episode in which a memory budget held up to `bytes` of its `limitBytes`. Or up to `count` committed entries were
   * "unapplied", applied ones were "unstored", or a "watcher" that did not catch up was so many revisions behind.
   */
  readonly backlog:
    | "proposals"
    | "storeBuffer"
    | "responses"
    | "unapplied"
    | "unstored"
    | "watcher";
  /**
   * An episode in which the client at `address` waits without an error. Its connection has all the `count` "streams" that it may
   * have, or its watcher begins at a "futureRevision", which is `count` revisions ahead of the store.
   */
  readonly stuckClient: "streams" | "futureRevision";
  /**
   * An episode on the leader of a cluster that follows another one. That one is "unreadable", no longer has what this one needs
   * ("outrun"), or was "replaced" by a third one. Or this one is a minute "behind", "differs" by its hash, or has "diverged" and
   * follows no more.
   */
  readonly following: "unreadable" | "outrun" | "replaced" | "behind" | "differs" | "diverged";
  /** An episode on the leader: the cluster at --follow-endpoints "writes" too, has "refused" to say, or is "unreachable". */
  readonly secondWriter: "writes" | "refused" | "unreachable";
  /**
   * The cause is the reason. `leaseId`, `ttlSeconds`, `keys`, `revision`, `address`, `user`; `lastSeenUnixMs`: the last
   * renewal.
   */
  readonly leaseEnded: string;
}

export type EventKind = keyof EventCauses;

/**
 * The leader's process is gone, or it is silent. On the leader itself: it heard no quorum, learned of a newer term, or
 * transferred leadership while it was impaired.
 */
export type LeaderLoss = "leaderGone" | "leaderSilent" | "quorumLost" | "deposed" | "impaired";

export type AlarmCause = "nospace" | "corrupt" | "freeze" | "other";

/** Begins the `reason` of `rejectedConnections` if a peer's certificate does not name the address that it connects from. */
export const WRONG_SOURCE_ADDRESS = "its certificate is not valid for its source address";
