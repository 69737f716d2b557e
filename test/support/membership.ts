/** Membership changes of the modeled state machines. The product has its own in `src/state-machine/members.ts`. */
import type { MemberId, Membership } from "../../src/raft/types.ts";

/** A change of the membership by one member (Ongaro's thesis, section 4.1). Validated when it is applied. */
export type MembershipChange =
  /** Also promotes a learner. */
  | { readonly kind: "addVoter"; readonly id: MemberId }
  | { readonly kind: "addLearner"; readonly id: MemberId }
  | { readonly kind: "remove"; readonly id: MemberId };

/** The membership after a change; the same object if the change is rejected. Every member must decide alike. */
export function changeMembership(
  membership: Membership,
  removed: readonly MemberId[],
  change: MembershipChange,
): Membership {
  const { voters, learners } = membership;
  const { id } = change;
  const isVoter = voters.includes(id);
  const isLearner = learners.includes(id);
  switch (change.kind) {
    case "addVoter":
      if (isVoter || removed.includes(id)) return membership;
      return { voters: [...voters, id], learners: learners.filter((learner) => learner !== id) };
    case "addLearner":
      if (isVoter || isLearner || removed.includes(id)) return membership;
      return { voters, learners: [...learners, id] };
    case "remove":
      if (isLearner) return { voters, learners: learners.filter((learner) => learner !== id) };
      if (!isVoter || voters.length === 1) return membership;
      return { voters: voters.filter((voter) => voter !== id), learners };
  }
}
