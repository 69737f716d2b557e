/** The commands `alarm`, `defrag`, `move-leader`, and `downgrade` of `quorate ctl`. Their output follows that of etcdctl. */
import {
  AlarmAction,
  type AlarmMember,
  type AlarmResponse,
  AlarmType,
  DowngradeAction,
} from "../../../src/api/gen/maintenance.ts";
import { Maintenance } from "../../../src/api/gen/methods.ts";
import { isFreeze } from "../../../src/api/freeze-alarm.ts";
import { durationText } from "../../../src/base/time-text.ts";
import * as flag from "../../../src/process/flag.ts";
import { actsAsEtcdTool } from "../../base/runtime/program.ts";
import { type Context, command, headerFields } from "./context.ts";
import { CLUSTER_FLAG, endpointsOf } from "./endpoint.ts";
import { badArgs, CtlError, Exit, messageOf } from "./exit.ts";
import { DEFRAG_FLAGS, defragDirectory } from "./files.ts";
import { FIELD_FORMATS, MESSAGE_FORMATS } from "./globals.ts";
import { memberIdOf } from "./member-id.ts";

const ALARM_NAMES: Readonly<Record<number, string>> = {
  [AlarmType.none]: "NONE",
  [AlarmType.nospace]: "NOSPACE",
  [AlarmType.corrupt]: "CORRUPT",
};

function alarmName(alarm: number): string {
  return ALARM_NAMES[alarm] ?? String(alarm);
}

function showAlarms(ctl: Context, answer: AlarmResponse): void {
  ctl.show({
    message: ["AlarmResponse", answer],
    simple: () =>
      answer.alarms
        .map(({ memberId, alarm }) => `memberID:${memberId} alarm:${alarmName(alarm)} \n`)
        .join(""),
    fields: () =>
      (answer.header === null ? "" : headerFields(answer.header, ctl.isHex)) +
      answer.alarms
        .map(
          ({ memberId, alarm }) =>
            `"MemberID" : ${memberId.toString(ctl.isHex ? 16 : 10)}\n"AlarmType" : ${alarmName(alarm)}\n\n`,
        )
        .join(""),
  });
}

async function fetchAlarms(ctl: Context): Promise<AlarmResponse> {
  const request = { action: AlarmAction.get, memberId: 0n, alarm: AlarmType.none };
  return await (await ctl.client()).call(Maintenance.alarm, request, "read");
}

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
    words: "alarm list",
    help: "lists the alarms",
    formats: FIELD_FORMATS,
    misuse: "alarm list command accepts no arguments",
    async run(ctl) {
      showAlarms(ctl, await fetchAlarms(ctl));
    },
  }),
  command({
    words: "alarm disarm",
    help: "disarms all alarms",
    flags: {
      unfreeze: flag.boolean(
        actsAsEtcdTool(),
        "also disarm the alarm that has stopped writes since another cluster took over; stop that cluster first",
      ),
    },
    formats: FIELD_FORMATS,
    misuse: "alarm disarm command accepts no arguments",
    async run(ctl) {
      const active = await fetchAlarms(ctl);
      if (!ctl.flags.unfreeze && active.alarms.some(isFreeze))
        throw new CtlError(
          Exit.error,
          "another cluster has taken over from this one, or is about to, so both would accept writes. To give up that cluster and its writes, stop it, and add --unfreeze",
        );
      const client = await ctl.client();
      const disarmed: AlarmMember[] = [];
      for (const alarm of active.alarms) disarmed.push(...(await client.maintenance.disarm(alarm)));
      // No header, since this combines several responses.
      showAlarms(ctl, { header: null, alarms: disarmed });
    },
  }),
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
