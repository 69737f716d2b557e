/**
 * Reconciles a QuorateBackup that is taken as a VolumeSnapshot of one member's volume. This file observes and acts, and
 * `volume-backup-plan.ts` decides.
 */
import { withBackupDefaults } from "../api/apply-defaults.ts";
import type { QuorateBackup, QuorateCluster } from "../api/gen/types.ts";
import type { Claim } from "../cluster/model/kube-types.ts";
import { connectAsRoot } from "../cluster/observe/connect.ts";
import { type KubeApi, KubeError, type ObjectRef, isRefusal } from "../kube/api.ts";
import { readRelated, setFinalizer } from "../kube/finalizer.ts";
import {
  PERSISTENT_VOLUME_CLAIM,
  QUORATE_BACKUP,
  QUORATE_CLUSTER,
  VOLUME_SNAPSHOT,
} from "../kube/resources.ts";
import type { ReconcileResult } from "../kube/queue.ts";
import type { Admin } from "../members/port.ts";
import { type MemberBackupContext, NOTHING_MORE, refOf, reportStatus } from "./context.ts";
import {
  type Candidate,
  type SourcePolicy,
  chooseMember,
} from "../../src/backup/transfer/source.ts";
import {
  type ObservedVolumeBackup,
  type VolumeAction,
  type VolumeSource,
  failed,
  planVolumeBackup,
} from "./volume-backup-plan.ts";
import { isGivenUp, keepData } from "./last-copy.ts";
import { ABANDON_FILE_ANNOTATION, FILE_FINALIZER, GIVE_UP_ANNOTATION } from "./names.ts";
import { isCopy } from "./record.ts";
import { type VolumeSnapshot, isGone } from "./volume-snapshot.ts";

export async function reconcileVolumeBackup(
  context: MemberBackupContext,
  backup: QuorateBackup,
): Promise<ReconcileResult> {
  const { phase } = backup.status ?? {};
  const { deletionTimestamp, finalizers = [] } = backup.metadata;
  const hasFinalizer = finalizers.includes(FILE_FINALIZER);
  if (deletionTimestamp !== undefined)
    return hasFinalizer ? await removeSnapshot(context, backup) : NOTHING_MORE;
  // The original of a copy may still need the snapshot.
  if (backup.spec.deletionPolicy === "Delete" && !hasFinalizer && !isCopy(backup))
    return await addFinalizer(context.kube, backup);
  if (phase === "Complete" || phase === "Failed") return NOTHING_MORE;
  const { status, action, afterMs } = planVolumeBackup(await observe(context, backup));
  // The status announces the action, so it is written first. Null means that it has not changed.
  if (status !== null) await reportStatus(context, backup, status);
  try {
    await act(context.kube, action);
  } catch (thrown) {
    if (!isRefusal(thrown) || status === null) throw thrown;
    // The API server has rejected the action that the status announced. Mark the backup as failed, because a backup that counts
    // as running keeps members from being restarted.
    const current = { ...backup, status };
    const message = `Kubernetes rejects the VolumeSnapshot: ${thrown.message}`;
    const refused = failed({ backup: current, now: context.wall() }, "Refused", message);
    if (refused.status !== null) await reportStatus(context, current, refused.status);
    return NOTHING_MORE;
  }
  return { afterMs };
}

/** Before 0.6.0, a complete backup stayed the owner of its snapshot, which Kubernetes would delete even if it is the last one. */
async function addFinalizer(kube: KubeApi, backup: QuorateBackup): Promise<ReconcileResult> {
  const snapshot = backup.status?.phase === "Complete" ? await readOwnSnapshot(kube, backup) : null;
  if (snapshot !== null) await act(kube, { kind: "release", snapshot });
  await setFinalizer(kube, QUORATE_BACKUP, backup, FILE_FINALIZER, "add");
  return { afterMs: 0 };
}

/**
 * Deletes the snapshot of a deleted backup if a person or the schedule has given it up, and lets the backup go. Any other
 * deletion may have been made with `--cascade=orphan` to keep the snapshot, and Kubernetes leaves no trace of that option.
 */
async function removeSnapshot(
  context: MemberBackupContext,
  backup: QuorateBackup,
): Promise<ReconcileResult> {
  const { kube } = context;
  const isAbandoned = backup.metadata.annotations?.[ABANDON_FILE_ANNOTATION] === "true";
  const snapshot = isAbandoned || isCopy(backup) ? null : await readOwnSnapshot(kube, backup);
  if (snapshot !== null) {
    if (!isGivenUp(backup)) {
      await keepData(
        context,
        backup,
        `the backup lacked the annotation ${GIVE_UP_ANNOTATION}=true`,
      );
      return NOTHING_MORE;
    }
    const { uid = "" } = snapshot.metadata;
    await kube.delete(VOLUME_SNAPSHOT, refOf(snapshot), { preconditions: { uid } });
  }
  await setFinalizer(kube, QUORATE_BACKUP, backup, FILE_FINALIZER, "remove");
  return NOTHING_MORE;
}

async function readOwnSnapshot(
  kube: KubeApi,
  backup: QuorateBackup,
): Promise<VolumeSnapshot | null> {
  const snapshot = await readRelated<VolumeSnapshot>(kube, backup, VOLUME_SNAPSHOT, refOf(backup));
  return isGone(snapshot, backup) ? null : snapshot;
}

async function observe(
  context: MemberBackupContext,
  backup: QuorateBackup,
): Promise<ObservedVolumeBackup> {
  const { kube, wall } = context;
  const { name, namespace = "" } = backup.metadata;
  const refTo = (objectName: string): ObjectRef => ({ namespace, name: objectName });
  // The CRD of VolumeSnapshots may not be installed.
  const isServed = await kube.serves(VOLUME_SNAPSHOT);
  const snapshot = isServed ? await kube.get<VolumeSnapshot>(VOLUME_SNAPSHOT, refTo(name)) : null;
  const cluster = await kube.get<QuorateCluster>(
    QUORATE_CLUSTER,
    refTo(backup.spec.clusterRef.name),
  );
  const claimName = snapshot?.spec.source.persistentVolumeClaimName;
  const needsSource = isServed && snapshot === null && cluster !== null;
  return {
    now: wall(),
    backup,
    cluster,
    isServed,
    snapshot,
    claim:
      claimName === undefined
        ? null
        : await kube.get<Claim>(PERSISTENT_VOLUME_CLAIM, refTo(claimName)),
    source: needsSource ? await findSource(context, backup, cluster) : "",
  };
}

/** Returns a member that has every write that was acknowledged before this call, or a text that says why there is none. */
async function findSource(
  { kube, admins }: MemberBackupContext,
  { spec }: QuorateBackup,
  cluster: QuorateCluster,
): Promise<VolumeSource | string> {
  try {
    const admin = await connectAsRoot(kube, admins, cluster);
    if (admin === null) return "no member is running";
    const chosen = choose(await readMembers(admin), withBackupDefaults(spec).source);
    if (chosen === null) return "no member that matches spec.source answers linearizable reads";
    const { name: member, revision, version } = chosen;
    const { clusterId, dbSize: sizeBytes } = await admin.status(member);
    const authEnabled = await admin.authEnabled();
    const claimName = `data-${member}`;
    return { member, claimName, revision, clusterId, version, sizeBytes, authEnabled };
  } catch (thrown) {
    if (thrown instanceof KubeError) throw thrown;
    return thrown instanceof Error ? thrown.message : String(thrown);
  }
}

/**
 * Returns all members that answer a linearizable read. Such a member has applied every earlier write. These writes are also on
 * its volume, because a member applies only entries that its own log has on disk.
 */
async function readMembers(admin: Admin): Promise<readonly Candidate[]> {
  const members = await admin.members();
  const asked = members.map(async ({ name, isLearner }): Promise<Candidate> => {
    const revision = await admin.linearizableRead(name);
    const { leader, memberId, errors, version } = await admin.status(name);
    const isCorrupt = errors.some((text) => text.includes("CORRUPT"));
    const isLeader = leader === memberId;
    return { endpoint: "", name, isLeader, isLearner, isCorrupt, revision, version };
  });
  const answers = await Promise.allSettled(asked);
  return answers.flatMap((each) => (each.status === "fulfilled" ? [each.value] : []));
}

/** Chooses the member to copy. With `PreferFollower`, the leader is chosen if no follower is suitable. */
function choose(candidates: readonly Candidate[], policy: SourcePolicy): Candidate | null {
  // The minimum revision is 0, because every candidate has just answered a linearizable read.
  const chosen = chooseMember(candidates, 0, policy);
  return chosen === null && policy === "PreferFollower"
    ? chooseMember(candidates, 0, "Any")
    : chosen;
}

async function act(kube: KubeApi, action: VolumeAction): Promise<void> {
  switch (action.kind) {
    case "create":
      try {
        await kube.create(VOLUME_SNAPSHOT, action.snapshot);
      } catch (thrown) {
        // If the VolumeSnapshot exists already, the next reconcile checks whether it belongs to this backup.
        if (!(thrown instanceof KubeError) || thrown.code !== "alreadyExists") throw thrown;
      }
      return;
    // Removes the VolumeSnapshot's owner, so that it stays when its QuorateBackup is deleted.
    case "release": {
      const { resourceVersion } = action.snapshot.metadata;
      const patch = { metadata: { ownerReferences: [], resourceVersion } };
      await kube.mergePatch(VOLUME_SNAPSHOT, refOf(action.snapshot), patch);
      return;
    }
    default: // The action "none".
  }
}
