/**
 * Reconciles one QuorateBackup. For a backup to a file, it reads the state, lets `planBackup` decide, writes the status, and
 * takes the action. A backup to a VolumeSnapshot is passed on to `reconcileVolumeBackup`.
 *
 * Every backup also gets a record, which is an annotation with its UID and its result. If a tool such as Velero recreates the
 * object without its status, the record makes the copy refer to the same snapshot.
 */
import {
  JOB,
  PERSISTENT_VOLUME_CLAIM,
  POD,
  QUORATE_BACKUP,
  QUORATE_BACKUP_STORE,
  QUORATE_CLUSTER,
  STATEFUL_SET,
} from "../kube/resources.ts";
import type { QuorateBackup, QuorateBackupStore, QuorateCluster } from "../api/gen/types.ts";
import { KubeError, type KubeApi, type ObjectRef, isRefusal } from "../kube/api.ts";
import { readRelated, setFinalizer } from "../kube/finalizer.ts";
import { writeStatus } from "../kube/write-status.ts";
import { CLUSTER_LABEL, CONTAINER, ordinalOf } from "../cluster/model/names.ts";
import type { Claim, Pod, StatefulSet } from "../cluster/model/kube-types.ts";
import { assignsJobIds } from "../cluster/objects/pod-security.ts";
import { JOB_NAME_LABEL } from "../cluster/model/transfer-pod.ts";
import {
  type Scheme,
  clientScheme,
  isRootByCertificate,
  transportOf,
} from "../cluster/model/transport.ts";
import {
  type BackupAction,
  type ObservedBackup,
  type MemberAccess,
  type ObservedJob,
  refusedStatus,
  withStoredSize,
} from "./observed-backup.ts";
import { planBackup } from "./backup-plan.ts";
import { DELETE_JOB_RETRY_MS } from "./removal-plan.ts";
import type { ReconcileResult } from "../kube/queue.ts";
import {
  type BackupContext,
  type MemberBackupContext,
  NOTHING_MORE,
  refOf,
  reportStatus,
} from "./context.ts";
import { keepData, readDataFate } from "./last-copy.ts";
import { FILE_FINALIZER, jobNameOf } from "./names.ts";
import type { Job, JobPod } from "./objects.ts";
import { reconcileRecord } from "./reconcile-record.ts";
import { reconcileVolumeBackup } from "./reconcile-volume-backup.ts";

/** Runs one reconcile. Rejects with errors of the API server, and the queue then retries. */
export async function reconcileBackup(
  context: MemberBackupContext,
  ref: ObjectRef,
): Promise<ReconcileResult> {
  const { kube } = context;
  const found = await kube.get<QuorateBackup>(QUORATE_BACKUP, ref);
  if (found === null) return NOTHING_MORE;
  const backup = await reconcileRecord(context, found);
  // Operators before 0.4.0 did not write `storedSize`, and a complete backup gets no other update.
  const { status, metadata } = backup;
  const isKept = status?.phase === "Complete" && metadata.deletionTimestamp === undefined;
  if (isKept && status.storedSize === undefined)
    await writeStatus(kube, QUORATE_BACKUP, backup, withStoredSize(status));
  const isFile = backup.spec.destination.volumeSnapshot === undefined;
  const result = isFile
    ? await reconcileFileBackup(context, backup)
    : await reconcileVolumeBackup(context, backup);
  const wasUnfinished = !isEndedOrDeleted(backup);
  const needsNoMoreReconciles = result.afterMs === null;
  const hasJustEnded = wasUnfinished && needsNoMoreReconciles;
  // The backup is read again for its final status, which goes into the record before the object can be deleted or copied.
  const ended = hasJustEnded ? await kube.get<QuorateBackup>(QUORATE_BACKUP, ref) : null;
  if (ended !== null) await reconcileRecord(context, ended);
  return result;
}

async function reconcileFileBackup(
  context: BackupContext,
  backup: QuorateBackup,
): Promise<ReconcileResult> {
  const decision = planBackup(await observe(context, backup));
  if (decision.status !== null) await reportStatus(context, backup, decision.status);
  try {
    await act(context, backup, decision.action);
  } catch (thrown) {
    const { action, status } = decision;
    if (action.kind !== "createJob" || status === null || !isRefusal(thrown)) throw thrown;
    // The status already says that the Job runs, but Kubernetes has rejected the Job, so the status is corrected. The operator
    // restarts no member during a backup, and a backup that wrongly counts as running would block restarts.
    const refused = refusedStatus({ backup, now: context.wall() }, status, thrown.message);
    await reportStatus(context, { ...backup, status }, refused);
    // A Job that deletes the stored file is tried again later. A Job that takes the backup is not.
    return { afterMs: action.isRemoval ? DELETE_JOB_RETRY_MS : null };
  }
  return { afterMs: decision.afterMs };
}

async function observe(context: BackupContext, backup: QuorateBackup): Promise<ObservedBackup> {
  const { kube } = context;
  const { name, namespace = "" } = backup.metadata;
  const { clusterRef, destination } = backup.spec;
  const refTo = (object: string): ObjectRef => ({ namespace, name: object });
  const { storeRef, pvc } = destination;
  const claim =
    pvc === undefined ? null : await kube.get<Claim>(PERSISTENT_VOLUME_CLAIM, refTo(pvc.claimName));
  const isDeleted = backup.metadata.deletionTimestamp !== undefined;
  const deleteJob = isDeleted ? await readJob(kube, refTo(jobNameOf(name, "delete"))) : null;
  return {
    now: context.wall(),
    backup,
    cluster: await readRelated<QuorateCluster>(
      kube,
      backup,
      QUORATE_CLUSTER,
      refTo(clusterRef.name),
    ),
    access: isEndedOrDeleted(backup) ? null : await readAccess(kube, refTo(clusterRef.name)),
    store:
      storeRef === undefined
        ? null
        : await readRelated<QuorateBackupStore>(
            kube,
            backup,
            QUORATE_BACKUP_STORE,
            refTo(storeRef.name),
          ),
    claim,
    job: await readJob(kube, refTo(jobNameOf(name, "backup"))),
    deleteJob,
    dataFate:
      isDeleted && deleteJob === null ? await readDataFate(kube, backup, context.wall()) : null,
    image: context.image,
    assignsIds: await assignsJobIds(
      kube,
      await kube.get<StatefulSet>(STATEFUL_SET, refTo(clusterRef.name)),
    ),
  };
}

/** Whether the backup has ended or is being deleted. It then reads no more data from the members. */
function isEndedOrDeleted({ metadata, status }: QuorateBackup): boolean {
  const { phase } = status ?? {};
  return metadata.deletionTimestamp !== undefined || phase === "Complete" || phase === "Failed";
}

/**
 * Returns the scheme (http or https) of each member's client URL, or null if no member has a pod. The schemes come from the pods,
 * since the spec may have changed after they started.
 */
export async function readAccess(kube: KubeApi, cluster: ObjectRef): Promise<MemberAccess | null> {
  const labelSelector = `${CLUSTER_LABEL}=${cluster.name}`;
  const { items } = await kube.list<Pod>(POD, { namespace: cluster.namespace, labelSelector });
  const members = items.filter(({ metadata }) => ordinalOf(cluster.name, metadata.name) !== null);
  const statefulSet = await kube.get<StatefulSet>(STATEFUL_SET, cluster);
  const tlsAfterRestart = transportOf(statefulSet?.spec.template, CONTAINER);
  const schemes = members.flatMap((pod): [string, Scheme][] => {
    const tlsNow = transportOf(pod, CONTAINER) ?? tlsAfterRestart;
    if (tlsNow === null) return [];
    // The scheme must work in both TLS modes, because the pod may restart while a Job uses it.
    return [[pod.metadata.name, clientScheme(tlsNow, tlsAfterRestart ?? tlsNow)]];
  });
  const needsPassword = !isRootByCertificate([...members, statefulSet?.spec.template]);
  return schemes.length === 0 ? null : { schemes: new Map(schemes), needsPassword };
}

/** The Job with its pods; null if there is no such Job. */
export async function readJob(kube: KubeApi, ref: ObjectRef): Promise<ObservedJob | null> {
  const job = await kube.get<Job>(JOB, ref);
  if (job === null) return null;
  const { items } = await kube.list<JobPod>(POD, {
    namespace: ref.namespace,
    labelSelector: `${JOB_NAME_LABEL}=${ref.name}`,
  });
  const { uid } = job.metadata;
  // Pods of an earlier Job with the same name do not count.
  const pods = items.filter(({ metadata }) =>
    metadata.ownerReferences?.some((owner) => owner.uid === uid),
  );
  return { job, pods };
}

async function act(
  context: BackupContext,
  backup: QuorateBackup,
  action: BackupAction,
): Promise<void> {
  const { kube } = context;
  switch (action.kind) {
    case "finalizer":
      await setFinalizer(
        kube,
        QUORATE_BACKUP,
        backup,
        FILE_FINALIZER,
        action.present ? "add" : "remove",
      );
      return;
    case "createJob":
      await createJob(kube, backup, action.job, action.isRemoval);
      return;
    case "deleteJob": {
      const { uid } = action.job.metadata;
      await kube.delete(JOB, refOf(action.job), {
        propagation: action.leavesPods === true ? "Background" : "Foreground",
        ...(uid === undefined ? {} : { preconditions: { uid } }),
      });
      return;
    }
    case "deletePod": {
      const { name, uid } = action.pod;
      const { namespace = "" } = backup.metadata;
      await kube.delete(POD, { namespace, name }, { preconditions: { uid } });
      return;
    }
    case "keepData":
      await keepData(context, backup, action.why);
      return;
    default:
  }
}

async function createJob(
  kube: KubeApi,
  backup: QuorateBackup,
  job: Job,
  isRemoval: boolean,
): Promise<void> {
  try {
    await kube.create(JOB, job);
  } catch (thrown) {
    if (!(thrown instanceof KubeError)) throw thrown;
    if (thrown.code === "alreadyExists") return;
    if (!isRemoval || !isNamespaceTerminating(thrown)) throw thrown;
    await removeFileFinalizer(kube, backup);
  }
}

/**
 * Whether the error comes from a terminating namespace. Such a namespace rejects the Job that deletes the stored file. Unless the
 * finalizer is removed anyway, the namespace waits for the backup forever.
 */
function isNamespaceTerminating({ code, message }: KubeError): boolean {
  return code === "forbidden" && /being terminated/.test(message);
}

/** Removes the finalizer, so that the QuorateBackup can be deleted. Its stored file is left behind. */
async function removeFileFinalizer(kube: KubeApi, backup: QuorateBackup): Promise<void> {
  const current = await kube.get<QuorateBackup>(QUORATE_BACKUP, refOf(backup));
  if (current !== null) await setFinalizer(kube, QUORATE_BACKUP, current, FILE_FINALIZER, "remove");
}
