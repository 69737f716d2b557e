/**
 * The boot protocol between the operator and the members that it runs. A member with an empty disk cannot tell whether it is new
 * or has lost its data, and a member with data cannot tell whether the cluster has continued without it. So the operator writes a
 * boot file for each member, which says whether the member may start. A member that may not start with its data is fenced: its
 * process runs, but serves nothing.
 *
 * The member reports its state as JSON at `/boot`. 64-bit ids are lowercase hexadecimal strings. operator/DESIGN.md has more.
 */
import type { Formats } from "../base/releases.ts";

/** What a boot ticket permits (see `BootTicket`). */
export type BootMode =
  /** Create a new cluster with this member as the only one. */
  | "bootstrap"
  /** Join a running cluster, which has already added the member by its peer URL. */
  | "join"
  /** Start a new cluster with this member's data, after the quorum was lost. An administrator has to request it. */
  | "forceNew";

/**
 * A boot ticket permits a member one start that creates or joins a cluster. Without one, a member with an empty disk waits. A
 * member that has data ignores `bootstrap` and `join`; `forceNew` needs data.
 */
export interface BootTicket {
  readonly mode: BootMode;
  /** Unique. A member stores the nonce of the last ticket that it used, so that it uses none twice. */
  readonly nonce: string;
  readonly incarnation: number;
  /** Null if not known yet. A member with data of another cluster is fenced. */
  readonly clusterId: string | null;
  /** For `join`: all members of the cluster including this one, in the format of `--initial-cluster`. */
  readonly initialCluster: string;
}

/** A fence says what the data on a member's disk must match. A member whose data does not is fenced. */
export interface BootFence {
  /** 1 for a new cluster, and one more after each recovery or restore. The cluster has continued without data of a lower one. */
  readonly incarnation: number;
  readonly clusterId: string | null;
  /** Null if not known yet. A disk with the data of another member id is fenced, because that member was removed. */
  readonly memberId: string | null;
}

/** The content of the file `<member name>.json`. */
export interface BootFile {
  readonly ticket: BootTicket | null;
  readonly fence: BootFence | null;
  /** Set if a user has fenced this member. It serves nothing, but its process, disk, and files are kept for inspection. */
  readonly fencedByUser?: true;
}

export type BootPhase =
  /** The disk is empty, and there is no unused ticket. */
  | "AwaitingTicket"
  /** The data on the disk no longer belongs to the cluster. The member serves nothing; `reason` says why. */
  | "Fenced"
  /** The member opens its data, or is rebuilt from its peers. */
  | "Starting"
  /** Raft is running, with or without a leader. */
  | "Running";

/** Served in every phase, without a quorum, and without authentication: it contains no secrets. */
export interface BootReport {
  readonly phase: BootPhase;
  readonly reason: string;
  readonly name: string;
  readonly version: string;
  /** The Git commit of the member's build. */
  readonly commit?: string;
  /**
   * The formats that a release must be able to read to run on this member's data. Absent while the member is not running.
   */
  readonly needs?: Formats;
  readonly memberId: string | null;
  readonly clusterId: string | null;
  readonly incarnation: number | null;
  /** The nonce of the last ticket that was used with this disk. */
  readonly usedNonce: string | null;
  /** The last entry of the Raft log on disk. The member with the highest (term, index) has the most recent data. */
  readonly lastTerm: number | null;
  readonly lastIndex: number | null;
  readonly appliedIndex: number | null;
  /** Id of the leader; null if there is none. */
  readonly leader: string | null;
  /**
   * Why peers reject this member. Set only if there is no leader and too few peers accept the member for a quorum, which means
   * that waiting will not help.
   */
  readonly refusal?: string;
  /** Set while the member serves, but is not ready because it is much slower than its peers. */
  readonly isImpaired?: true;
  /** A name in `member-states.ts`. Absent while the member is not running. */
  readonly state?: string;
  /**
   * The namespace from which the pod or its disk was copied. Such a member is fenced, because it would otherwise join the
   * original cluster.
   */
  readonly copyOf?: string;
  /**
   * The certificates in use, from which the operator sees that new ones were loaded. Fingerprints are SHA-256 in lowercase hex.
   */
  readonly tls: { readonly client: TlsInUse | null; readonly peer: TlsInUse | null };
  /** Absent while the member is not running. */
  readonly memory?: MemoryReport;
  /** Set while the member is getting further with a snapshot or with the log. */
  readonly copy?: CopyReport;
}

export interface CopyReport {
  /** "snapshot" while one arrives or is installed. "log" while the member applies entries, and does not fall behind. */
  readonly stage: string;
  /** The time since the member last started over, with a new snapshot or a new process. */
  readonly ageMs: number;
}

export interface MemoryReport {
  /** An estimate of the memory that all keys and their revisions take. Values are on disk, and do not count. */
  readonly keysBytes: number;
  /** The container's memory limit at this moment; null if it has none. */
  readonly limitBytes: number | null;
  /**
   * The memory available for the keys within the container's limit and V8's heap. It may be 0. Earlier releases report null if
   * the container has no limit.
   */
  readonly keysBytesMax: number | null;
  /** The limit of V8's heap. Present only if the keys would reach it before the container's limit. */
  readonly heapLimitBytes?: number;
}

export interface TlsInUse {
  /** Fingerprint of the member's own certificate. */
  readonly certificate: string;
  /** Fingerprints of the trusted CAs. */
  readonly authorities: readonly string[];
}

/** How `reason` begins if a `forceNew` ticket cannot be used with this disk. */
export const CANNOT_FORCE = "cannot become the only member";

export interface PodUrl {
  readonly pod: string;
  readonly service: string;
  readonly namespace: string;
}

/** Splits a URL such as `https://kv-0.kv-peers.data.svc.cluster.local:2380`. Returns null if its host is not a pod's name. */
export function parsePodUrl(url: string): PodUrl | null {
  const [, pod, service, namespace] =
    /^https?:\/\/([^./]+)\.([^./]+)\.([^./]+)\.svc\b/.exec(url) ?? [];
  return pod === undefined || service === undefined || namespace === undefined
    ? null
    : { pod, service, namespace };
}

/**
 * These are the reasons why a running member serves no data, as shown in `/boot` and in its status.
 * Other releases recognize these states by the exact text (see `isSidelined`), so the texts must not change.
 */
export const SUSPENDED =
  "this member's disk lacks data that it had before, so its vote is suspended. It catches up and serves again once every voter is running. If the wrong disk is mounted, restart the member on the right one";
export const OTHER_HISTORY =
  "this member has another history than the majority, because one side has continued from empty disks or older copies. This disk may have the only copy of acknowledged writes, and is left as it is. Save it, then replace the member";
export const OUTVOTED =
  "this member's data differs from that of the majority, so it serves no data. Restart it with --corruption-repair, which sets its data aside and rebuilds it from its peers, or replace the member";

/** Whether a running member serves no data. The status of such a member describes only its own disk, and not the cluster. */
export function isSidelined(reason: string): boolean {
  return reason === SUSPENDED || reason === OTHER_HISTORY || reason === OUTVOTED;
}
