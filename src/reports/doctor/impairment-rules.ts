/**
 * Adds the members' own judgment that they are impaired, which means much slower than their peers. The other rules usually know
 * more about the cause. So if they have found a fault that explains the impairment, that fault only gets a text about the effect.
 */
import { type Impairment, IMPAIRMENTS } from "../../api/impairments.ts";
import { MEMBER_STATES, toMemberState } from "../../api/member-states.ts";
import type { Evidence } from "./evidence.ts";
import { type Fault, type FaultKind, involves, now } from "./fault.ts";

/** The faults that can explain each impairment. If none of them was found, a fault of the first kind is reported. */
const KINDS: Readonly<Record<Impairment, readonly [FaultKind, ...FaultKind[]]>> = {
  process: ["stalled", "paused", "throttled", "memory"],
  disk: ["slowDisk", "stuck"],
  network: ["slowNetwork", "partition", "stalled", "paused", "throttled"],
  leaderLink: ["slowNetwork", "partition", "behind"],
};

/**
 * Returns the text about the effect of an impairment. Depending on its state, an impaired member forwards calls to its peers, or
 * sends its clients there. Members of release 0.2.0 report no state and always do the latter, as in the state "slow".
 */
function effectOf(state: string): string {
  const { calls } = MEMBER_STATES[toMemberState(state) ?? "slow"];
  const clients = calls === "forward" ? "forwards calls" : "sends clients";
  return `counts as impaired, so it is not ready, does not lead, and ${clients} to its peers. The cluster tolerates one failure less.`;
}

export function withImpairments(evidence: Evidence, faults: readonly Fault[]): Fault[] {
  const all = [...faults];
  for (const { name: member, vitals } of evidence.members) {
    if (vitals === null || !Object.hasOwn(IMPAIRMENTS, vitals.impairment)) continue;
    const impairment = vitals.impairment as Impairment;
    const kinds = KINDS[impairment];
    const causes = all.filter(
      (fault) =>
        involves(fault, member) &&
        fault.isOngoing &&
        fault.severity !== null &&
        kinds.includes(fault.kind),
    );
    const known = causes.find((fault) => fault.member === member) ?? causes[0];
    // The text follows the cause. A fault of links has no member that "It" could refer to, so the member is named.
    const effect = `${known?.member === null ? member : "It"} ${effectOf(vitals.state)}`;
    if (known !== undefined) all[all.indexOf(known)] = { ...known, effect: known.effect ?? effect };
    else {
      const cause = `${member} is impaired: ${IMPAIRMENTS[impairment]}.`;
      all.push({ ...now(evidence), kind: kinds[0], member, severity: "warning", cause, effect });
    }
  }
  return all;
}
