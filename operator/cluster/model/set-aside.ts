/**
 * Describes the data that restores and seeds have set aside on the first member's volume. The journal has the list, because the
 * data matters most when that member cannot be asked.
 */
import type { ClusterView, MemberSlot } from "./cluster-view.ts";
import type { SetAsideCopy } from "./findings.ts";
import { isTerminating } from "./kube-types.ts";
import { claimName } from "./names.ts";

/** The nonce of a seed begins with this, so that the name of the directory shows its origin even without the journal. */
export const SEED_PREFIX = "seed-";

/** Returns the copies on the first member's present claim. */
export function setAsideCopies({
  journal,
  observed,
}: Pick<ClusterView, "journal" | "observed">): readonly SetAsideCopy[] {
  const { claimUid, copies = [] } = journal.setAside ?? {};
  const claim = observed.claims.get(claimName(observed.cluster.metadata.name, 0));
  return claim?.metadata.uid === claimUid ? copies : [];
}

/** Returns the copies on the slot's claim. A person who has deleted the claim has given them up. */
export function setAsideOn(
  view: ClusterView,
  { claim, ordinal }: MemberSlot,
): readonly SetAsideCopy[] {
  return ordinal !== 0 || claim === null || isTerminating(claim) ? [] : setAsideCopies(view);
}

/** Whether only the slot's claim has data from before a seed. */
export function hasDataBeforeSeed(view: ClusterView, slot: MemberSlot): boolean {
  return setAsideOn(view, slot).some(({ isFromSeed }) => isFromSeed);
}
