/** Decides from the boot file and the disk what a member may do. Pure. */
import type { BootFence, BootFile, BootTicket } from "../../src/api/boot.ts";
import { unreachable } from "../../src/base/assert.ts";
import type { Identity } from "../storage/data-dir.ts";

/** The state of the data directory. */
export interface BootDisk {
  /** Null if the disk holds no member. */
  readonly identity: Identity | null;
  /** The member was removed from the cluster. */
  readonly removed: boolean;
  /** Why no member may be created on the disk: it holds foreign files. Null if it is empty. */
  readonly foreign: string | null;
  /** The namespace from which the disk or its pod were copied; null or absent if they were not. */
  readonly copyOf?: string | null;
}

export type BootDecision =
  /** Phase `AwaitingTicket`. */
  | { readonly kind: "await"; readonly reason: string }
  /** `byUser`: the member is in order, and may stop in its own time. */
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
  if (copied !== null && decision.kind !== "forceNew") return { kind: "fenced", reason: copied };
  return file.fencedByUser === true && decision.kind === "start"
    ? { kind: "fenced", reason: BY_USER, byUser: true }
    : decision;
}

function decideEmpty({ ticket, fence }: BootFile, foreign: string | null): BootDecision {
  const wait = (reason: string): BootDecision => ({ kind: "await", reason });
  if (foreign !== null) return wait(foreign);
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
 * A ticket that this disk has used is ignored. Of unused tickets, only `forceNew` allows anything here, and only with a
 * higher incarnation than the disk's: a stale file may name a nonce that the disk no longer remembers, but never a
 * higher incarnation.
 */
function decideWithData({ ticket, fence }: BootFile, own: Identity): BootDecision {
  const unused = ticket !== null && ticket.nonce !== own.usedNonce ? ticket : null;
  if (unused?.mode === "forceNew" && unused.incarnation > own.fenceIncarnation) {
    const reason =
      clusterError(unused.clusterId, own) ??
      memberError(fence?.memberId, own) ??
      incarnationError(fence?.incarnation ?? 1, unused.incarnation);
    return reason === null ? { kind: "forceNew", ticket: unused } : { kind: "fenced", reason };
  }
  // The ticket that this disk has used gave it a new cluster id, which the fence in the same file cannot contain yet.
  const forced = ticket !== null && unused === null && ticket.mode === "forceNew";
  const reasons = [
    unused === null ? null : fenceError({ ...unused, memberId: null }, own),
    fence === null ? null : fenceError(forced ? { ...fence, clusterId: null } : fence, own),
  ];
  const reason = reasons.find((each) => each !== null) ?? null;
  return reason === null ? { kind: "start" } : { kind: "fenced", reason };
}

/** A fence with a lower incarnation than the disk's is out of date. */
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
