/**
 * Declares which formats each release reads and writes. The operator uses this to decide whether a release can run on the
 * members' data. Formats change only with the minor version, which test/released/formats.test.ts checks.
 */

/** Versions of the data formats. A release can run on a member's data if it reads at least the versions that the data need. */
export interface Formats {
  readonly store: number;
  /** The peer protocol, which also stands for the kinds of log entries. */
  readonly protocol: number;
}

export interface Release {
  /** `major.minor`. */
  readonly series: string;
  /** Tells the three builds of 0.1.0 apart. */
  readonly commit?: string;
  readonly reads: Formats;
  /** The highest versions that data written by this release can need. */
  readonly writes: Formats;
}

/** Oldest first. */
export const KNOWN_RELEASES: readonly Release[] = [
  {
    series: "0.1",
    commit: "ca9daa4",
    reads: { store: 1, protocol: 1 },
    writes: { store: 1, protocol: 1 },
  },
  {
    series: "0.1",
    commit: "9eda67a4",
    reads: { store: 1, protocol: 2 },
    writes: { store: 1, protocol: 2 },
  },
  {
    series: "0.1",
    commit: "743dfa22",
    reads: { store: 2, protocol: 4 },
    writes: { store: 2, protocol: 3 },
  },
  { series: "0.2", reads: { store: 2, protocol: 5 }, writes: { store: 2, protocol: 3 } },
  { series: "0.3", reads: { store: 2, protocol: 5 }, writes: { store: 2, protocol: 3 } },
  { series: "0.4", reads: { store: 2, protocol: 5 }, writes: { store: 2, protocol: 3 } },
  { series: "0.5", reads: { store: 2, protocol: 5 }, writes: { store: 2, protocol: 3 } },
];

/** Returns the known releases that a program with this version may be, oldest first. Empty for a version newer than ours. */
export function releasesOf(version: string): readonly Release[] {
  return KNOWN_RELEASES.filter(({ series }) => version.startsWith(`${series}.`));
}
