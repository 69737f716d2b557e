/**
 * A rule of the `doctor` command, for members that report themselves as impaired. It runs after the other rules, which usually
 * know more about the cause. If they have found a fault that explains the impairment, this rule only adds a text about the effect
 * to that fault. Otherwise it reports the impairment as a fault of its own.
 */
import { type Impairment, IMPAIRMENTS } from "../../api/impairments.ts";
import { MEMBER_STATES, toMemberState } from "../../api/member-states.ts";
import type { Evidence } from "./evidence.ts";
import { type Fault, type FaultKind, involves, lostVoterEffect, ongoingPeriod } from "./fault.ts";

/** The faults that can explain each impairment. If none of them was found, a fault of the first kind is reported. */
const EXPLAINING_KINDS: Readonly<Record<Impairment, readonly [FaultKind, ...FaultKind[]]>> = {
  process: ["stalled", "paused", "throttled", "memory"],
  disk: ["slowDisk", "stuck"],
  network: ["slowNetwork", "partition", "stalled", "paused", "throttled"],
  leaderLink: ["slowNetwork", "partition", "behind"],
};

/**
 * Returns the text about the effect of an impairment. Depending on its state, an impaired member forwards calls to its peers, or
 * sends its clients there.
 */
function effectOf(state: string): string {
  const { calls } = MEMBER_STATES[toMemberState(state) ?? "slow"];
  const clients = calls === "forward" ? "forwards calls" : "sends clients";
  return `counts as impaired, so it is not ready, does not lead, and ${clients} to its peers.`;
}

/** Returns the faults that the other rules have found, with the impairments added. */
export function withImpairments(evidence: Evidence, faults: readonly Fault[]): Fault[] {
  const all = [...faults];
  for (const { name: member, vitals } of evidence.members) {
    if (vitals === null || !Object.hasOwn(IMPAIRMENTS, vitals.impairment)) continue;
    const impairment = vitals.impairment as Impairment;
    const kinds = EXPLAINING_KINDS[impairment];
    // A fault without a severity is too small to be reported by itself.
    const causes = all.filter(
      (fault) =>
        involves(fault, member) &&
        fault.isOngoing &&
        fault.severity !== null &&
        kinds.includes(fault.kind),
    );
    const explanation = causes.find((fault) => fault.member === member) ?? causes[0];
    // The report prints the effect after the cause, so "It" refers to the member that the cause names. A fault of network links
    // belongs to no member, so the effect must name the member itself.
    const subject = explanation?.member === null ? member : "It";
    const effect = `${subject} ${effectOf(vitals.state)} ${lostVoterEffect(evidence)}`;
    if (explanation !== undefined)
      all[all.indexOf(explanation)] = { ...explanation, effect: explanation.effect ?? effect };
    else {
      const cause = `${member} is impaired: ${IMPAIRMENTS[impairment]}.`;
      all.push({
        ...ongoingPeriod(evidence),
        kind: kinds[0],
        member,
        severity: "warning",
        cause,
        effect,
      });
    }
  }
  return all;
}
