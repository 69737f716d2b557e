/** `quorate snapshot restore FILE`: creates the data directory of one member of a new cluster from a snapshot. */
import { columnsOf } from "../../../src/base/terminal-text.ts";
import type { FlagValues } from "../../../src/process/flag.ts";
import { checkAdvertised } from "../../server/boot/bootstrap.ts";
import type { CommandIo } from "../base/command-io.ts";
import { command } from "./command.ts";
import { FORMAT_FLAGS, formatOf, printResult, type Result } from "./output.ts";
import { restoreReport } from "./restore-report.ts";
import { buildMember } from "../../server/restore/build-member.ts";
import { RESTORE_FLAGS } from "./restore-flags.ts";
import { raiseOf, raiseWarning } from "./restore-revision.ts";
import { readRestoreSettings } from "./restore-settings.ts";
import { openRestoreSource } from "./restore-source.ts";

export const COMMAND = command({
  usage: "FILE --data-dir DIR",
  about:
    "Creates the data directory of one member of a new cluster from a snapshot of Quorate or etcd. The new cluster keeps the\nkeys, leases, users, and roles, but has new members. Its revision is raised, so that watches restart and fencing tokens keep\ngrowing. Run the command once for each member, with the same file, --initial-cluster, and --min-revision. The member's name,\nURLs, and directories may also come from its environment variables or its configuration file.\nFILE may also be a stopped member's data directory, a volume snapshot of one, or what a member has set aside.\nWith --log, the command also replays the archived log after the snapshot, up to a given time or to the end of the log.",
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
  const settings = readRestoreSettings(flags, io.environment);
  const { config } = settings;
  const beganMs = Date.now();
  const requested = raiseOf(flags, config.initialCluster.size, beganMs);
  await checkAdvertised(config, null);
  const source = await openRestoreSource(path, flags, config, io);
  try {
    const { revision, identity } = await buildMember(source, config, { requested, incarnation });
    const { clusterId, memberId } = identity;
    const [cluster, member] = [clusterId.toString(16), memberId.toString(16)];
    const warning = raiseWarning(requested, revision, beganMs);
    const restored = { ...settings, revision, warning, clusterId: cluster, memberId: member };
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
