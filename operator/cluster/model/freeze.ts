/** Detects whether this cluster is frozen. */
import * as freezeAlarm from "../../../src/api/freeze-alarm.ts";
import { type RaisedAlarm, toAlarmMember } from "../../members/port.ts";
import type { ObservedState } from "./observed-state.ts";
import { valueOf } from "./observed-state.ts";

export function isFreeze(alarm: RaisedAlarm): boolean {
  return freezeAlarm.isFreeze(toAlarmMember(alarm));
}

/** Whether the cluster is frozen. The members' own reports count too, because alarms cannot be listed without a quorum. */
export function isFrozen({ alarms, members }: Pick<ObservedState, "alarms" | "members">): boolean {
  if (valueOf(alarms)?.some(isFreeze) === true) return true;
  const errors = [...members.values()].flatMap(({ state }) => valueOf(state)?.errors ?? []);
  return freezeAlarm.reportsFreeze(errors);
}
