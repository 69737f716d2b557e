/**
 * Stops a member that was removed from the cluster, but only once a quorum of the remaining members has applied the removal.
 * Stopping earlier could block the cluster. For example, with voters 1 and 2: (1) leader 1 commits its own removal; (2) it stops;
 * (3) member 2 has the entry but does not know that it is committed, still counts 1 as a voter, and can never win an election.
 *
 * A peer rejects this member's handshakes once it has applied the removal and would still know of it after a crash. So this
 * member counts the peers that reject it.
 */
import { majority } from "../../../src/raft/quorum.ts";
import type { MemberId } from "../../../src/raft/types.ts";
import type { Replica } from "../consensus/replica.ts";
import { REMOVED_REFUSAL } from "../peer/handshake.ts";

export class SelfRemoval {
  readonly #replica: Replica;
  readonly #end: (reason: string) => void;
  readonly #refusedBy = new Set<bigint>();
  #hasLoggedRemoval = false;
  #ended = false;

  /** `end` stops the member. It is called at most once. */
  constructor(replica: Replica, end: (reason: string) => void) {
    this.#replica = replica;
    this.#end = end;
  }

  get isRemoved(): boolean {
    return this.#replica.machine.members.isRemoved(this.#replica.identity.memberId);
  }

  /** Called at the start, and whenever the list of members may have changed. */
  onMembers(): void {
    if (this.isRemoved) this.#logRemovalOnce();
    this.#endOnceQuorumKnows();
  }

  /** Called when `peer` rejected a handshake because it has applied this member's removal. */
  onRemovalReported(peer: MemberId): void {
    this.#logRemovalOnce();
    this.#refusedBy.add(peer);
    this.#endOnceQuorumKnows();
  }

  #logRemovalOnce(): void {
    if (this.#hasLoggedRemoval) return;
    this.#hasLoggedRemoval = true;
    this.#replica.logger.warn(
      {},
      "member was removed from the cluster; it stops once a quorum of the remaining members has applied the removal",
    );
  }

  #endOnceQuorumKnows(): void {
    if (this.#ended) return;
    const { identity, machine } = this.#replica;
    const remaining = machine.membership().voters.filter((id) => id !== identity.memberId);
    const informed = remaining.filter((id) => this.#refusedBy.has(id));
    if (informed.length < majority(remaining.length)) return;
    // Entries that wait to be applied may add voters, among whom these peers are a minority with another history. Peers reject
    // each new attempt to connect, so this check runs again.
    if (!this.isRemoved && this.#replica.loop.applyBacklog > 0) return;
    this.#ended = true;
    this.#end(REMOVED_REFUSAL);
  }
}
