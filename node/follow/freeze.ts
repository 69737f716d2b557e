/**
 * Freezes the source for a switch, and lets it take writes again if the switch is given up. The alarm is explained in
 * src/api/freeze-alarm.ts.
 *
 * The log of this cluster has an entry before the alarm is raised, so that each later leader knows of it. Another entry says that
 * the switch was given up, and only then the alarm is cleared. Whoever leads by then clears it.
 */
import { FollowAction } from "../../src/api/gen/command.ts";
import { AlarmAction, AlarmType, alarmRequest } from "../../src/api/gen/maintenance.ts";
import { Maintenance } from "../../src/api/gen/methods.ts";
import { isFreezeId } from "../../src/api/freeze-alarm.ts";
import type { Client } from "../../src/client/client.ts";
import type { Replica } from "../consensus/replica.ts";
import { proposeChange } from "./propose-change.ts";

export async function freezeSource(client: Client, id: bigint, signal: AbortSignal): Promise<void> {
  await setAlarm(client, AlarmAction.activate, id, signal);
}

export async function thawSource(client: Client, id: bigint, signal: AbortSignal): Promise<void> {
  await setAlarm(client, AlarmAction.deactivate, id, signal);
}

/** Both actions may be repeated, unlike other writes. */
async function setAlarm(
  client: Client,
  action: number,
  memberId: bigint,
  signal: AbortSignal,
): Promise<void> {
  const request = alarmRequest({ action, memberId, alarm: AlarmType.corrupt });
  await client.call(Maintenance.alarm, request, "read", { signal });
}

/** Completes what an earlier leader has left: its switch is given up, and the source takes writes again. */
export async function clearAbandonedFreeze(
  context: Replica,
  client: Client,
  signal: AbortSignal,
): Promise<void> {
  const { freezeId } = context.machine.following.record;
  if (context.machine.following.isSwitching) {
    context.logger.warn({}, "a switch was interrupted: the followed cluster takes writes again");
    await proposeChange(context, { action: FollowAction.thaw, freezeId });
  }
  if (context.machine.following.record.thaws) await thawSource(client, freezeId, signal);
}

/**
 * The lowest alarm by which another cluster has frozen the source; null if there is none. The list goes through the source's log,
 * so it has every alarm that was raised before this call.
 *
 * Clears an alarm of a switch that was given up: the request of an earlier leader may arrive late.
 */
export async function findFreeze(
  context: Replica,
  client: Client,
  signal: AbortSignal,
): Promise<bigint | null> {
  const { freezeId, thaws } = context.machine.following.record;
  const alarms = await client.maintenance.alarms({ signal });
  const freezes = alarms.map(({ memberId }) => memberId).filter(isFreezeId);
  if (thaws && freezes.includes(freezeId)) await thawSource(client, freezeId, signal);
  const own = [freezeId, context.machine.following.record.freezeId]; // a switch may have begun meanwhile
  const others = freezes.filter((id) => !own.includes(id));
  return others.toSorted((a, b) => Number(a - b))[0] ?? null;
}
