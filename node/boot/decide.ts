/**
 * Decides from the operator's boot file and the disk what a member may do. Pure.
 *
 * The file's ticket permits the member to create a cluster, to join one, or to force a new one from its data alone. Each ticket
 * has a unique nonce. The file's fence says with which data the member may run. A member with other data is fenced, and serves
 * nothing. An incarnation is a number that the operator raises each time that it recovers the cluster. The disk stores that
 * number as `fenceIncarnation`.
 */
import type { BootFence, BootFile, BootTicket } from "../../src/api/boot.ts";
import { unreachable } from "../../src/base/assert.ts";
import type { Identity } from "../storage/data-dir.ts";

/** The state of the data directory. */
export interface BootDisk {
  /** Null if the disk holds no member. */
  readonly identity: Identity | null;
  /** The member was removed from the cluster. */
  readonly removed: boolean;
  /** The reason why no member may be created on the disk, such as files of another program. Null if there is no such reason. */
  readonly foreign: string | null;
  /** The namespace from which the disk or its pod were copied; null or absent if they were not. */
  readonly copyOf?: string | null;
}

export type BootDecision =
  /** Wait for a usable ticket, in the phase `AwaitingTicket`. */
  | { readonly kind: "await"; readonly reason: string }
  /** Serve nothing. `byUser` means that a user has asked for this. The member's data is valid then, so it may stop gracefully. */
  | { readonly kind: "fenced"; readonly reason: string; readonly byUser?: true }
  /** Start as the member that the disk belongs to. */
  | { readonly kind: "start" }
  /** Start as the first member of a new cluster. */
  | { readonly kind: "bootstrap"; readonly ticket: BootTicket }
  /** Start as a new member of a running cluster. `memberId` is the only id that the fence allows; null allows any. */
  | { readonly kind: "join"; readonly ticket: BootTicket; readonly memberId: string | null }
  /** Force a new cluster with this member alone. */
  | { readonly kind: "forceNew"; readonly ticket: BootTicket };

const BY_USER = "a user has fenced this member; it does not serve until it is unfenced";
const REMOVED = "this member was removed from the cluster: its disk can be erased";

export function decideBoot(file: BootFile, disk: BootDisk): BootDecision {
  if (disk.removed) return { kind: "fenced", reason: REMOVED };
  const copied =
    disk.copyOf == null
      ? null
      : `it is a copy from namespace ${disk.copyOf}, and must not join the cluster there`;
  if (disk.identity === null) return decideEmpty(file, disk.foreign ?? copied);
  const decision = decideWithData(file, disk.identity);
  // A copy may force a new cluster, because that cluster gets a new ID and cannot disturb the original.
  if (copied !== null && decision.kind !== "forceNew") return { kind: "fenced", reason: copied };
  return file.fencedByUser === true && decision.kind === "start"
    ? { kind: "fenced", reason: BY_USER, byUser: true }
    : decision;
}

/** Decides for an empty disk. `obstacle` is a reason why no member may be created on the disk, or null. */
function decideEmpty({ ticket, fence }: BootFile, obstacle: string | null): BootDecision {
  const wait = (reason: string): BootDecision => ({ kind: "await", reason });
  if (obstacle !== null) return wait(obstacle);
  if (ticket === null) return wait("the disk is empty and there is no ticket");
  if (fence !== null && ticket.incarnation < fence.incarnation) {
    return wait(
      `the ticket has incarnation ${ticket.incarnation}, but the cluster has ${fence.incarnation}`,
    );
  }
  switch (ticket.mode) {
    case "bootstrap": {
      const known = ticket.clusterId ?? fence?.clusterId ?? null;
      if (known === null) return { kind: "bootstrap", ticket };
      return wait(`the ticket would create a cluster, but cluster ${known} exists already`);
    }
    case "join":
      return { kind: "join", ticket, memberId: fence?.memberId ?? null };
    case "forceNew":
      return wait("the ticket needs a disk with data, but the disk is empty");
    default:
      return unreachable(ticket.mode);
  }
}

/**
 * Decides for a disk that has data. A ticket that this disk has already used is ignored. An unused ticket permits something only
 * if it is a `forceNew` ticket with a higher incarnation than the disk's. The nonce alone would not prove that the ticket is new:
 * the disk remembers only the last nonce, so a stale file may have an older one. A stale file never has a higher incarnation.
 */
function decideWithData({ ticket, fence }: BootFile, own: Identity): BootDecision {
  const unused = ticket !== null && ticket.nonce !== own.usedNonce ? ticket : null;
  if (unused?.mode === "forceNew" && unused.incarnation > own.fenceIncarnation) {
    // The ticket must be meant for this disk, and must not be older than the fence. Incarnations start at 1.
    const reason =
      clusterError(unused.clusterId, own) ??
      memberError(fence?.memberId, own) ??
      incarnationError(fence?.incarnation ?? 1, unused.incarnation);
    return reason === null ? { kind: "forceNew", ticket: unused } : { kind: "fenced", reason };
  }
  // If this disk has used the file's `forceNew` ticket, it has a new cluster id. The fence in the same file cannot have that id
  // yet, so its cluster id is not checked.
  const forced = ticket !== null && unused === null && ticket.mode === "forceNew";
  // An unused ticket also names an incarnation and a cluster, so it is checked like a fence.
  const reasons = [
    unused === null ? null : fenceError({ ...unused, memberId: null }, own),
    fence === null ? null : fenceError(forced ? { ...fence, clusterId: null } : fence, own),
  ];
  const reason = reasons.find((each) => each !== null) ?? null;
  return reason === null ? { kind: "start" } : { kind: "fenced", reason };
}

/**
 * Returns why the fence excludes this disk, or null. A fence with a lower incarnation than the disk's is stale, and is ignored.
 */
function fenceError(fence: BootFence, own: Identity): string | null {
  if (fence.incarnation < own.fenceIncarnation) return null;
  return (
    incarnationError(fence.incarnation, own.fenceIncarnation) ??
    clusterError(fence.clusterId, own) ??
    memberError(fence.memberId, own)
  );
}

function incarnationError(wanted: number, reached: number): string | null {
  if (wanted <= reached) return null;
  return `the cluster was recovered without this disk: the disk has incarnation ${reached}, but the cluster has ${wanted}`;
}

function clusterError(wanted: string | null, { clusterId }: Identity): string | null {
  if (wanted === null || BigInt(`0x${wanted}`) === clusterId) return null;
  return `this disk belongs to cluster ${clusterId.toString(16)}, not to ${wanted}`;
}

function memberError(wanted: string | null | undefined, { memberId }: Identity): string | null {
  if (wanted === null || wanted === undefined || BigInt(`0x${wanted}`) === memberId) return null;
  return `this disk belongs to member ${memberId.toString(16)}, which member ${wanted} has replaced`;
}
