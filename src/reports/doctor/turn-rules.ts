/** The rule of `doctor` that names the client that takes most while clients wait for their turns. */
import { span } from "../../base/time-text.ts";
import { queueText } from "../event-text.ts";
import type { Evidence } from "./evidence.ts";
import { type Fault, periodOf } from "./fault.ts";
import { clientText } from "./words.ts";

/** Shorter waits are the bursts of healthy clients. */
const WAITING_MS_MIN = 5_000;

export function turnFaults(evidence: Evidence): Fault[] {
  return evidence.events
    .filter(({ kind, isSummary }) => kind === "clientsWait" && !isSummary)
    .filter(({ totalMs }) => totalMs >= WAITING_MS_MIN)
    .map((event): Fault => {
      const { member, cause: queue, method, count, percent, totalMs } = event;
      const period = periodOf(event, evidence);
      const waited = `Clients of ${member} ${period.isOngoing ? "have waited" : "waited"} for ${queueText(queue)} for ${span(totalMs)}.`;
      const most = `${clientText(event)} took most${method && `, with ${method}`}.`;
      const share = `It had up to ${count.toLocaleString("en-US")} waiting, and up to ${percent}% of the waiting work.`;
      return {
        ...period,
        kind: "heavyCaller",
        member,
        severity: "warning",
        cause: `${waited} ${most} ${share}`,
        effect: "Clients take turns, so the delay falls mostly on that client.",
        remedy: "If its load is not intended, slow that client down or stop it (docs/tenants.md).",
        weight: totalMs,
        // Turns are short, so they explain no election. A slow disk or a CPU limit may be the reason for the waits.
        worstMs: 0,
        isSymptom: true,
      };
    });
}
