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

/** Oldest first. */
export const KNOWN_RELEASES: readonly Release[] = [
  { series: "0.5", reads: { store: 2, protocol: 5 }, writes: { store: 2, protocol: 3 } },
  { series: "0.6", reads: { store: 2, protocol: 5 }, writes: { store: 2, protocol: 3 } },
];

/** Returns the release of a version or an image's tag, or null if it is unknown. */
export function releaseOf(version: string | null): Release | null {
  return KNOWN_RELEASES.find(({ series }) => version?.startsWith(`${series}.`)) ?? null;
}

/**
 * What older releases lack. `since` is the first release with the feature. The other fields recognize it without a version:
 * - `protocol`: the first version of the peer protocol with the feature.
 * - `flag`: `quorate snapshot restore --help` lists this flag.
 * - `error`: a Job fails with such a message if its program lacks the feature.
 * A new RPC or field needs no row, because an older member answers UNIMPLEMENTED or leaves the field out.
 */
export const FEATURES = {
  follow: { since: "9eda67a4", protocol: 2 }, // Applies the entries of a standby, and those of a frozen cluster.
  archiveRestore: { since: "9eda67a4", flag: "--to-revision" }, // Restores from an archive.
  promotion: { since: "743dfa22", protocol: 3 }, // Applies the entry that raises a standby's revision.
  storeFormat2: { since: "743dfa22", protocol: 4 }, // Reads value files.
  earlyElection: { since: "743dfa22", protocol: 4 }, // Renews leases only with a quorum, so it may be replaced early as leader.
  checkedProposals: { since: "743dfa22", protocol: 4 }, // Proposes only commands that can be decoded.
  suspension: { since: "0.2", protocol: 5 }, // Does not count the vote of a member whose disk has lost data.
  stagedRestore: { since: "0.2", error: /unknown (flag|option) '?--build-only/i }, // Builds and replaces data in separate Jobs.
  relay: { since: "0.2", error: /unknown (command|flag|option)/i }, // Serves a backup claim to Jobs on other nodes.
  minRevision: { since: "0.4", flag: "--min-revision" }, // Reaches a given revision in one restore.
  keepRevision: { since: "0.6", flag: "--keep-revision" }, // Raises the revision in a restore, unless it gets this flag.
} as const;

/** Whether a program that speaks this version of the peer protocol has a feature. Null for the protocol 0, which is unknown. */
export function supports(protocol: number, feature: keyof typeof FEATURES): boolean | null {
  const row = FEATURES[feature];
  return protocol > 0 && "protocol" in row ? protocol >= row.protocol : null;
}
