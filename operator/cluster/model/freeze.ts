/** Detects whether this cluster is frozen. */
import { isFreezeId, reportsFreeze } from "../../../src/api/freeze-alarm.ts";
import type { RaisedAlarm } from "../../members/port.ts";
import type { ObservedState } from "./observed-state.ts";
import { valueOf } from "./observed-state.ts";

/** Whether the alarm is a freeze. A freeze is stored as a CORRUPT alarm with a special member ID, which belongs to no member. */
export function isFreeze({ alarm, memberId }: RaisedAlarm): boolean {
  return alarm === "CORRUPT" && isFreezeId(BigInt(`0x${memberId}`));
}

/** Whether the cluster is frozen. The members' own reports count too, because alarms cannot be listed without a quorum. */
export function isFrozen({ alarms, members }: Pick<ObservedState, "alarms" | "members">): boolean {
  if (valueOf(alarms)?.some(isFreeze) === true) return true;
  const errors = [...members.values()].flatMap(({ state }) => valueOf(state)?.errors ?? []);
  return reportsFreeze(errors);
}
