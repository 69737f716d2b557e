/** How far a restore, a recovery, or a promotion raises the revision, so that clients never see the revision decrease. */

/** The usual raise. A thousand writes a second would not use this many revisions in a week. */
export const BUMP_REVISION = 1_000_000_000;

// Restores by different releases must agree on the minimum, so these three never change.
const EPOCH_UNIX_MS = Date.UTC(2025, 0);
/** More than a cluster writes over a long time, so that the minimum stays ahead of it. */
const REVISIONS_PER_MS = 100;
/** Reached in 2053. It leaves a tenth of `REVISION_LIMIT` for writes, whatever a clock says. */
const MINIMUM_MAX = 90_000_000_000_000;

/**
 * Returns the lowest revision for a cluster whose revision is raised at this time. Old data does not tell how often the revision
 * was raised since, but the time only grows.
 */
export function minRevisionAt(unixMs: number): number {
  return Math.min(MINIMUM_MAX, Math.max(0, Math.floor(unixMs) - EPOCH_UNIX_MS) * REVISIONS_PER_MS);
}

/** Returns what a recovery or a promotion adds to `revision`. A clock that is behind leaves the usual raise. */
export function bumpAt(revision: number, unixMs: number): number {
  return Math.max(BUMP_REVISION, minRevisionAt(unixMs) - revision);
}
