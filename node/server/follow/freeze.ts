/**
 * Freezes the source for a switch, with the alarm of src/api/freeze-alarm.ts. If the switch is given up, the source is thawed:
 * the alarm is cleared.
 *
 * Each step is written to this cluster's log first, so that every later leader knows of it. One entry comes before the alarm is
 * raised. Another entry says that the switch was given up, and only then does the current leader clear the alarm.
 */
import { FollowAction } from "../../../src/api/gen/command.ts";
import { AlarmAction, AlarmType, alarmRequest } from "../../../src/api/gen/maintenance.ts";
import { Maintenance } from "../../../src/api/gen/methods.ts";
import { isFreeze } from "../../../src/api/freeze-alarm.ts";
import type { Client } from "../../../src/client/client.ts";
import type { Replica } from "../../replica/consensus/replica.ts";
import { proposeChange } from "./propose-change.ts";

export async function freezeSource(client: Client, id: bigint, signal: AbortSignal): Promise<void> {
  await setAlarm(client, AlarmAction.activate, id, signal);
}

export async function thawSource(client: Client, id: bigint, signal: AbortSignal): Promise<void> {
  await setAlarm(client, AlarmAction.deactivate, id, signal);
}

/** Raises or clears the alarm. Both actions are safe to repeat, unlike other writes, so the call is retried like a read. */
async function setAlarm(
  client: Client,
  action: number,
  memberId: bigint,
  signal: AbortSignal,
): Promise<void> {
  const request = alarmRequest({ action, memberId, alarm: AlarmType.corrupt });
  await client.call(Maintenance.alarm, request, "read", { signal });
}

/** Gives up a switch that an earlier leader left unfinished, and lets the source take writes again. */
export async function clearAbandonedFreeze(
  replica: Replica,
  client: Client,
  signal: AbortSignal,
): Promise<void> {
  const { freezeId } = replica.machine.following.record;
  if (replica.machine.following.isSwitching) {
    replica.logger.warn({}, "a switch was interrupted: the followed cluster takes writes again");
    await proposeChange(replica, { action: FollowAction.thaw, freezeId });
  }
  // The record is read again, because the proposal above changes it.
  const wasGivenUp = replica.machine.following.record.thaws;
  if (wasGivenUp) await thawSource(client, freezeId, signal);
}

/**
 * Returns the lowest ID of the alarms by which other clusters have frozen the source, or null if there is none. The request for
 * the alarms goes through the source's log, so the answer has every alarm that was raised before this call.
 *
 * Also clears this cluster's own alarm if its switch was given up, because an earlier leader's request to raise it may arrive
 * late.
 */
export async function findFreeze(
  replica: Replica,
  client: Client,
  signal: AbortSignal,
): Promise<bigint | null> {
  const { freezeId, thaws: wasGivenUp } = replica.machine.following.record;
  const alarms = await client.maintenance.alarms({ signal });
  const freezes = alarms.filter(isFreeze).map(({ memberId }) => memberId);
  if (wasGivenUp && freezes.includes(freezeId)) await thawSource(client, freezeId, signal);
  // This cluster may have begun a new switch during the calls above, so both its earlier and its current ID count as its own.
  const own = [freezeId, replica.machine.following.record.freezeId];
  const others = freezes.filter((id) => !own.includes(id));
  return others.toSorted((a, b) => Number(a - b))[0] ?? null;
}
