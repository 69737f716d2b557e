/**
 * Summarizes the cluster's health in a few words for the console. The input is the `Pulse`, which the page polls: the status of
 * each member (`overview`), and the findings of `quorate ctl doctor` (`diagnosis`). The cluster counts as healthy only if the
 * members answer, and a recent, complete diagnosis has found nothing.
 */
import { counted } from "../base/format.ts";
import type { Tone } from "../base/parts.tsx";
import type { Answer } from "../base/server.ts";
import type { Pulse } from "./pulse.ts";

export type Finding = Answer<"findings">["findings"][number];

export interface Health {
  readonly tone: Tone;
  readonly title: string;
  readonly note: string;
}

/** Returns the findings that are not "ok". Ongoing findings come first, and among them, problems come before warnings. */
export function troublesOf({ diagnosis }: Pulse): Finding[] {
  return diagnosis.data?.findings.filter(({ severity }) => severity !== "ok") ?? [];
}

export function healthOf(pulse: Pulse): Health {
  const { overview, diagnosis } = pulse;
  if (overview.error !== null) {
    // Status 0 means that the console's server did not answer, and 401 that it rejected the token. Neither concerns the cluster.
    return [0, 401].includes(overview.error.status)
      ? { tone: "warning", title: "Disconnected", note: "No contact with the console's server" }
      : { tone: "problem", title: "Unreachable", note: "Could not get the list of members" };
  }
  if (overview.data === undefined) return { tone: "info", title: "Connecting", note: "" };
  if (overview.state === "old") return { tone: "info", title: "Checking", note: "" };
  const { members } = overview.data;
  const respondingCount = members.filter(({ status }) => status !== null).length;
  const isAnySilent = respondingCount < members.length;
  const note = `${respondingCount} of ${counted(members.length, "member")} responding`;
  const worstSeverity = troublesOf(pulse).find(({ isOngoing }) => isOngoing)?.severity;
  if (!members.some(({ role }) => role === "leader"))
    return { tone: "problem", title: isAnySilent ? "No leader seen" : "No leader", note };
  if (members.some(({ status }) => status !== null && status.errors.length > 0))
    return { tone: "problem", title: "Needs attention", note };
  if (isAnySilent) return { tone: worstSeverity ?? "warning", title: "Degraded", note };
  if (worstSeverity !== undefined) return { tone: worstSeverity, title: "Needs attention", note };
  if (diagnosis.error !== null) return { tone: "warning", title: "Not checked", note };
  if (diagnosis.data === undefined || diagnosis.state === "old")
    return { tone: "info", title: "Checking", note };
  const { gaps, notChecked } = diagnosis.data;
  // `gaps` is what the doctor could not see, and `notChecked` is what it did not check. These leave no doubt about the cluster:
  // - An idle cluster has too few samples, and users other than root do not see the clients.
  // - The console never compares the members' data, because that reads whole stores.
  // - The reason why the growth was not checked is always among the gaps too.
  const hasDoubts =
    gaps.some((gap) => !gap.includes("the role root")) ||
    notChecked.some(
      ({ subject, lacksSamples }) => !lacksSamples && subject !== "data" && subject !== "growth",
    );
  if (hasDoubts) return { tone: "info", title: "Partly checked", note };
  return { tone: "ok", title: "Available", note };
}
