/** The `alarm` commands of `quorate ctl`. Their output follows that of etcdctl. */
import { responseHeader } from "../../../src/api/gen/header.ts";
import {
  AlarmAction,
  type AlarmMember,
  type AlarmResponse,
  AlarmType,
} from "../../../src/api/gen/maintenance.ts";
import { Maintenance } from "../../../src/api/gen/methods.ts";
import { isFreeze } from "../../../src/api/freeze-alarm.ts";
import * as flag from "../../../src/process/flag.ts";
import { actsAsEtcdTool } from "../../base/runtime/program.ts";
import { type Context, command, headerFields } from "./context.ts";
import { CtlError, Exit } from "./exit.ts";
import { FIELD_FORMATS } from "./globals.ts";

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
      headerFields(answer.header ?? responseHeader(), ctl.isHex) +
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

export const ALARM_COMMANDS = [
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
];
