/**
 * Lists the kinds of `MemberEvent`, the record that a member keeps of something notable, such as an election or a slow disk. Each
 * property below is a kind, and its type lists the possible causes ("" if the kind has none). Its comment names the fields of
 * `MemberEvent` that the kind uses. Kinds and causes are text on the wire, and a newer member may send others.
 *
 * An episode is a single event for a condition that lasts or repeats. It begins at `unixMs` and lasts `durationMs`. Its `count`,
 * `totalMs`, and `worstMs` summarize what happened in that time.
 */
export interface EventCauses {
  /**
   * The member started, with `version`. The cause says how the previous run ended. That run lasted at least until
   * `lastSeenUnixMs`.
   */
  readonly start: "first" | "clean" | "unclean";
  /** The member was shut down. */
  readonly stop: "";
  /**
   * `peer` has succeeded `formerLeader` as the leader, in the new `term` and after `totalMs` without a leader. The cause is
   * "start" if this member knew no leader before, and "unknown" if this member was not asked to vote.
   */
  readonly election: LeaderLoss | "transfer" | "start" | "unknown";
  /** An episode of at least an election timeout without a leader, after `formerLeader` in `term`. */
  readonly noLeader: LeaderLoss | "transfer" | "start" | "unknown";
  /** The member follows `peer` in `term` without an election: after its start, or after `totalMs` without contact. */
  readonly leaderFound: "start" | "contact";
  /** An episode of slow disk writes. `worstMs` also grows while a write of the WAL hangs. */
  readonly slowDisk: "wal" | "store";
  /**
   * An episode in which the event loop stood still. It was "busy" with work, waited for the "disk", was "throttled" by its CPU
   * limit, "starved" by other processes, or else "paused": stopped, suspended, swapped out, or blocked in a system call.
   */
  readonly stall: "busy" | "disk" | "throttled" | "starved" | "paused";
  /**
   * An episode of CPU throttling. `percent` is the highest share of throttled periods within a second, and `totalMs` is the
   * throttled time, summed over all CPUs.
   */
  readonly cpuThrottled: "";
  /**
   * An episode of memory pressure. With "limit", the process used up to `bytes` of its `limitBytes`. With "reclaim", its control
   * group waited for memory for `totalMs` in all, and for up to `percent` of a single second.
   */
  readonly memoryPressure: "limit" | "reclaim";
  /** An episode in which `count` round trips to `peer` were slow, several in a row. */
  readonly slowPeer: "";
  /**
   * An episode without a link to `peer`. The causes are:
   * - "gone": nothing listens at the peer's address.
   * - "silent": the peer does not answer.
   * - "rejecting": the peer rejects this member.
   * - "dnsFailing": the lookup of the peer's name fails.
   * - "unknownName": that name does not exist.
   *
   * `reason` says why the peer rejects this member, or else why this member rejects the peer's certificate.
   */
  readonly peerUnreachable: "gone" | "silent" | "rejecting" | "dnsFailing" | "unknownName";
  /**
   * An episode of `count` failed calls. `method`, `address`, and `user` are those of the first call. If the error is not the
   * cluster's fault, each address, user, and method has its own episode, up to a limit. A watch that the member rejects or
   * cancels counts as a failed call, and so does the renewal of a lease that has ended.
   *
   * The cause is a name in `API_ERRORS` (such as "noSpace"), or else the name of a gRPC status (such as "deadlineExceeded"). The
   * cause "gaveUpWaiting" means that a client stopped waiting for a lock. With "turnedAway", a request or a connection has
   * reached no method, and `reason` says why.
   */
  readonly failedCalls: string;
  /**
   * An episode in which all calls of one kind from one client have failed, such as all its writes, and the cluster was not at
   * fault. The cause and the fields are those of `failedCalls`, which counts the same calls.
   */
  readonly failingClient: string;
  /**
   * An episode of calls that took longer than --warning-unary-request-duration, with the same fields as `failedCalls`. The cause
   * is the phase of the call that took longest, such as "replicate" or "apply". `allCalls` counts all calls during the episode,
   * slow or not.
   */
  readonly slowCalls: string;
  /**
   * An episode of `count` connections that were rejected: there were too many, or TLS failed on the port for clients or peers.
   * For a handshake from `address`, `reason` says why. Connections that have sent nothing have neither field.
   */
  readonly rejectedConnections: "limit" | "clientTls" | "peerTls";
  /**
   * An episode in which `user` at `address` caused much load: `count` calls with `bytes` in both directions, and up to `percent`
   * of the load of all clients. `method` is that of the client's busiest connection.
   */
  readonly heavyCaller: "";
  /**
   * An episode in which clients waited for their turns in one queue, for `totalMs` in all. `user` at `address` had most waiting:
   * up to `count` items, such as calls of `method`, and up to `percent` of the waiting work.
   */
  readonly clientsWait: "mainThread" | "log" | "disk" | "memory" | "logins" | "handshakes";
  /**
   * `user` at `address` has changed the member `peer`. An update changes its peer URLs. With "removedWhileDown", this member had
   * no link to `peer` at that moment.
   */
  readonly memberChanged:
    | "added"
    | "addedAsLearner"
    | "promoted"
    | "removed"
    | "removedWhileDown"
    | "updated";
  /** An episode of `count` compactions by `user` at `address`, the last at `revision`. Automatic ones are not recorded. */
  readonly compacted: "";
  /** An episode in which `user` at `address` connected with a certificate that had only `totalMs` left at `unixMs`. */
  readonly expiringCertificate: "";
  /** An alarm of the member `peer`. */
  readonly alarmRaised: AlarmCause;
  readonly alarmCleared: AlarmCause;
  /** An episode with as little as `bytes` free of `limitBytes`. While the disk is "full", writes are rejected. */
  readonly diskSpace: "low" | "full";
  /** The wall clock jumped by `worstMs`, or the machine was suspended for that time. */
  readonly clockJump: "forward" | "backward";
  /** The member's data was replaced by a peer's snapshot, because it was "behind" or "damaged". */
  readonly dataReplaced: "behind" | "damaged";
  /** An episode in which the member serves although a scrub has found damage, because it cannot be rebuilt. */
  readonly damageFound: "";
  /** An episode in which changed TLS files for clients or for peers cannot be loaded, so the old ones stay in use. */
  readonly invalidTlsFiles: "client" | "peer";
  /**
   * An episode in which work piled up. The first three causes are memory budgets, which held up to `bytes` of their `limitBytes`.
   * The others use `count`: the highest number of committed entries that were "unapplied", of applied entries that were
   * "unstored", or of revisions by which a "watcher" was behind without catching up.
   */
  readonly backlog:
    | "proposals"
    | "storeBuffer"
    | "responses"
    | "unapplied"
    | "unstored"
    | "watcher";
  /**
   * An episode in which the client at `address` waits without getting an error. With "streams", its connection has reached the
   * limit of `count` streams. With "futureRevision", its watcher begins `count` revisions ahead of the store.
   */
  readonly stuckClient: "streams" | "futureRevision";
  /**
   * An episode on the leader of a cluster that follows another one. The followed cluster is "unreadable", no longer has the
   * changes that this cluster needs ("outrun"), or was "replaced" by a third cluster. Or this cluster is a minute "behind",
   * "differs" in its hash, or has "diverged" and stopped following.
   */
  readonly following: "unreadable" | "outrun" | "replaced" | "behind" | "differs" | "diverged";
  /**
   * An episode in which the leader cannot rule out that two clusters with a common history both accept writes. The leader
   * regularly asks the cluster at --follow-endpoints whether it has taken over. That cluster accepts "writes" too, has "refused"
   * to answer, or is "unreachable".
   */
  readonly secondWriter: "writes" | "refused" | "unreachable";
  /**
   * A lease has ended, and the cause is the reason (see `lease-ends.ts`). Uses `leaseId`, `ttlSeconds`, `keys`, `revision`,
   * `address`, and `user`. `lastSeenUnixMs` is the time of the last renewal.
   */
  readonly leaseEnded: string;
}

export type EventKind = keyof EventCauses;

/**
 * Why the leader was lost. The other members see one of the first two causes, and the leader itself sees one of the others:
 * - "leaderGone": the leader's process is gone.
 * - "leaderSilent": the leader is silent.
 * - "quorumLost": it heard from no quorum.
 * - "deposed": it learned of a newer term.
 * - "impaired": it transferred leadership while it was impaired.
 */
export type LeaderLoss = "leaderGone" | "leaderSilent" | "quorumLost" | "deposed" | "impaired";

export type AlarmCause = "nospace" | "corrupt" | "freeze" | "other";

/** Begins the `reason` of `rejectedConnections` if a peer's certificate does not name the address that it connects from. */
export const WRONG_SOURCE_ADDRESS = "its certificate is not valid for its source address";
