/** `quorate snapshot restore FILE`: creates the data directory of one member of a new cluster from a snapshot. */
import { createHash } from "node:crypto";
import { columnsOf } from "../../../src/base/terminal-text.ts";
import type { FlagValues } from "../../../src/process/flag.ts";
import { loadConfig } from "../../config/config.ts";
import { type Bootstrap, bootstrapNew, checkAdvertised } from "../../boot/bootstrap.ts";
import type { CommandIo } from "../base/command-io.ts";
import { command } from "./command.ts";
import { FORMAT_FLAGS, formatOf, printResult, type Result } from "./output.ts";
import { restoreReport } from "./restore-report.ts";
import { buildMember } from "./build-member.ts";
import { MEMBER_FLAGS, RESTORE_FLAGS } from "./restore-flags.ts";
import { type Raise, raiseOf, raiseWarning } from "./restore-revision.ts";
import { openRestoreSource } from "./restore-source.ts";

export const COMMAND = command({
  usage: "FILE --data-dir DIR",
  about:
    "Creates the data directory of one member of a new cluster from a snapshot of Quorate or etcd. The new cluster keeps the\nkeys, leases, users, and roles, but has new members. Run the command once for each member, with the same file and the same\n--initial-cluster. FILE may also be a stopped member's data directory, a volume snapshot of one, or what a member has set aside.\nWith --log, the command also replays the archived log after the snapshot, up to a given time or to the end of the log.",
  flags: { ...RESTORE_FLAGS, ...FORMAT_FLAGS },
  async run(flags, io, [path]) {
    const format = formatOf(flags);
    const { report, result } = await restore(path, flags, io);
    if (format === "simple") io.stderr.write(report);
    // On a terminal the report is enough. Scripts read the line on standard output.
    if (format !== "simple" || columnsOf(io.stdout) === null) printResult(io, format, result);
  },
});

/** Restores the snapshot in `path`. Resolves with the outcome in two forms: `report` for people, and `result` for scripts. */
export async function restore(
  path: string,
  flags: FlagValues<typeof RESTORE_FLAGS>,
  io: CommandIo,
): Promise<{ readonly report: string; readonly result: Result }> {
  const incarnation = Math.max(1, flags.incarnation);
  // Flags such as --name and --initial-cluster mean the same as for a member, so the member's own parser reads them.
  const memberFlags = Object.entries(flags).filter(
    ([name, value]) => name in MEMBER_FLAGS && value !== null,
  );
  const config = loadConfig(
    memberFlags.map(([name, value]) => `--${name}=${value}`),
    {},
  );
  const beganMs = Date.now();
  const raise = raiseOf(flags, config.initialCluster.size, beganMs);
  await checkAdvertised(config, null);
  const source = await openRestoreSource(path, flags, config, io);
  try {
    const idSeed = idSeedOf(source.digest, raise, incarnation);
    const bootstrap = withIncarnation(bootstrapNew(config, idSeed), incarnation);
    const revision = await buildMember({ source, config, bootstrap, raise });
    const { clusterId, memberId } = bootstrap.identity;
    const [cluster, member] = [clusterId.toString(16), memberId.toString(16)];
    const warning = raiseWarning(raise, revision, beganMs);
    const restored = { config, revision, warning, clusterId: cluster, memberId: member };
    const result = {
      header: ["data directory", "cluster", "member", "revision"],
      rows: [[config.dataDir, cluster, member, `${revision}`]],
      json: { dataDir: config.dataDir, clusterId: cluster, memberId: member, revision },
    };
    return { report: restoreReport(restored, flags), result };
  } finally {
    await source.close();
  }
}

/** Records --incarnation in the member's identity. */
function withIncarnation(bootstrap: Bootstrap, fenceIncarnation: number): Bootstrap {
  return { ...bootstrap, identity: { ...bootstrap.identity, fenceIncarnation } };
}

/**
 * Returns the seed from which the IDs of the cluster and its members are derived. All members that are restored from one file,
 * with the same raise and incarnation, get the same seed. Other restores and the original cluster have other seeds, so their
 * members never connect to each other.
 */
function idSeedOf(digest: Buffer, raise: Raise | null, incarnation: number): bigint {
  const { bump = 0, minRevision = null } = raise ?? {};
  const hash = createHash("sha256").update(digest).update(String(bump));
  if (minRevision !== null) hash.update(`>${minRevision}`);
  if (incarnation > 1) hash.update(`#${incarnation}`); // differs from an earlier restore of the same file
  // Setting this bit rules out 1, the seed of a cluster that was not restored.
  return hash.digest().readBigUInt64BE() | 2n;
}
