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

const LOWEST_INCARNATION = 1;
const BY_USER = "a user has fenced this member; it does not serve until it is unfenced";
const REMOVED = "this member was removed from the cluster: its disk can be erased";

export function decideBoot(file: BootFile, disk: BootDisk): BootDecision {
  if (disk.removed) return { kind: "fenced", reason: REMOVED };
  const copyReason =
    disk.copyOf == null
      ? null
      : `it is a copy from namespace ${disk.copyOf}, and must not join the cluster there`;
  if (disk.identity === null) return decideEmpty(file, disk.foreign ?? copyReason);
  const decision = decideWithData(file, disk.identity);
  // A copy may force a new cluster, because that cluster gets a new ID and cannot disturb the original.
  if (copyReason !== null && decision.kind !== "forceNew")
    return { kind: "fenced", reason: copyReason };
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

/** Decides for a disk that has data. A ticket that this disk has already used permits nothing. */
function decideWithData({ ticket, fence }: BootFile, own: Identity): BootDecision {
  const unusedTicket = ticket !== null && ticket.nonce !== own.usedNonce ? ticket : null;
  // The nonce alone does not prove that a ticket is new: the disk remembers only the last nonce, so a stale file may have an
  // older one. But a stale file never has a higher incarnation than the disk.
  if (unusedTicket?.mode === "forceNew" && unusedTicket.incarnation > own.fenceIncarnation)
    return decideForceNew(unusedTicket, fence, own);
  // Any other unused ticket permits nothing either. It does name an incarnation and a cluster, so it is checked like a fence.
  const ticketReason =
    unusedTicket === null ? null : fenceError({ ...unusedTicket, memberId: null }, own);
  // If this disk has used the file's `forceNew` ticket, it has a new cluster id. The fence in the same file cannot have that id
  // yet, so its cluster id is not checked.
  const hasForced = ticket !== null && unusedTicket === null && ticket.mode === "forceNew";
  const fenceReason =
    fence === null ? null : fenceError(hasForced ? { ...fence, clusterId: null } : fence, own);
  const reason = ticketReason ?? fenceReason;
  return reason === null ? { kind: "start" } : { kind: "fenced", reason };
}

/** Allows a new `forceNew` ticket if it is meant for this disk, and is not older than the fence. */
function decideForceNew(ticket: BootTicket, fence: BootFile["fence"], own: Identity): BootDecision {
  const reason =
    clusterError(ticket.clusterId, own) ??
    memberError(fence?.memberId, own) ??
    incarnationError(fence?.incarnation ?? LOWEST_INCARNATION, ticket.incarnation);
  return reason === null ? { kind: "forceNew", ticket } : { kind: "fenced", reason };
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
