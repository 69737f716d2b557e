/**
 * Decides whether automation may delete a copy of a cluster's data. It may if a copy that remains contains it, or if a person has
 * given up exactly that state. Members, the operator, schedules, and the archiver all ask here. Pure.
 */

/** The volume of a member, or a store or a directory on it. */
export interface MemberCopy {
  readonly kind: "member";
  /** Null if the disk is lost or unreadable, and nothing shows that it has another history. */
  readonly history: string | null;
  /**
   * What is known against the copy:
   * - "differs": its hash is not that of the other members, whether or not they have outvoted it.
   * - "apart": it has, or may have, writes that the other members never had.
   */
  readonly doubt: "differs" | "apart" | null;
}

/** A backup, or files of an archive. */
export interface StoredCopy {
  readonly kind: "stored";
  /** An empty start or a restore begins another history. */
  readonly history: string;
  readonly revision: number;
  /** Whether a second member had the same hash when the copy was taken. */
  readonly isConfirmed: boolean;
}

export type Copy =
  | MemberCopy
  | StoredCopy
  /** Never had data of its own, as with a draft, an unbound claim, or a learner that was abandoned. */
  | { readonly kind: "empty" }
  /** Files in a bucket that cannot be read, and so may contain anything. */
  | { readonly kind: "unreadable" };

/** What remains after the deletion: a healthy quorum, or a stored copy that was read back. */
export type Keeper = { readonly kind: "quorum"; readonly history: string } | StoredCopy;

/**
 * A person's acknowledgment or dismissal of this copy. `upTo` is where the copy ended when the person decided, and `end` is where
 * it ends now. Both are a log index or both are a time. `end` is null if the copy cannot be asked.
 */
export interface Waiver {
  readonly upTo: number;
  readonly end: number | null;
}

/** Why a copy must stay. "unconfirmed" means that only copies that no second member has confirmed would remain. */
export type ReasonToKeep =
  | "differs"
  | "apart"
  | "otherHistory"
  | "unreadable"
  | "unconfirmed"
  | "last";

/** Returns why the copy must stay or be set aside, or null if it may be deleted. */
export function reasonToKeep(
  copy: Copy,
  keepers: readonly Keeper[],
  waiver: Waiver | null = null,
): ReasonToKeep | null {
  if (copy.kind === "empty") return null;
  if (waiver !== null && (waiver.end === null || waiver.end <= waiver.upTo)) return null;
  if (copy.kind === "unreadable") return "unreadable";
  if (copy.kind === "member" && copy.doubt !== null) return copy.doubt;
  if (keepers.length === 0) return "last";
  const related = keepers.filter(
    ({ history }) => copy.history === null || history === copy.history,
  );
  if (related.length === 0) return "otherHistory";
  if (copy.kind === "member") return related.some(({ kind }) => kind === "quorum") ? null : "last";
  const later = related.filter(
    (keeper): keeper is StoredCopy => keeper.kind === "stored" && keeper.revision >= copy.revision,
  );
  if (later.length === 0) return "last";
  return copy.isConfirmed && !later.some(({ isConfirmed }) => isConfirmed) ? "unconfirmed" : null;
}
