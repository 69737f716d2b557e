/**
 * The rules of `doctor` that keep it from calling a cluster healthy while one of its endpoints cannot serve, or has other data
 * than the others.
 */
import { MEMBER_STATES, toMemberState } from "../../api/member-states.ts";
import type { Evidence, MemberEvidence } from "./evidence.ts";
import { type Fault, involves, ongoingPeriod } from "./fault.ts";
import { counted, list } from "./words.ts";

export const TWO_CLUSTERS_EFFECT =
  "Clients read and write different data, depending on the address that they use.";

/** `found` are the faults of the other rules, which say more about a member that cannot serve. */
export function endpointFaults(evidence: Evidence, found: readonly Fault[]): Fault[] {
  const reported = found.filter(({ isOngoing, severity }) => isOngoing && severity !== null);
  const isExplained = ({ name }: MemberEvidence): boolean =>
    reported.some((fault) => fault.kind === "noQuorum" || involves(fault, name));
  return [
    ...evidence.members.flatMap((member) => loneMemberFaults(member, evidence)),
    ...foreignClusterFaults(evidence),
    ...strayEndpointFaults(evidence),
    ...evidence.members
      .filter((member) => !isExplained(member))
      .flatMap((member) => unreadyFaults(member, evidence)),
  ];
}

function loneMemberFaults({ name, vitals }: MemberEvidence, evidence: Evidence): Fault[] {
  if (!vitals?.ignoredPeers) return [];
  return [
    {
      ...ongoingPeriod(evidence),
      kind: "differs",
      member: name,
      severity: "problem",
      cause: `${name} is a cluster of its own, although its --initial-cluster names ${counted(vitals.ignoredPeers, "other member")}. That flag has no effect, because the data directory already existed.`,
      effect: "Nothing that it stores is replicated.",
      remedy:
        "Choose the member whose data you want to keep. Save the data directories of the others, and add them to it with `member add`, each in a new directory. If it is meant to be alone, correct --initial-cluster.",
    },
  ];
}

function foreignClusterFaults(evidence: Evidence): Fault[] {
  const { foreignEndpoints = [], members } = evidence;
  if (foreignEndpoints.length === 0) return [];
  const cause = `The endpoints belong to different clusters. This report is about the one with ${list(members.map(({ name }) => name))}, and another one answers at ${list(foreignEndpoints)}.`;
  const remedy =
    "Give clients the endpoints of only one cluster. If a member was split off or left behind, stop it, save its data directory, and add it again (docs/recovery.md).";
  const advice = { cause, effect: TWO_CLUSTERS_EFFECT, remedy };
  return [
    { ...ongoingPeriod(evidence), kind: "differs", member: null, severity: "problem", ...advice },
  ];
}

function strayEndpointFaults(evidence: Evidence): Fault[] {
  const { strayEndpoints = [], members } = evidence;
  // The endpoint of a member that is missing need not look like the URL that the member advertises.
  if (members.some(({ status }) => status === null)) return [];
  return strayEndpoints.map(({ endpoint, reason }) => ({
    ...ongoingPeriod(evidence),
    kind: "unreachable",
    member: null,
    subject: endpoint,
    severity: "warning",
    cause: `No member answers at the endpoint ${endpoint}: ${reason}.`,
    effect: "Clients that use this endpoint fail, or must try another one.",
    remedy: "Remove it from the endpoints of the clients, or repair the proxy at that address.",
  }));
}

function unreadyFaults(member: MemberEvidence, evidence: Evidence): Fault[] {
  const { name, status, vitals, isLearner, isEndpoint } = member;
  // A learner is not meant to serve clients.
  if (status === null || (isLearner && isEndpoint !== true)) return [];
  // etcd reports no state.
  const stateByStatus = status.hasLeader ? "serving" : "leaderless";
  const state = isLearner ? "learner" : (toMemberState(vitals?.state ?? "") ?? stateByStatus);
  const { isReady, means } = MEMBER_STATES[state];
  if (isReady) return [];
  return [
    {
      ...ongoingPeriod(evidence),
      kind: "unreachable",
      member: name,
      severity: "warning",
      cause: `${name} is not ready for clients: it ${means}.`,
      effect: "Calls to it may wait or fail.",
      remedy: isLearner
        ? "Promote it, or remove it from the endpoints of the clients."
        : "If that lasts, read its log (docs/reference/member-states.md).",
    },
  ];
}
