/** `quorate snapshot restore FILE`: creates the data directory of one member of a new cluster from a snapshot. */
import { createHash } from "node:crypto";
import { columnsOf } from "../../../src/base/terminal-text.ts";
import type { CommandIo } from "../base/command-io.ts";
import { loadConfig } from "../../config/config.ts";
import type { Config } from "../../config/config.ts";
import { type Bootstrap, bootstrapNew } from "../../boot/bootstrap.ts";
import { type Arguments, readArguments, usageError, type Usage } from "./arguments.ts";
import { FORMAT_OPTIONS, formatOf, printResult } from "./output.ts";
import { restoreReport } from "./restore-report.ts";
import { buildMember } from "./build-member.ts";
import { openRestoreSource, SOURCE_OPTIONS } from "./restore-source.ts";

/** These flags mean the same as for a member, and are parsed by the same code. */
const MEMBER_OPTIONS: Usage["options"] = {
  name: { type: "string", help: "name of this member" },
  "data-dir": {
    type: "string",
    value: "DIR",
    help: "directory to create; it must be absent or empty",
  },
  "wal-dir": {
    type: "string",
    value: "DIR",
    help: "directory of the write-ahead log (default: below --data-dir)",
  },
  "initial-cluster": {
    type: "string",
    value: "NAME=URL,…",
    help: "all members of the new cluster",
  },
  "initial-cluster-token": {
    type: "string",
    help: "distinguishes clusters that use the same URLs",
  },
  "initial-advertise-peer-urls": {
    type: "string",
    value: "URLS",
    help: "peer URLs of this member",
  },
};
export const USAGE: Usage = {
  line: "snapshot restore FILE --data-dir DIR [flags]",
  about:
    "Creates the data directory of one member of a new cluster from a snapshot of Quorate or etcd. Keys, leases, users and roles\nare kept, the members are new. Run it once for each member, with the same file and the same --initial-cluster.\nFILE may also be the data directory of a stopped member, or a copy of one from a snapshot of its volume.\nWith --log, it goes on from the snapshot to a later time, or to the end of the archived log.",
  options: {
    ...MEMBER_OPTIONS,
    ...SOURCE_OPTIONS,
    "bump-revision": {
      type: "string",
      value: "N",
      help: "add N to the revision, so that clients never see it go back",
    },
    incarnation: {
      type: "string",
      value: "N",
      help: "recovery epoch of the cluster, for operators (default: 1)",
    },
    "mark-compacted": {
      type: "boolean",
      help: "mark older revisions as compacted, so that watches start again; with --bump-revision",
    },
    follow: {
      type: "string",
      value: "KIND",
      help: "follow the running cluster that FILE comes from, an etcd or a quorate",
    },
    ...FORMAT_OPTIONS,
  },
};

export async function run(args: readonly string[], io: CommandIo): Promise<number> {
  const parsed = readArguments(args, USAGE, io);
  if (parsed === null) return 0;
  const format = formatOf(parsed);
  const path = parsed.only("FILE");
  const bump = bumpOf(parsed);
  const fence = Math.max(1, parsed.count("incarnation"));
  const config = configOf(parsed);
  bootstrapNew(config); // validates the flags before the source is read
  const source = await openRestoreSource(path, parsed, config, io);
  try {
    const incarnation = incarnationOf(source.digest, bump, fence);
    const bootstrap = withEpoch(bootstrapNew(config, incarnation), fence);
    const revision = await buildMember({ source, config, bootstrap, bump });
    const { clusterId, memberId } = bootstrap.identity;
    const [cluster, member] = [clusterId.toString(16), memberId.toString(16)];
    const restored = { config, revision, clusterId: cluster, memberId: member };
    if (format === "simple") io.stderr.write(restoreReport(parsed, restored));
    // On a terminal the report is enough. Scripts read the line on standard output.
    if (format === "simple" && columnsOf(io.stdout) !== null) return 0;
    printResult(io, format, {
      header: ["data directory", "cluster", "member", "revision"],
      rows: [[config.dataDir, cluster, member, `${revision}`]],
      json: { dataDir: config.dataDir, clusterId: cluster, memberId: member, revision },
    });
    return 0;
  } finally {
    await source.close();
  }
}

function bumpOf(parsed: Arguments): number {
  const revisions = parsed.count("bump-revision");
  const isMarked = parsed.has("mark-compacted");
  if (revisions > 0 && !isMarked)
    throw usageError("--bump-revision needs --mark-compacted: add it");
  if (revisions === 0 && isMarked) {
    throw usageError("--mark-compacted needs --bump-revision above 0: add it");
  }
  return revisions;
}

/** Sets the member's recovery epoch (`--incarnation`). The operator fences members with an older one. */
function withEpoch(bootstrap: Bootstrap, fenceIncarnation: number): Bootstrap {
  return { ...bootstrap, identity: { ...bootstrap.identity, fenceIncarnation } };
}

function configOf(parsed: Arguments): Config {
  const args: string[] = [];
  for (const name of Object.keys(MEMBER_OPTIONS)) {
    const value = parsed.text(name);
    if (value !== null) args.push(`--${name}=${value}`);
  }
  return loadConfig(args, {});
}

/**
 * The ids of the cluster and its members are derived from this number. All members that are restored from one file get the same
 * number. Other restores and the original cluster have other numbers, so their members never connect to each other.
 */
function incarnationOf(digest: Buffer, bump: number, fence: number): bigint {
  const hash = createHash("sha256").update(digest).update(String(bump));
  if (fence > 1) hash.update(`#${fence}`); // a further restore of the same file
  return hash.digest().readBigUInt64BE() | 2n; // differs from all clusters that were not restored
}
