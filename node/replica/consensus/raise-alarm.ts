import { AlarmAction, alarmRequest, encodeAlarmRequest } from "../../../src/api/gen/maintenance.ts";
import { CommandField } from "../../../src/state-machine/command.ts";
import { proposeInternal } from "./propose.ts";
import type { Replica } from "./replica.ts";

/** Raises an alarm through the log, so that all members reject writes from the same entry on. */
export async function raiseAlarm(
  replica: Replica,
  alarm: number,
  memberId: bigint = replica.identity.memberId,
): Promise<void> {
  const request = alarmRequest({ action: AlarmAction.activate, memberId, alarm });
  await proposeInternal(replica, CommandField.alarm, Buffer.from(encodeAlarmRequest(request)));
}
