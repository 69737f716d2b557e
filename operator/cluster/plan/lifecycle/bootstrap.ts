/**
 * Runs the operation `Bootstrap`, which creates a cluster. The first member gets the only boot ticket that lets an empty disk
 * start a cluster. The ticket is revoked before other members join.
 *
 * First, the operation examines the prior claims: the PersistentVolumeClaims that existed before it began. They may be left from
 * an earlier cluster or from a lost journal, or they may be copies from another namespace, which `operation.copyOf` then names.
 * If they hold data, no cluster is created, and the journal is rebuilt from the running members. If those members have no quorum,
 * a recovery or a restore takes the place of this operation.
 */
import type { BootFile } from "../../../../src/api/boot.ts";
import { digestOf } from "../../../base/digest.ts";
import { isSameJson } from "../../../base/json.ts";
import { type Action, stalled, wait } from "../../model/action.ts";
import type { Journal, Operation } from "../../model/journal.ts";
import { withBootFile } from "../../model/journal.ts";
import { begin, finish, isLate, proceed, bootFilesWithoutTicket, write } from "../../model/step.ts";
import {
  type MemberSlot,
  type ClusterView,
  bootFileOf,
  initialCluster,
  slotOf,
} from "../../model/cluster-view.ts";
import { podName } from "../../model/names.ts";
import { withRestoreRoom } from "../../model/quota.ts";
import { reportEmptyCopy, planCopiedPodDeletion, planCopyRecovery } from "./namespace-copy.ts";
import { describePod } from "../pod-diagnosis.ts";
import { incarnationReached, recoveryCommand } from "../repair/quorum-recovery.ts";
import { initialRestore } from "../restore/restore.ts";
import { initialDataSource } from "../restore/restore-source.ts";
import { planRecoveryTask } from "../tasks/tasks.ts";
import { planUnboundClaims } from "../volumes/unbound-claims.ts";
import { REMEDIES } from "../../model/remedies.ts";

export function planBootstrapStep(view: ClusterView, operation: Operation<"Bootstrap">): Action {
  const first = slotOf(view, podName(view.observed.cluster.metadata.name, 0));
  if (first === null || first.pod === null)
    return wait("AwaitPods", "the pod of the first member does not exist yet");
  // The operation has a nonce once the ticket is issued.
  if (operation.nonce !== null) return planFirstMember(view, operation, first);
  const prior = view.slots.filter(
    ({ claim }) => claim !== null && operation.priorClaims.includes(claim.metadata.uid ?? ""),
  );
  const priorClaimsAction =
    planCopiedPodDeletion(view) ??
    planUnboundClaims(view, prior) ??
    planPriorClaims(view, operation, prior);
  if (priorClaimsAction !== null) return priorClaimsAction;
  if (first.boot?.phase !== "AwaitingTicket")
    return wait(
      "AwaitSeed",
      `${first.name} is not ready to start the cluster yet: ${describePod(view, first)}`,
    );
  const initialData = initialDataSource(view.observed.cluster);
  if (initialData === null || isSameJson(initialData, operation.foundNothingIn))
    return issueFirstTicket(view, operation, first);
  // All prior claims are empty, so the initial data can be restored. The pods stop, because the restore's Job needs the disk.
  const changes = { size: 0, pinned: withRestoreRoom(view.journal.pinned, false) };
  return begin(view, initialRestore(view.observed, initialData, view.journal.size), changes);
}

/**
 * Decides what to do about the prior claims. The first case that applies decides:
 *
 * 1. They have data, and their members have a quorum: see `planMembersWithQuorum`.
 * 2. All are empty, and they are not copies: returns null, so that a new cluster is created.
 * 3. A task asks for a recovery or a restore, or a copy can recover without a loss: begins that operation.
 * 4. A member has not reported yet whether its disk has data: waits for that report, if it can still matter.
 * 5. They are empty copies, or they have data but no quorum: stalls until the user decides.
 */
function planPriorClaims(
  view: ClusterView,
  operation: Operation<"Bootstrap">,
  prior: readonly MemberSlot[],
): Action | null {
  const { copyOf } = operation;
  const slotsWithData = prior.filter(({ boot }) => boot !== null && boot.memberId !== null);
  const hasData = slotsWithData.length > 0;
  const namesWithData = slotsWithData.map(({ name }) => name).join(", ");
  // The member list is read linearizably, so having it shows that the members have a quorum.
  const hasQuorum = view.memberList !== null && view.memberList.length > 0;
  if (hasData && hasQuorum) return planMembersWithQuorum(view, operation, namesWithData);

  // A member with an empty disk reports the phase AwaitingTicket, and one with data reports its `memberId`.
  const unreported = prior.find(
    ({ boot }) => boot === null || (boot.memberId === null && boot.phase !== "AwaitingTicket"),
  );
  const areAllEmpty = !hasData && unreported === undefined;
  if (areAllEmpty && copyOf === undefined) return null;

  // A recovery or a restore must begin a later incarnation than the disks have, so the journal records theirs first.
  const incarnation = incarnationReached(view);
  if (incarnation > view.journal.incarnation) return write(view, { incarnation });
  const recovery = planRecoveryTask(view) ?? (copyOf === undefined ? null : planCopyRecovery(view));
  if (recovery !== null) return recovery;

  // As long as no data was found, wait for every member's report. A copy recovers on its own once all members have reported, so
  // it also waits after data was found, but only until the operation's deadline.
  const isCopyStarting = copyOf !== undefined && !isLate(view, operation);
  if (unreported !== undefined && (!hasData || isCopyStarting)) {
    const claim = unreported.claim?.metadata.name ?? "";
    return wait(
      "AwaitPriorClaims",
      `the claim ${claim} is older than the cluster, and the operator does not know yet whether it contains data: ${describePod(view, unreported)}`,
    );
  }

  if (!hasData && copyOf !== undefined) return reportEmptyCopy(view, copyOf);
  const whose = copyOf === undefined ? "an earlier cluster" : `the cluster in namespace ${copyOf}`;
  return stalled(
    "AwaitQuorum",
    `found data from ${whose} on ${namesWithData}, but its members have no quorum. Wait for the pods, or continue with the newest ` +
      `disk and lose any writes that only the other disks have: ${recoveryCommand(view)}`,
  );
}

/** Rebuilds the journal from the members on the prior claims, unless they are copies. `names` lists them, for messages. */
function planMembersWithQuorum(
  view: ClusterView,
  { copyOf }: Operation<"Bootstrap">,
  names: string,
): Action {
  // A listed member is unknown if its peer URL belongs to no pod here. If all are unknown, the disks are copies that still have
  // the peer URLs of the original cluster.
  const isAnyPodListed = view.unknownMembers.length < (view.memberList?.length ?? 0);
  return isAnyPodListed && copyOf === undefined
    ? planJournalRebuild(view, names)
    : wait("AwaitPriorClaims", `the members ${names} are copies, and have not been fenced yet`);
}

function issueFirstTicket(
  view: ClusterView,
  operation: Operation<"Bootstrap">,
  first: MemberSlot,
): Action {
  const nonce = view.observed.entropy;
  const { incarnation } = view.journal;
  const ticket = {
    mode: "bootstrap",
    nonce,
    incarnation,
    clusterId: null,
    initialCluster: initialCluster(view.slots),
  } as const;
  const boot = withBootFile(view.journal, first.name, { ticket, fence: null });
  const changes = { boot, lineage: { isComplete: true }, ...emptyStartRecord(view) };
  return proceed(view, operation, { step: "StartSeed", nonce }, changes);
}

/** A cluster with `spec.bootstrap` starts empty only after a search. */
function emptyStartRecord({ observed }: ClusterView): Partial<Journal> {
  const { bootstrap } = observed.cluster.spec;
  if (bootstrap === undefined) return {};
  const message = "no earlier cluster had left any files, so the cluster started empty";
  return { bootstrapped: { digest: digestOf(bootstrap), reason: "NothingToRestore", message } };
}

/** Plans the steps after the ticket is issued. In the names of steps and reasons, "seed" means the first member. */
function planFirstMember(
  view: ClusterView,
  operation: Operation<"Bootstrap">,
  first: MemberSlot,
): Action {
  const { boot } = first;
  const { ticket } = bootFileOf(view, first.name);
  // The ticket is revoked only after the member has started the cluster. If it needs one again, its disk has been emptied.
  if (boot?.phase === "AwaitingTicket" && ticket === null) {
    return stalled(
      "SeedLost",
      `${first.name} started the cluster and lost its disk before other members joined. Its data is lost. ` +
        REMEDIES.createAgain(),
    );
  }
  if (boot === null || boot.memberId === null || boot.clusterId === null)
    return wait("AwaitSeed", `${first.name} has not started: ${describePod(view, first)}`);
  // The member has started the cluster. This write revokes the ticket, and records the IDs of the cluster and of the member.
  if (ticket !== null || view.journal.clusterId === null) {
    const { incarnation } = view.journal;
    const { clusterId, memberId } = boot;
    const file: BootFile = { ticket: null, fence: { incarnation, clusterId, memberId } };
    const journalChanges = { clusterId, boot: withBootFile(view.journal, first.name, file) };
    return proceed(view, operation, { step: "AwaitSeed" }, journalChanges);
  }
  if (!first.isHealthy)
    return wait(
      "AwaitSeed",
      `${first.name} does not answer reads yet: ${describePod(view, first)}`,
    );
  return finish(view, "Done", `${first.name} started cluster ${view.journal.clusterId}`);
}

/** Rebuilds the journal from running members, which must have a quorum. `names` lists those with data, for messages. */
function planJournalRebuild(view: ClusterView, names: string): Action {
  const rebuilt = rebuildFromMembers(view);
  if (rebuilt === null)
    return stalled(
      "MixedClusters",
      `the disks of ${names} belong to different clusters: ${REMEDIES.deleteForeignClaims()}`,
    );
  return finish(view, "Done", `rebuilt the journal from the running members ${names}`, rebuilt);
}

/** Returns the part of the journal that the members know, or null if they belong to different clusters. */
function rebuildFromMembers(view: ClusterView): Partial<Journal> | null {
  const members = view.slots.filter(({ member, boot }) => member !== null && boot !== null);
  const clusters = new Set(members.flatMap(({ boot }) => boot?.clusterId ?? []));
  const [clusterId] = clusters;
  if (clusters.size !== 1 || clusterId === undefined) return null;
  const incarnations = members.map(({ boot }) => boot?.incarnation ?? 1);
  const incarnation = Math.max(1, ...incarnations);
  // No member has an empty name, so this copies the boot files unchanged.
  const boot: Record<string, BootFile> = { ...bootFilesWithoutTicket(view, "") };
  for (const { name, member } of view.slots) {
    if (member === null) continue;
    boot[name] = {
      ...boot[name],
      ticket: null,
      fence: { incarnation, clusterId, memberId: member.id },
    };
  }
  return { clusterId, incarnation, boot };
}
