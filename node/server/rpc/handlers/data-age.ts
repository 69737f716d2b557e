/** Tells an administrator how old the data of a member without a leader is. Such a member may be the last that has survived. */
import { span } from "../../../../src/base/time-text.ts";
import { NO_MEMBER } from "../../../../src/raft/types.ts";
import type { MaintenanceContext } from "../context.ts";

/** Returns an empty text if the member has a leader. */
export function ageWarning(context: MaintenanceContext): string {
  if (context.replica.leader() !== NO_MEMBER) return "";
  const { revision } = context.replica.machine.store;
  const { last } = context.logTimes;
  const acknowledged = context.floor.highest.revision;
  const sentences = [
    `this member has no leader, so it may lack newer writes. Its data ends at revision ${revision}`,
  ];
  if (last !== null) {
    const time = new Date(last.unixMs).toISOString();
    sentences.push(
      `It had revision ${last.revision} at ${time}, ${span(Date.now() - last.unixMs)} ago`,
    );
  }
  if (acknowledged > revision)
    sentences.push(`The cluster had reached at least revision ${acknowledged}`);
  return sentences.join(". ");
}
