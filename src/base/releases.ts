/**
 * Declares which formats each release reads and writes, and which features it has. The operator uses the formats to decide
 * whether a release can run on the members' data. Formats change only with the minor version (test/released/formats.test.ts).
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

const formats = (store: number, protocol: number): Formats => ({ store, protocol });

/** Oldest first. */
export const KNOWN_RELEASES: readonly Release[] = [
  { series: "0.1", commit: "ca9daa4", reads: formats(1, 1), writes: formats(1, 1) },
  { series: "0.1", commit: "9eda67a4", reads: formats(1, 2), writes: formats(1, 2) },
  { series: "0.1", commit: "743dfa22", reads: formats(2, 4), writes: formats(2, 3) },
  { series: "0.2", reads: formats(2, 5), writes: formats(2, 3) },
  { series: "0.3", reads: formats(2, 5), writes: formats(2, 3) },
  { series: "0.4", reads: formats(2, 5), writes: formats(2, 3) },
  { series: "0.5", reads: formats(2, 5), writes: formats(2, 3) },
  { series: "0.6", reads: formats(2, 5), writes: formats(2, 3) },
];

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
  prefixLimits: { since: "0.2" }, // Starts with `--prefix-limits`.
  stagedRestore: { since: "0.2", error: /unknown (flag|option) '?--build-only/i }, // Builds and replaces data in separate Jobs.
  relay: { since: "0.2", error: /unknown (command|flag|option)/i }, // Serves a backup claim to Jobs on other nodes.
  minRevision: { since: "0.4", flag: "--min-revision" }, // Reaches a given revision in one restore.
  closesUntrusted: { since: "0.5" }, // Closes the connections of a CA that is no longer trusted.
  keepRevision: { since: "0.6", flag: "--keep-revision" }, // Raises the revision in a restore, unless it gets this flag.
} as const;

/** Returns the known releases that a program with this version may be, oldest first. Empty for a version newer than ours. */
export function releasesOf(version: string): readonly Release[] {
  return KNOWN_RELEASES.filter(({ series }) => version.startsWith(`${series}.`));
}

/**
 * Whether a program has a feature. `version` is that of its release, or the highest version of the peer protocol that it speaks.
 * Returns null if that is unknown: for a version newer than ours, for builds of 0.1.0 that differ, and for the protocol 0.
 */
export function supports(version: string | number, feature: keyof typeof FEATURES): boolean | null {
  const row = FEATURES[feature];
  if (typeof version === "number")
    return version > 0 && "protocol" in row ? version >= row.protocol : null;
  const first = KNOWN_RELEASES.findIndex(({ series, commit }) => (commit ?? series) === row.since);
  const answers = new Set(releasesOf(version).map((each) => KNOWN_RELEASES.indexOf(each) >= first));
  return answers.size === 1 ? answers.has(true) : null;
}
