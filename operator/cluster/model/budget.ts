/**
 * Computes how many ready pods the disruption budget must keep (operator-14). Kubernetes counts every ready pod, so each pod that
 * the quorum cannot rely on raises the number by one.
 */
import { POD_DISRUPTION_BUDGET } from "../../kube/resources.ts";
import { type ClusterView, type MemberSlot, isFencedByUser, quorumOf } from "./cluster-view.ts";
import { belongsTo } from "./drift.ts";
import { type Budget, isReady, isTerminating } from "./kube-types.ts";
import { votersOnDeletedClaims } from "./safe-copies.ts";

/**
 * Returns the budget's `minAvailable`. `stopping` is the voter that the next action stops or removes. Returns null if the voters
 * are unknown, or if there should be no budget. A single member gets none, because its node could never be drained.
 */
export function podsToKeep(view: ClusterView, stopping: MemberSlot | null = null): number | null {
  const { spec, journal, slots, voters } = view;
  if (spec.disruption.podDisruptionBudget !== "Auto") return null;
  // Asks for more pods than exist, which forbids every eviction, even that of a pod that is not ready.
  if (votersOnDeletedClaims(view).length > 0) return slots.length + 1;
  // Planned voters count too, so that the budget is in place before a promotion raises the quorum.
  const members = Math.max(voters.length, spec.replicas, journal.size);
  if (view.memberList === null || members < 2) return null;
  // The pod of a removed member stays ready until several probes have failed. So does the pod of a member that a user has fenced,
  // which means that the member must serve nothing.
  const isSilent = ({ member, name }: MemberSlot): boolean =>
    member === null || isFencedByUser(journal, name);
  const lost = slots.filter((slot) => slot === stopping || (isCounted(slot) && isSilent(slot)));
  return quorumOf(members) + lost.length;
}

/** Whether Kubernetes counts the pod as healthy for the budget, once it has seen the pod's current state. */
export function isCounted({ pod }: MemberSlot): boolean {
  return pod !== null && isReady(pod) && !isTerminating(pod);
}

export function liveBudget({ observed: { cluster, owned } }: ClusterView): Budget | null {
  const live = owned.get(`${POD_DISRUPTION_BUDGET.kind}/${cluster.metadata.name}`);
  return live !== undefined && belongsTo(live, cluster) ? live : null;
}

export function podsKeptBy(budget: Budget | null): number {
  const kept = budget?.spec?.minAvailable;
  return typeof kept === "number" ? kept : 0;
}
