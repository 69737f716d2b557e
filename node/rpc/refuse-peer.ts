/** Decides which peers this member rejects. */
import type { Handshake } from "../../src/api/gen/peer.ts";
import { QuorateError } from "../../src/base/errors.ts";
import type { MemberId } from "../../src/raft/types.ts";
import { refusalOf } from "../peer/handshake.ts";
import type { ClusterContext } from "./context.ts";

/** Why this member rejects a peer with the handshake `theirs`; empty if it accepts it. */
export function refusePeer(
  { identity, machine, loop }: ClusterContext,
  theirs: Handshake,
  protocolNeeded?: number,
): string {
  // A removed member ends once the others reject it. None of them may forget the removal after that.
  const isRemoved = (id: MemberId): boolean =>
    loop.hasDurableMembers && machine.members.isRemoved(id);
  return refusalOf(identity, theirs, isRemoved, protocolNeeded);
}

/** Why peers may neither copy this member's data nor compare theirs with it; null if they may. */
export function withheld({ admission: { problem } }: ClusterContext): QuorateError | null {
  return problem === null ? null : new QuorateError("unavailable", problem);
}

/** Throws unless the data of one of the two members may replace those of the other. */
export function assertSameHistory(context: ClusterContext, theirs: Handshake): void {
  const refusal = refusePeer(context, theirs);
  if (refusal !== "") throw new QuorateError("failedPrecondition", refusal);
  const problem = withheld(context);
  if (problem !== null) throw problem;
  if (context.admission.isApart(theirs.from))
    throw new QuorateError("failedPrecondition", "the two members have different histories");
}
