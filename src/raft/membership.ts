/** The members of a cluster. They change by one voter at a time (Ongaro's thesis, section 4.1). */
import { assert } from "../base/assert.ts";
import type { MemberId, Membership } from "./types.ts";

export function isVoter(membership: Membership, id: MemberId): boolean {
  return membership.voters.includes(id);
}

export function isMember(membership: Membership, id: MemberId): boolean {
  return membership.voters.includes(id) || membership.learners.includes(id);
}

/** Whether each member appears only once, and none has the id 0. */
export function isWellFormed({ voters, learners }: Membership): boolean {
  const all = new Set([...voters, ...learners]);
  return all.size === voters.length + learners.length && !all.has(0n as MemberId);
}

export function assertMembership(membership: Membership): void {
  assert(isWellFormed(membership), "a member is named once, and 0 is no member");
}

/** Number of voters that were added or removed: at most one in a single change. */
export function votersChanged(before: Membership, after: Membership): number {
  let count = 0;
  for (const id of before.voters) if (!after.voters.includes(id)) count++;
  for (const id of after.voters) if (!before.voters.includes(id)) count++;
  return count;
}
