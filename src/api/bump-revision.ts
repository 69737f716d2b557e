/**
 * How far a restore, a recovery, or a promotion raises the revision, so that clients never see the revision decrease. A thousand
 * writes a second would not use this many revisions in a week.
 */
export const BUMP_REVISION = 1_000_000_000;
