/**
 * Decides whether a member that the operator runs may start, and how. The inputs are the state of the member's disk, and the boot
 * file that the operator writes for the member (src/api/boot.ts). Pure.
 */
import type { BootFence, BootFile, BootTicket } from "../../../src/api/boot.ts";
import { unreachable } from "../../../src/base/assert.ts";
import type { Identity } from "../../replica/storage/data-dir.ts";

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
  if (file.fencedByUser === true && decision.kind === "start")
    return { kind: "fenced", reason: BY_USER, byUser: true };
  return decision;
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
      const existingClusterId = ticket.clusterId ?? fence?.clusterId ?? null;
      if (existingClusterId === null) return { kind: "bootstrap", ticket };
      return wait(
        `the ticket would create a cluster, but cluster ${existingClusterId} exists already`,
      );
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
function decideWithData({ ticket, fence }: BootFile, identity: Identity): BootDecision {
  const unusedTicket = ticket !== null && ticket.nonce !== identity.usedNonce ? ticket : null;
  // A ticket that looks unused may be an old one. If the disk has used ticket A and then ticket B, it remembers only B's nonce,
  // and a stale file may still have A. So a `forceNew` ticket also needs a higher incarnation than the disk's, which A never has.
  if (unusedTicket?.mode === "forceNew" && unusedTicket.incarnation > identity.fenceIncarnation)
    return decideForceNew(unusedTicket, fence, identity);
  // With data on the disk, no other ticket is carried out. But an unused one names an incarnation and a cluster, so the disk must
  // match it like a fence.
  const ticketReason =
    unusedTicket === null ? null : fenceMismatch({ ...unusedTicket, memberId: null }, identity);
  // If this disk has used the file's `forceNew` ticket, it has a new cluster id. The fence in the same file cannot have that id
  // yet, so its cluster id is not checked.
  const hasUsedForceNew = ticket !== null && unusedTicket === null && ticket.mode === "forceNew";
  const fenceReason =
    fence === null
      ? null
      : fenceMismatch(hasUsedForceNew ? { ...fence, clusterId: null } : fence, identity);
  const reason = ticketReason ?? fenceReason;
  return reason === null ? { kind: "start" } : { kind: "fenced", reason };
}

/** Allows a new `forceNew` ticket if it is meant for this disk, and is not older than the fence. */
function decideForceNew(
  ticket: BootTicket,
  fence: BootFile["fence"],
  identity: Identity,
): BootDecision {
  const reason =
    clusterMismatch(ticket.clusterId, identity) ??
    memberMismatch(fence?.memberId, identity) ??
    incarnationMismatch(fence?.incarnation ?? LOWEST_INCARNATION, ticket.incarnation);
  return reason === null ? { kind: "forceNew", ticket } : { kind: "fenced", reason };
}

/**
 * Returns why the fence excludes this disk, or null. A fence with a lower incarnation than the disk's is stale, and is ignored.
 */
function fenceMismatch(fence: BootFence, identity: Identity): string | null {
  if (fence.incarnation < identity.fenceIncarnation) return null;
  return (
    incarnationMismatch(fence.incarnation, identity.fenceIncarnation) ??
    clusterMismatch(fence.clusterId, identity) ??
    memberMismatch(fence.memberId, identity)
  );
}

function incarnationMismatch(wanted: number, actual: number): string | null {
  if (wanted <= actual) return null;
  return `the cluster was recovered without this disk: the disk has incarnation ${actual}, but the cluster has ${wanted}`;
}

function clusterMismatch(wanted: string | null, { clusterId }: Identity): string | null {
  if (wanted === null || BigInt(`0x${wanted}`) === clusterId) return null;
  return `this disk belongs to cluster ${clusterId.toString(16)}, not to ${wanted}`;
}

function memberMismatch(wanted: string | null | undefined, { memberId }: Identity): string | null {
  if (wanted === null || wanted === undefined || BigInt(`0x${wanted}`) === memberId) return null;
  return `this disk belongs to member ${memberId.toString(16)}, which member ${wanted} has replaced`;
}
