/** Decides which peers this member rejects. */
import type { Handshake } from "../../../../src/api/gen/peer.ts";
import { QuorateError } from "../../../../src/base/errors.ts";
import type { MemberId } from "../../../../src/raft/types.ts";
import type { Replica } from "../../../replica/consensus/replica.ts";
import { refusalOf } from "../../../replica/peer/handshake.ts";
import type { PeerContext } from "../context.ts";

export const ALONE_REFUSAL =
  "this member is alone in its cluster, so it serves no peer: run member add first";

/** Returns why this member rejects a peer with the handshake `theirs`, or "" if it accepts the peer. */
export function reasonToRejectPeer(replica: Replica, theirs: Handshake): string {
  return foreignReason(replica, theirs) || (isStranger(replica, theirs) ? ALONE_REFUSAL : "");
}

/** Whether the member list has only this member. */
export function isAlone({ identity, machine }: Replica): boolean {
  const members = machine.members.list();
  return members.length === 1 && members[0]?.id === identity.memberId;
}

/**
 * Whether this member knows that the caller is no member. It knows that only while it is alone, because it then applies the
 * addition of a peer before that peer can join. In a larger cluster, it may lag behind. Nor would a check help there, since any
 * caller can learn the ID of a member and use it, so only certificates protect such a cluster.
 */
export function isStranger(replica: Replica, { from }: Handshake): boolean {
  return isAlone(replica) && !replica.machine.members.isRemoved(from as MemberId);
}

/** Returns why the peer cannot belong to this cluster, or "" if it can. */
export function foreignReason({ identity, machine, loop }: Replica, theirs: Handshake): string {
  // Report a removal only once it is durable here. The removed member stops when its peers reject it, so none of them may forget
  // the removal after that.
  const isRemoved = (id: MemberId): boolean =>
    loop.hasDurableMembers && machine.members.isRemoved(id);
  return refusalOf(identity, theirs, isRemoved);
}

/**
 * Returns the error that keeps peers from copying this member's data or comparing theirs with it, or null if they may. The data
 * is withheld if the member runs on a wrong disk: one that lacks data that it had before, or has another history.
 */
export function dataWithheldError({
  diskIdentity: { problem },
}: Pick<PeerContext, "diskIdentity" | "fence">): QuorateError | null {
  return problem === null ? null : new QuorateError("unavailable", problem);
}

/** Throws unless this member and the peer share a history, so that the data of one may replace that of the other. */
export function assertSameHistory(context: PeerContext, theirs: Handshake): void {
  const refusal = reasonToRejectPeer(context.replica, theirs);
  if (refusal !== "") throw new QuorateError("failedPrecondition", refusal);
  const problem = dataWithheldError(context);
  if (problem !== null) throw problem;
  if (context.diskIdentity.isApart(theirs.from))
    throw new QuorateError("failedPrecondition", "the two members have different histories");
}
