/**
 * Changes the members' peer URLs between http and https, one member at a time. The next member follows when all members have been
 * seen healthy twice. Meanwhile, all members accept and dial both schemes, so none has to restart.
 *
 * In the operation, `current` is the member whose URL is being changed, and `seenAt` is when all members were first seen healthy
 * after that change.
 */
import { durationMs } from "../../../../src/process/duration.ts";
import { type Action, awaitMemberList, wait } from "../../model/action.ts";
import { isBackupReading } from "../../model/observed-state.ts";
import { finish, proceed } from "../../model/step.ts";
import { mayMove, schemeOf } from "../../model/transport.ts";
import {
  type MemberSlot,
  type ClusterView,
  runningMembersOf,
  slotOf,
} from "../../model/cluster-view.ts";
import type { Operation } from "../../model/journal.ts";
import { describePod } from "../pod-diagnosis.ts";
import { planMemberRepair } from "../repair/member-repair.ts";

/** Minimum time between the two observations. */
const HEALTHY_MS = 3_000;

export function planPeerUrlStep(view: ClusterView, operation: Operation<"MovePeers">): Action {
  if (view.memberList === null) return awaitMemberList();
  // A repair begins by writing its operation to the journal. Abandoning this operation for it loses nothing, because the member
  // list shows later which URLs have changed.
  const canRepairBegin = planMemberRepair(view)?.kind === "journal";
  if (canRepairBegin) return finish(view, "Abandoned", "a member must be repaired first");
  const { current, scheme } = operation;
  if (current !== null) {
    const slot = slotOf(view, current);
    // The chosen member is no longer in the cluster.
    if (slot?.member == null)
      return proceed(view, operation, { step: "ChooseMember", current: null, seenAt: null });
    return schemeOf(slot.peerUrl) === scheme
      ? awaitHealthyTwice(view, operation, slot)
      : changePeerUrl(view, operation, slot, slot.member.id);
  }
  const next = chooseMember(view, operation);
  if (next === null) return finish(view, "Done", `the peer URL of every member uses ${scheme}`);
  const { observed, journal } = view;
  const hasNewerSpec = (observed.cluster.metadata.generation ?? 0) > journal.accepted.generation;
  // The newer spec may want the old scheme again.
  if (hasNewerSpec) return finish(view, "Abandoned", "the spec has changed");
  return (
    awaitHealthy(view, next) ??
    awaitBackup(view) ??
    proceed(view, operation, { step: "MoveMember", current: next.name, seenAt: null })
  );
}

/** Updates the URL in the member list, provided that the member listens with the new scheme, and all members can dial it. */
function changePeerUrl(
  view: ClusterView,
  operation: Operation<"MovePeers">,
  slot: MemberSlot,
  id: string,
): Action {
  const { scheme } = operation;
  const members = runningMembersOf(view);
  const member = members.find(({ name }) => name === slot.name);
  const { transport } = view.journal.pinned;
  if (member === undefined || !mayMove(member, scheme, transport, members))
    return finish(view, "Abandoned", `not every member can reach ${slot.name} with ${scheme} now`);
  return (
    awaitBackup(view) ?? {
      kind: "memberMove",
      id,
      peerUrl: slot.peerUrl.replace(/^https?:/, `${scheme}:`),
    }
  );
}

/**
 * Waits until all members are seen healthy twice with the new URL. The second look is needed because a member that others cannot
 * reach becomes unhealthy only after an election timeout, when it loses its leader.
 */
function awaitHealthyTwice(
  view: ClusterView,
  operation: Operation<"MovePeers">,
  slot: MemberSlot,
): Action {
  const waiting = awaitHealthy(view, null);
  // If a member is unhealthy, an earlier observation no longer counts, so `seenAt` is cleared.
  if (waiting !== null)
    return operation.seenAt === null
      ? waiting
      : proceed(view, operation, { step: "AwaitParticipating", seenAt: null });
  const { seenAt } = operation;
  if (seenAt === null)
    return proceed(view, operation, {
      step: "SeeAgain",
      seenAt: new Date(view.observed.now).toISOString(),
    });
  const intervalMs = Math.max(HEALTHY_MS, 2 * durationMs(view.spec.server.electionTimeout));
  if (view.observed.now - Date.parse(seenAt) < intervalMs)
    return wait(
      "SeeAgain",
      `all members are healthy with the new URL of ${slot.name}; the operator will check them once more`,
      intervalMs,
    );
  return proceed(view, operation, { step: "ChooseMember", current: null, seenAt: null });
}

/** Unhealthy members first, since the new URL may help them, then followers from the highest ordinal, the leader last. */
function chooseMember(view: ClusterView, { scheme }: Operation<"MovePeers">): MemberSlot | null {
  const withOldScheme = view.slots.filter(
    ({ member, peerUrl }) => member !== null && schemeOf(peerUrl) !== scheme,
  );
  const rank = ({ isHealthy, name }: MemberSlot): number => {
    if (!isHealthy) return 0;
    return name === view.leader?.name ? 2 : 1;
  };
  const sorted = withOldScheme.toSorted((a, b) => rank(a) - rank(b) || b.ordinal - a.ordinal);
  return sorted[0] ?? null;
}

/** Waits if a member is unhealthy. The member `except` may be unhealthy. */
function awaitHealthy(view: ClusterView, except: MemberSlot | null): Action | null {
  const unhealthy = view.slots.find(
    ({ member, isHealthy, name }) => member !== null && !isHealthy && name !== except?.name,
  );
  return unhealthy === undefined
    ? null
    : wait(
        "AwaitParticipating",
        `${unhealthy.name} is not healthy: ${describePod(view, unhealthy)}`,
      );
}

function awaitBackup({ observed }: ClusterView): Action | null {
  return isBackupReading(observed)
    ? wait("AwaitBackup", "a backup is reading from a member at its current URL")
    : null;
}
