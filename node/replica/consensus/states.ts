/** Declares what the parts of a member may ask about its state and that of its peers. `state-keeper.ts` has the answers. */
import type { CallHandling, MemberState } from "../../../src/api/member-states.ts";
import type { MemberId } from "../../../src/raft/types.ts";

/** The state of each member, such as "serving" or "behind". `src/api/member-states.ts` lists the states and their effects. */
export interface States {
  readonly own: MemberState;
  /** Why this member must not serve its data; null if it may. */
  readonly withheld: string | null;
  /** Why this member is not ready, for people; empty if it is ready. */
  readonly reason: string;
  /**
   * What this member does with clients' calls now, as its state prescribes. If the state says "forward" but no peer can take the
   * calls, this is "steer". If the member can neither catch up nor reach the peers that could take them, this is "reject".
   */
  readonly calls: CallHandling;
  /** The peer to which calls go; null unless they are forwarded. */
  readonly forwardingPeer: MemberId | null;
  /** Whether the member applies entries within an election timeout. See `node/server/rpc/routing/lag.ts`. */
  readonly keepsUp: boolean;
  /** Whether the member has known neither a leader nor a ready peer for longer than an election normally takes. */
  readonly lacksQuorum: boolean;
  of(member: MemberId): MemberState;
  /** Whether the peer is neither impaired nor in a state in which it should not lead. */
  isFitToLead(peer: MemberId): boolean;
}
