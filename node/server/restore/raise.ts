/** How far a restore raises the revision. */

/** The new revision is the higher of the two results. All older revisions are compacted. */
export interface Raise {
  /** Added to the old revision. */
  readonly bump: number;
  readonly minRevision: number | null;
}

export interface RequestedRaise extends Raise {
  /** Set if the minimum comes from a time, and the bump is only the default. */
  readonly followsTime?: true;
}

/**
 * Returns the raise for data at `revision`. If the time alone raises the revision, the default bump must not take it beyond the
 * time, because the next restore would then end lower.
 *
 * `bumpAt` always adds the whole bump instead. A recovery or a promotion continues a cluster whose last raise may have come from
 * a clock that is ahead of this one, and whose lost members may have used revisions beyond this clock's time.
 */
export function raiseFor(requested: RequestedRaise | null, revision: number): Raise | null {
  if (requested?.followsTime !== true) return requested;
  const { bump, minRevision } = requested;
  const distance = (minRevision ?? 0) - revision;
  return { bump: distance > 0 ? Math.min(bump, distance) : bump, minRevision };
}
