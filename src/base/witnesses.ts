/**
 * Finds the members whose data is wrong, by a vote among their hashes. A member that has copied another member's data has that
 * member's faults too, so it is no witness until all members have agreed once. Pure.
 */

/** The hash of one member, for the same revision and compact revision on all members. */
export interface Testimony<Id> {
  readonly id: Id;
  readonly hash: number;
  readonly isWitness: boolean;
}

export type Verdict<Id> =
  /** No hashes differ. If every member has answered, all members are witnesses from now on. */
  | { readonly kind: "equal"; readonly isUnanimous: boolean }
  /** The witnesses with one hash are a majority of all members. The listed members have another hash. */
  | { readonly kind: "minority"; readonly divergent: readonly Id[] }
  /** The hashes differ, and it is unknown which members are wrong. */
  | { readonly kind: "split" };

/** Whether the witnesses in `group` are a majority of a cluster of this size. */
export function isMajority<Id>(group: readonly Testimony<Id>[], members: number): boolean {
  return group.filter(({ isWitness }) => isWitness).length > members / 2;
}

/** `members` is the size of the whole cluster, including members that did not answer. */
export function compareHashes<Id>(hashes: readonly Testimony<Id>[], members: number): Verdict<Id> {
  const groups = [...Map.groupBy(hashes, ({ hash }) => hash).values()];
  if (groups.length <= 1) return { kind: "equal", isUnanimous: hashes.length >= members };
  const majority = groups.find((group) => isMajority(group, members));
  if (majority === undefined) return { kind: "split" };
  const divergent = hashes.filter((each) => !majority.includes(each)).map(({ id }) => id);
  return { kind: "minority", divergent };
}
