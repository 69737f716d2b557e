/**
 * Turns a cluster that was copied from another namespace, for example by Velero, into a new cluster. The copied disks have the
 * original's ID and peer URLs. So all members are fenced, which keeps them from running with those disks. Then the member with
 * the newest log continues under a new cluster ID. That ID keeps the copy away from the original and its archive.
 *
 * 1. `planCopyFencing` recognizes a copy by its journal or its disks, fences the members, and begins the operation `Bootstrap`.
 *    bootstrap.ts then calls the other steps.
 * 2. `planCopiedPodDeletion` has the copied pods replaced by pods of this namespace, which report their disks.
 * 3. `planCopyRecovery` begins the operation `RecoverQuorum` with the newest disk. If all disks are empty, `reportEmptyCopy` asks
 *    the user what to do instead.
 *
 * A slot's `boot` is the member's report about its disk. Its `memberId` is null if the disk is empty. `copyOf` is always the
 * namespace of the original.
 */
import { parsePodUrl } from "../../../../src/api/boot.ts";
import { type Action, stalled } from "../../model/action.ts";
import {
  type ClusterView,
  type MemberSlot,
  hasOutdatedPod,
  quorumOf,
} from "../../model/cluster-view.ts";
import { finished } from "../../model/journal.ts";
import { isBeingRestored, isTerminating } from "../../model/kube-types.ts";
import { withSource } from "../../model/lineage.ts";
import { CONTAINER, clusterNames } from "../../model/names.ts";
import { isOnDeletedClaim } from "../../model/safe-copies.ts";
import { begin } from "../../model/step.ts";
import { argumentsOf } from "../../model/transport.ts";
import {
  beginQuorumRecovery,
  bestSurvivor,
  fencesOfNextIncarnation,
} from "../repair/quorum-recovery.ts";
import { REMEDIES } from "../../model/remedies.ts";

const PEER_URLS_FLAG = "--initial-advertise-peer-urls=";

/** If the cluster is a copy, fences all members and begins `Bootstrap`, which examines their disks. Otherwise returns null. */
export function planCopyFencing(view: ClusterView): Action | null {
  const { journal, observed, slots, spec } = view;
  const copyOf = originalNamespaceOfJournal(view) ?? originalNamespaceOfDisks(view);
  if (copyOf === null) return null;
  const { operation } = journal;
  // A new cluster that is still being restored has no data yet, and its claim may be the unfinished copy of a VolumeSnapshot.
  if (operation?.type === "Restore" && !operation.inPlace && operation.restored === null)
    return null;
  const withClaims = slots.filter(({ claim }) => claim !== null);
  // `Bootstrap` waits for a report about each of these claims, so the new `size` includes a pod for each of them.
  const priorClaims = withClaims.map(({ claim }) => claim?.metadata.uid ?? "");
  return begin(
    view,
    { type: "Bootstrap", step: "AwaitPods", priorClaims, nonce: null, copyOf },
    {
      namespace: observed.cluster.metadata.namespace ?? "",
      ...finished(journal, "Abandoned", `this is a copy from namespace ${copyOf}`, observed.now),
      ...fencesOfNextIncarnation(view),
      // The original may still be running, so the copy has not replaced it.
      lineage: withSource({}, journal.clusterId, observed.now),
      size: Math.max(1, spec.replicas, ...withClaims.map(({ ordinal }) => ordinal + 1)),
      wakeSize: null,
    },
  );
}

/**
 * Returns the namespace that the journal was copied from, or null. A journal of an earlier release records no namespace, but the
 * pods that were copied with it have one in their command line.
 */
function originalNamespaceOfJournal({ journal, observed }: ClusterView): string | null {
  const { cluster, pods, statefulSet } = observed;
  const namespaces =
    journal.namespace === undefined
      ? [...pods.values(), statefulSet?.spec.template].map(advertisedNamespace)
      : [journal.namespace];
  return namespaces.find((each) => each !== null && each !== cluster.metadata.namespace) ?? null;
}

/** Returns the namespace in the peer URL that a pod or a pod template advertises, or null. */
function advertisedNamespace(pod: object | undefined): string | null {
  const flag = argumentsOf(pod, CONTAINER)?.find((each) => each.startsWith(PEER_URLS_FLAG));
  return parsePodUrl(flag?.slice(PEER_URLS_FLAG.length) ?? "")?.namespace ?? null;
}

/**
 * Returns the namespace that the disks were copied from, or null. Volumes may be copied without the journal. All disks must be
 * copies, so that one stray disk does not fence a whole cluster. For the same reason, every member must have reported its disk
 * during `Bootstrap`. Also returns null if the copied disks are fenced already.
 */
function originalNamespaceOfDisks(view: ClusterView): string | null {
  const { journal, slots } = view;
  const { operation, clusterId } = journal;
  const withData = slots.filter(({ boot }) => boot?.memberId != null);
  const originalNamespaces = withData.map((slot) => originalNamespaceOfDisk(view, slot));
  const areAllCopies = !originalNamespaces.includes(null);
  // A quorum recovery has already fenced the old disks.
  if (operation?.type === "RecoverQuorum" || !areAllCopies) return null;
  const copyOf = originalNamespaces[0] ?? null;
  if (operation?.type === "Bootstrap") {
    const isFencedAlready = operation.copyOf !== undefined;
    return !isFencedAlready && slots.every(({ boot }) => boot !== null) ? copyOf : null;
  }
  // Disks with another cluster ID than the journal's may be old disks that an earlier recovery has fenced.
  return withData.every(({ boot }) => boot?.clusterId === clusterId) ? copyOf : null;
}

/**
 * Returns the namespace that one member's disk was copied from, or null. A member normally finds that out from the URLs of its
 * peers, and reports it. The only member of a cluster has no peers, so it runs, and only its old URL in the member list gives it
 * away.
 */
function originalNamespaceOfDisk(
  { observed, memberList }: ClusterView,
  { boot }: MemberSlot,
): string | null {
  const listedUrl = memberList?.find(({ id }) => id === boot?.memberId)?.peerUrls[0];
  const namespace = boot?.copyOf ?? parsePodUrl(listedUrl ?? "")?.namespace ?? null;
  return namespace === observed.cluster.metadata.namespace ? null : namespace;
}

/** Deletes a pod that was copied along with the cluster, because it advertises the original's URLs. */
export function planCopiedPodDeletion(view: ClusterView): Action | null {
  for (const slot of view.slots) {
    const { pod } = slot;
    // Deleting a pod would lose data while Velero still fills its volume, or while its claim is being deleted.
    if (pod === null || isTerminating(pod) || isBeingRestored(pod) || isOnDeletedClaim(view, slot))
      continue;
    const isCopied = advertisedNamespace(pod) !== view.observed.cluster.metadata.namespace;
    // As long as the pod matches the StatefulSet's template, its replacement would advertise the same URLs.
    if (isCopied && hasOutdatedPod(view, slot))
      return { kind: "deletePod", name: slot.name, uid: pod.metadata.uid ?? "" };
  }
  return null;
}

/**
 * Continues with the newest disk if that loses nothing: every member has reported its disk, and a majority has a log of the same
 * cluster. The newest log then has every write that was acknowledged before the first disk was copied.
 */
export function planCopyRecovery(view: ClusterView): Action | null {
  const { slots, spec } = view;
  const survivor = bestSurvivor(view);
  if (survivor === null || spec.repair.mode === "Manual") return null;
  // Whether a pod of this namespace, and not a copied pod, reports either an empty disk or the end of its log.
  const hasReportedDisk = ({ boot, pod }: MemberSlot): boolean =>
    advertisedNamespace(pod ?? undefined) === view.observed.cluster.metadata.namespace &&
    (boot?.phase === "AwaitingTicket" || (boot?.phase === "Fenced" && boot.lastIndex !== null));
  const withData = slots.filter(({ boot }) => boot?.memberId != null);
  const isLossless =
    slots.every(hasReportedDisk) &&
    withData.length >= quorumOf(slots.length) &&
    withData.every(({ boot }) => boot?.clusterId === survivor.boot?.clusterId);
  return isLossless ? beginQuorumRecovery(view, survivor, null) : null;
}

/** Reports a copy whose volumes are empty. Starting an empty cluster would hide that the volumes were not copied. */
export function reportEmptyCopy({ observed }: ClusterView, copyOf: string): Action {
  const { journal: journalName } = clusterNames(observed.cluster.metadata.name);
  return stalled(
    "DataLost",
    `this is a copy from namespace ${copyOf}, and its volumes are empty: ${REMEDIES.restoreBackup()}, or ` +
      REMEDIES.beginEmpty(journalName),
  );
}
