/** The commands `defrag`, `move-leader`, and `downgrade` of `quorate ctl`. Their output follows that of etcdctl. */
import { DowngradeAction } from "../../../src/api/gen/maintenance.ts";
import { Maintenance } from "../../../src/api/gen/methods.ts";
import { durationText } from "../../../src/base/time-text.ts";
import { type Context, command } from "./context.ts";
import { CLUSTER_FLAG, endpointsOf } from "./endpoint.ts";
import { badArgs, Exit, messageOf } from "./exit.ts";
import { DEFRAG_FLAGS, defragDirectory } from "./files.ts";
import { MESSAGE_FORMATS } from "./globals.ts";
import { memberIdOf } from "./member-id.ts";

function downgradeRunner(action: keyof typeof DowngradeAction): (ctl: Context) => Promise<void> {
  return async (ctl) => {
    const [version = "", ...more] = ctl.args;
    if (action !== "cancel") {
      if (ctl.args.length === 0) throw badArgs("TARGET_VERSION not provided");
      if (more.length > 0) throw badArgs("too many arguments");
      if (version === "") throw badArgs("target version not provided");
    }
    const request = {
      action: DowngradeAction[action],
      version: action === "cancel" ? "" : version,
    };
    const kind = action === "validate" ? "read" : "write";
    const answer = await (await ctl.client()).call(Maintenance.downgrade, request, kind);
    ctl.show({
      message: ["DowngradeResponse", answer],
      simple: () => `Downgrade ${action} success, cluster version ${answer.version}\n`,
    });
  };
}

export const MAINTENANCE_COMMANDS = [
  command({
    words: "downgrade validate",
    usage: "VERSION",
    countsArguments: true,
    help: "checks whether the cluster can be downgraded to a version",
    formats: MESSAGE_FORMATS,
    run: downgradeRunner("validate"),
  }),
  command({
    words: "downgrade enable",
    usage: "VERSION",
    countsArguments: true,
    help: "starts a downgrade to a version",
    formats: MESSAGE_FORMATS,
    run: downgradeRunner("enable"),
  }),
  command({
    words: "downgrade cancel",
    help: "cancels a downgrade",
    formats: MESSAGE_FORMATS,
    run: downgradeRunner("cancel"),
  }),
  command({
    words: "defrag",
    help: "defragments members to return unused space to the file system",
    flags: { ...CLUSTER_FLAG, ...DEFRAG_FLAGS },
    async run(ctl) {
      const { "data-dir": dataDir, "wal-dir": walDir } = ctl.flags;
      if (dataDir !== null && dataDir !== "") return await defragDirectory(ctl, dataDir, walDir);
      let failures = 0;
      for (const endpoint of await endpointsOf(ctl)) {
        const startMs = performance.now();
        const took = (): string => durationText(performance.now() - startMs);
        try {
          const timeoutMs = ctl.flags["command-timeout"];
          const client = await ctl.clientOf([endpoint]);
          await client.maintenance.defragment({ endpoint, timeoutMs });
          ctl.print(`Finished defragmenting etcd member[${endpoint}]. took ${took()}\n`);
        } catch (thrown) {
          failures++;
          const why = messageOf(thrown);
          ctl.warn(`Failed to defragment etcd member[${endpoint}]. took ${took()}. (${why})`);
        }
      }
      return failures === 0 ? Exit.success : Exit.error;
    },
  }),
  command({
    words: "move-leader",
    usage: "MEMBER",
    help: "transfers leadership to the member with this ID or name",
    formats: MESSAGE_FORMATS,
    misuse: "move-leader command needs 1 argument",
    async run(ctl, [text]) {
      const targetId = await memberIdOf(ctl, text, (reason) => reason);
      const endpoints = await ctl.endpoints();
      // The request goes to the leader, so this looks for the leader among the endpoints.
      for (const endpoint of endpoints) {
        const client = await ctl.clientOf([endpoint]);
        const { header, leader } = await client.maintenance.status({ endpoint });
        if (header?.memberId !== leader) continue;
        const answer = await client.call(Maintenance.moveLeader, { targetId }, "write");
        ctl.show({
          message: ["MoveLeaderResponse", answer],
          simple: () =>
            `Leadership transferred from ${leader.toString(16)} to ${targetId.toString(16)}\n`,
        });
        return;
      }
      throw badArgs(`no leader endpoint given at [${endpoints.join(" ")}]`);
    },
  }),
];
