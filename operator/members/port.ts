/**
 * Declares the interface through which the operator calls the members of a cluster. `client.ts` implements it over the network,
 * and tests do so in memory. A parameter `member` is the name of a pod. IDs are lowercase hexadecimal, without leading zeros.
 */
import type { BootReport } from "../../src/api/boot.ts";
import { type AlarmMember, AlarmType } from "../../src/api/gen/maintenance.ts";

/** An entry of the cluster's member list. */
export interface MemberEntry {
  readonly id: string;
  /** Empty until the member has started once. */
  readonly name: string;
  readonly peerUrls: readonly string[];
  readonly isLearner: boolean;
}

export interface MemberState {
  readonly memberId: string;
  readonly clusterId: string;
  /** Null: the member knows no leader. */
  readonly leader: string | null;
  readonly isLearner: boolean;
  readonly version: string;
  readonly raftTerm: number;
  /** Index of the last entry in the member's log. */
  readonly raftIndex: number;
  readonly appliedIndex: number;
  readonly revision: number;
  /** The size of the database, the bytes in use, and the quota. A quota of 0 means the server's default. */
  readonly dbSize: number;
  readonly dbSizeInUse: number;
  readonly dbSizeQuota: number;
  readonly errors: readonly string[];
  /**
   * `disk` and `reachedLimits` are not part of the response to Status, and each needs a call of its own. Each is absent if the
   * member was not asked or did not answer.
   */
  readonly disk?: DiskState;
  readonly reachedLimits?: readonly ReachedLimit[];
}

export interface DiskState {
  /** Whether the member rejects writes for lack of disk space. The member raises no alarm for a full disk. */
  readonly isFull: boolean;
  /** Null if the file system does not report its size. */
  readonly size: { readonly freeBytes: number; readonly totalBytes: number } | null;
  /** The bytes that count toward the quota. Null for a release in which `dbSize` counts toward the quota. */
  readonly quotaUsedBytes: number | null;
  /** The previous data that restores have set aside, by their nonces. Absent until the disk has answered. */
  readonly setAside?: readonly { readonly id: string; readonly bytes: number }[];
}

/** A prefix that gets no new keys, because it has reached its size limit. */
export interface ReachedLimit {
  /** The prefix, with unprintable bytes escaped. */
  readonly prefix: string;
  readonly limitBytes: number;
}

export interface RaisedAlarm {
  readonly memberId: string;
  readonly alarm: "NOSPACE" | "CORRUPT";
}

export function toAlarmMember({ memberId, alarm }: RaisedAlarm): AlarmMember {
  const type = alarm === "NOSPACE" ? AlarmType.nospace : AlarmType.corrupt;
  return { memberId: BigInt(`0x${memberId}`), alarm: type };
}

export interface HistoryHash {
  readonly hash: number;
  /** Two hashes are comparable if `compactRevision` and `revision` are equal. */
  readonly compactRevision: number;
  readonly revision: number;
  /** Whether the member knows that its hash counts in a vote (src/base/witnesses.ts). */
  readonly isWitness: boolean;
  /** Changes when the member's store is replaced. */
  readonly copyId: string;
}

export interface MemberAddress {
  /** Name of the pod. */
  readonly name: string;
  /** Client URL, with the scheme that the member serves. */
  readonly client: string;
  /** URL of the port for probes, which serves `/boot`. */
  readonly probe: string;
}

export interface AdminTls {
  /** Bundle of CA certificates, PEM. */
  readonly ca: string;
  readonly cert: string;
  readonly key: string;
  /** Every member's certificate contains one of these names. */
  readonly serverNames: readonly string[];
}

export interface AdminAccess {
  readonly members: readonly MemberAddress[];
  /** Null: no member uses TLS. */
  readonly tls: AdminTls | null;
  /** Candidates for root's password, tried in this order if the members do not accept the client certificate as root. */
  readonly rootPasswords: readonly string[];
}

/** A user of the store, with a role that no other user has. */
export interface StoreUser {
  readonly name: string;
  readonly ownRole: string;
  /** The permissions of `ownRole`. */
  readonly permissions: readonly StorePermission[];
  /** Further roles, which exist already. */
  readonly roles: readonly string[];
  /** Null: the user logs in with certificates only. */
  readonly password: string | null;
}

export interface StorePermission {
  readonly access: "read" | "write" | "readwrite";
  readonly range:
    | string
    | { readonly prefix: string }
    | { readonly from: string; readonly end: string };
}

/** How a cluster follows another one. */
export interface FollowReport {
  readonly phase: "Following" | "Diverged" | "Switching" | "Off";
  /** Id of the followed cluster, hexadecimal; null before it was reached for the first time. */
  readonly clusterId: string | null;
  /** What is wrong; empty if nothing is. */
  readonly problem: string;
  readonly revision: number;
  /** The age of the data. Null if the age is unknown. */
  readonly lagMs: number | null;
  /** When the data of both clusters was last found equal, in milliseconds since 1970. Null if that never happened. */
  readonly hashEqualAt: number | null;
  /** Whether the data must be copied again, because the followed cluster no longer has the changes that are needed next. */
  readonly needsSeed: boolean;
}

export interface LargestPrefix {
  /** The prefix, with unprintable bytes escaped. */
  readonly name: string;
  /** The prefix's share of the size of all keys and their history, from 0 to 1. */
  readonly share: number;
}

/**
 * The members of one cluster. A method that names no member calls any member that answers. All methods reject if the result is
 * unknown, so a failed read never looks like an empty result.
 */
export interface Admin {
  /** Resolves to the member list. The read is linearizable. */
  members(): Promise<readonly MemberEntry[]>;
  /** Resolves with the new member's id. Rejects if a member has this peer URL or there is a learner already. */
  addLearner(peerUrl: string): Promise<string>;
  /** Changes a member's peer URL. Rejects if the member does not exist or another member has this URL. */
  updatePeerUrl(id: string, peerUrl: string): Promise<void>;
  /** Promotes a learner. Resolves to false if the learner has not caught up yet, and to true if the member is a voter now. */
  promote(id: string): Promise<boolean>;
  /** Removes a member. Also succeeds if the member was already removed. */
  remove(id: string): Promise<void>;
  /** Transfers the leadership. `from` is the name of the current leader's pod. */
  moveLeader(from: string, targetId: string): Promise<void>;
  /** The state that this member itself reports. */
  status(member: string): Promise<MemberState>;
  /** Performs a linearizable read at this member, which shows that it is healthy. Resolves with the revision. */
  linearizableRead(member: string): Promise<number>;
  /** Resolves to the free space on the member's volume, or to null if the file system does not report it. */
  freeBytes(member: string): Promise<number | null>;
  /** Resolves to the state of the member's disk. Rejects if the member's release does not report its disk. */
  disk(member: string): Promise<DiskState>;
  /** Resolves to the prefixes that have reached their limits. Rejects if the member's release has no prefix limits. */
  reachedLimits(member: string): Promise<readonly ReachedLimit[]>;
  hashKv(member: string, revision: number): Promise<HistoryHash>;
  alarms(): Promise<readonly RaisedAlarm[]>;
  /** Clears an alarm. Rejects for the alarm with which a switch has frozen the cluster. */
  disarm(alarm: RaisedAlarm): Promise<void>;
  /** Compacts the history. Also succeeds if the history was already compacted to this revision. */
  compact(revision: number): Promise<void>;
  defragment(member: string): Promise<void>;
  /** Whether authentication is on. The read is linearizable, and does not need the right password. */
  authEnabled(): Promise<boolean>;
  /** Resolves to the first password with which root can log in, or to null if none works. Without authentication, any works. */
  rootPasswordAmong(passwords: readonly string[]): Promise<string | null>;
  /** Creates the user root or changes its password, grants it the role root, and enables authentication. */
  enableAuth(password: string): Promise<void>;
  /**
   * Creates the user, or changes the user to have exactly these roles and permissions. An existing user keeps its password
   * unless `renewsCredential` is true. Rejects if one of `roles` does not exist.
   */
  setUser(user: StoreUser, renewsCredential: boolean): Promise<void>;
  /** Removes the user and its own role. Also succeeds if the user or the role does not exist. */
  removeUser(user: Pick<StoreUser, "name" | "ownRole">): Promise<void>;
  /** The names of all roles. */
  roles(): Promise<readonly string[]>;
  /** Resolves to the user's roles, or to an empty list if the user does not exist. */
  rolesOf(user: string): Promise<readonly string[]>;
  /** What the leader says about the cluster that this one follows. */
  following(): Promise<FollowReport>;
  /**
   * Makes a frozen cluster follow the cluster at its --follow-endpoints. Rejects unless that cluster has taken over from the
   * frozen cluster, and has the same history.
   */
  beginFollowing(): Promise<void>;
  /**
   * Returns the prefix that takes the most space. A member has to count all keys to find it, so the result comes from the latest
   * count, and is null if no count has succeeded recently. If a new count is due, asks this member for it, but does not wait for
   * the answer.
   */
  largestPrefix(member: string): LargestPrefix | null;
  /** Resolves to the member's report on its start, identity, and certificates (GET /boot). Needs no quorum. */
  boot(member: string): Promise<BootReport>;
}

/** Keeps connections to the members of each cluster between reconciles. `cluster` is its `namespace/name`. */
export interface AdminPool {
  connect(cluster: string, access: AdminAccess): Admin;
  /** Closes the connections to a cluster that was deleted or has no members. */
  forget(cluster: string): void;
}
