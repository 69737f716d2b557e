/**
 * Declares the supported releases, and which formats each of them reads and writes. The operator uses the formats to decide
 * whether a release can run on the members' data. Formats change only with the minor version (test/released/formats.test.ts).
 */

/** The oldest release whose members work with those of this release, and with its operator. Data of any release can be opened. */
export const OLDEST_SUPPORTED = "0.5.0";

/** Whether a version or an image's tag names a release before `OLDEST_SUPPORTED`. False for text that names no version. */
export function isUnsupported(version: string): boolean {
  return /^0\.[0-4]\./.test(version);
}

/** Versions of the data formats. A release can run on a member's data if it reads at least the versions that the data need. */
export interface Formats {
  readonly store: number;
  /** The peer protocol, which also stands for the kinds of log entries. */
  readonly protocol: number;
}

export interface Release {
  /** `major.minor`. */
  readonly series: string;
  readonly reads: Formats;
  /** The highest versions that data written by this release can need. */
  readonly writes: Formats;
}

export const OWN_RELEASE: Release = {
  series: "0.6",
  reads: { store: 2, protocol: 5 },
  writes: { store: 2, protocol: 3 },
};

/** Oldest first. */
export const KNOWN_RELEASES: readonly Release[] = [
  { series: "0.5", reads: { store: 2, protocol: 5 }, writes: { store: 2, protocol: 3 } },
  OWN_RELEASE,
];

/** Returns the release of a version or an image's tag, or null if it is unknown. */
export function releaseOf(version: string | null): Release | null {
  return KNOWN_RELEASES.find(({ series }) => version?.startsWith(`${series}.`)) ?? null;
}

/**
 * What the program of a restore Job may lack, because the Job can have any image. A feature is recognized by:
 * - `flag`: `quorate snapshot restore --help` lists this flag.
 * - `error`: a Job fails with such a message if its program lacks the feature.
 */
export const FEATURES = {
  archiveRestore: { flag: "--to-revision" }, // Restores from an archive.
  stagedRestore: { error: /unknown (flag|option) '?--build-only/i }, // Builds and replaces data in separate Jobs.
  relay: { error: /unknown (command|flag|option)/i }, // Serves a backup claim to Jobs on other nodes.
  minRevision: { flag: "--min-revision" }, // Reaches a given revision in one restore.
  keepRevision: { flag: "--keep-revision" }, // Raises the revision in a restore, unless it gets this flag. Since 0.6.0.
} as const;
