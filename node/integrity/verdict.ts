/** Finds the members whose history is wrong, by comparing their hashes. The history that a majority has counts as correct. */
import type { MemberId } from "../../src/raft/types.ts";

/** The hash of one member, for the same revision and compact revision on all members. */
export interface MemberHash {
  readonly id: MemberId;
  readonly hash: number;
}

export type Verdict =
  | { readonly kind: "equal" }
  /** A majority of all members has the same hash. The listed ones have another. */
  | { readonly kind: "minority"; readonly divergent: readonly MemberId[] }
  /** The hashes differ, and none has a majority, so it is unknown which members are wrong. */
  | { readonly kind: "split" };

/**
 * Returns whether the hashes are equal, and if not, which members are wrong. `members` is the size of the whole cluster,
 * including members that did not answer.
 */
export function compareHashes(hashes: readonly MemberHash[], members: number): Verdict {
  const holders = new Map<number, MemberId[]>();
  for (const { id, hash } of hashes) {
    const ids = holders.get(hash);
    if (ids === undefined) holders.set(hash, [id]);
    else ids.push(id);
  }
  if (holders.size <= 1) return { kind: "equal" };
  const majority = [...holders].find(([, ids]) => ids.length > members / 2);
  if (majority === undefined) return { kind: "split" };
  const divergent = hashes.filter(({ hash }) => hash !== majority[0]).map(({ id }) => id);
  return { kind: "minority", divergent };
}
