/**
 * Reconciles one QuorateBackupStore, which describes a bucket for backups. In this file, "store" means that bucket. The reconcile
 * probes the store with a request, and reports the result in the status. How much it can check depends on the credentials:
 *
 * - With a Secret, the probe uses its credentials, and shows whether the store can be read.
 * - Without a Secret, only the Jobs that take backups have credentials, from their environment. An S3 store is then probed with
 *   made-up credentials, which shows only whether it answers. A Google or Azure store is not probed at all.
 */
import { timeText } from "../../src/base/time-text.ts";
import {
  findCondition,
  setConditions,
  type StoreReason,
  conditionsFor,
} from "../api/conditions.ts";
import type {
  GCSStoreSpec,
  QuorateBackup,
  QuorateBackupSchedule,
  QuorateBackupStore,
  QuorateBackupStoreStatus,
  QuorateCluster,
} from "../api/gen/types.ts";
import type { Bucket } from "../cluster/model/backup-port.ts";
import type { KubeApi, ObjectRef } from "../kube/api.ts";
import type { ReconcileResult } from "../kube/queue.ts";
import {
  QUORATE_BACKUP,
  QUORATE_BACKUP_SCHEDULE,
  QUORATE_BACKUP_STORE,
  QUORATE_CLUSTER,
} from "../kube/resources.ts";
import { type BackupContext, NOTHING_MORE } from "./context.ts";
import { archivePath } from "./jobs/archive.ts";
import { bucketOf } from "./observed-backup.ts";
import { MissingSecret, type Probe, readProbeTarget } from "./probe.ts";
import { StoreError, type StoreErrorKind } from "../../src/backup/store.ts";
import { partsOf } from "../../src/backup/layout.ts";
import { writeStatus } from "../kube/write-status.ts";

const PROBE_TIMEOUT_MS = 10_000;
/** How many folders are tried if the credentials cannot read the whole bucket. */
const FOLDERS_MAX = 5;
/** The interval between checks of a ready store. No watch reports changes of Secrets or buckets. */
const READY_RECHECK_MS = 600_000;
/** The interval between checks of a store that is not ready. */
const NOT_READY_RECHECK_MS = 60_000;

interface StoreCheck {
  readonly status: "True" | "False";
  readonly reason: StoreReason;
  readonly message: string;
}

export async function reconcileStore(
  context: BackupContext,
  probe: Probe,
  ref: ObjectRef,
): Promise<ReconcileResult> {
  const { kube } = context;
  const store = await kube.get<QuorateBackupStore>(QUORATE_BACKUP_STORE, ref);
  if (store === null || store.metadata.deletionTimestamp !== undefined) return NOTHING_MORE;
  const check = await checkStore(kube, probe, store);
  const status = statusOf(store, check, context.wall());
  const shouldRecordEvent =
    findCondition(store.status?.conditions, "Ready")?.reason !== check.reason;
  if ((await writeStatus(kube, QUORATE_BACKUP_STORE, store, status)) && shouldRecordEvent) {
    const type = check.status === "False" ? "Warning" : "Normal";
    context.recorder.event(store, type, check.reason, check.message);
  }
  return { afterMs: check.status === "True" ? READY_RECHECK_MS : NOT_READY_RECHECK_MS };
}

async function checkStore(
  kube: KubeApi,
  probe: Probe,
  store: QuorateBackupStore,
): Promise<StoreCheck> {
  const { namespace = "" } = store.metadata;
  const bucket = bucketOf(store);
  const { name, credentialsSecretRef, serviceAccountName } = describeBucket(bucket);
  const credentialsOrigin =
    serviceAccountName === undefined
      ? "the Job's environment"
      : `the ServiceAccount ${serviceAccountName}`;
  const uncheckedNote = `the credentials come from ${credentialsOrigin}, so only a backup shows whether they are valid`;
  try {
    const target = await readProbeTarget(kube, namespace, bucket);
    // There is nothing to probe in a Google or Azure store without a Secret.
    if (target === null) return readyUnchecked(uncheckedNote);
    const probeFolder = (prefix: string): Promise<void> =>
      probe(target, AbortSignal.timeout(PROBE_TIMEOUT_MS), prefix);
    const folder = await readableFolder(probeFolder, async () =>
      credentialsSecretRef === undefined ? [] : await foldersIn(kube, store),
    );
    const location = folder === "" ? name : `${name}/${folder}`;
    return { status: "True", reason: "Reachable", message: `${location} can be read` };
  } catch (thrown) {
    if (thrown instanceof MissingSecret) return notReady("SecretNotFound", thrown.message);
    if (!(thrown instanceof StoreError)) throw thrown;
    // Without a Secret, the probe lacks the Jobs' credentials. A rejection then shows only that the store is reachable.
    const isRejected = thrown.kind === "credentials" || thrown.kind === "denied";
    return credentialsSecretRef === undefined && isRejected
      ? readyUnchecked(`the store answers; ${uncheckedNote}`)
      : notReady(REASON_BY_ERROR[thrown.kind], thrown.message);
  }
}

/**
 * Returns "" if the credentials can read the whole bucket. They may be limited to a folder, so otherwise returns the first of
 * `foldersInUse` that they can read. Rejects with the store's error if they can read none.
 */
async function readableFolder(
  probeFolder: (prefix: string) => Promise<void>,
  foldersInUse: () => Promise<readonly string[]>,
): Promise<string> {
  // Resolves to null if the folder can be read, and to the error if access is denied. Rejects with any other error.
  const denialOf = async (prefix: string): Promise<StoreError | null> =>
    await probeFolder(prefix).then(
      () => null,
      (thrown: unknown) => {
        if (thrown instanceof StoreError && thrown.kind === "denied") return thrown;
        throw thrown;
      },
    );
  const denial = await denialOf("");
  if (denial === null) return "";
  for (const folder of await foldersInUse()) if ((await denialOf(folder)) === null) return folder;
  throw denial;
}

/** The folders that schedules, archives and backups use in the store, each with a slash at its end. */
async function foldersIn(kube: KubeApi, { metadata }: QuorateBackupStore): Promise<string[]> {
  const { name, namespace = "" } = metadata;
  const schedules = await kube.list<QuorateBackupSchedule>(QUORATE_BACKUP_SCHEDULE, { namespace });
  const clusters = await kube.list<QuorateCluster>(QUORATE_CLUSTER, { namespace });
  const backups = await kube.list<QuorateBackup>(QUORATE_BACKUP, { namespace });
  const places = [
    ...schedules.items.map(({ spec }) => spec.backupTemplate.spec.destination),
    ...clusters.items.map(({ metadata: cluster, spec: { archive } }) => ({
      storeRef: archive?.storeRef,
      path: `${archivePath(archive?.path, namespace)}/${cluster.name}`,
    })),
    ...backups.items.map(({ spec }) => spec.destination),
  ];
  const folders = places.flatMap(({ storeRef, path }) => {
    const parts = partsOf(path);
    return storeRef?.name === name && parts.length > 0 ? `${parts.join("/")}/` : [];
  });
  return [...new Set(folders)].slice(0, FOLDERS_MAX);
}

function describeBucket(
  bucket: Bucket,
): Pick<GCSStoreSpec, "credentialsSecretRef" | "serviceAccountName"> & { readonly name: string } {
  switch (bucket.kind) {
    case "s3":
      return { ...bucket.s3, name: `s3://${bucket.s3.bucket}` };
    case "gcs":
      return { ...bucket.gcs, name: `gs://${bucket.gcs.bucket}` };
    case "azure":
      return { ...bucket.azure, name: `${bucket.azure.account}/${bucket.azure.container}` };
  }
}

/**
 * The result for credentials that the operator cannot check. The store counts as ready, because the operator will never know
 * more, and tools that wait for the store would wait forever.
 */
function readyUnchecked(message: string): StoreCheck {
  return { status: "True", reason: "CredentialsNotSeen", message };
}

function notReady(reason: StoreReason, message: string): StoreCheck {
  return { status: "False", reason, message };
}

const REASON_BY_ERROR: Readonly<Record<StoreErrorKind, StoreReason>> = {
  unreachable: "Unreachable",
  aborted: "Unreachable",
  credentials: "CredentialsRefused",
  denied: "AccessDenied",
  immutable: "AccessDenied",
  cold: "AccessDenied",
  notFound: "BucketNotFound",
  conflict: "Failed",
  invalid: "Misconfigured",
  full: "Full",
  failed: "Failed",
};

function statusOf(
  { metadata, status: oldStatus }: QuorateBackupStore,
  { status, reason, message }: StoreCheck,
  now: number,
): QuorateBackupStoreStatus {
  const generation = metadata.generation ?? 1;
  // Stalled means that a user has to change something. An unreachable store may recover by itself.
  const needsUser = status === "False" && reason !== "Unreachable" && reason !== "Failed";
  const observations = conditionsFor(reason, message, {
    Ready: status === "True",
    Stalled: needsUser,
  });
  return {
    observedGeneration: generation,
    message: reason === "Reachable" ? "" : message,
    conditions: setConditions(oldStatus?.conditions, observations, generation, timeText(now)),
  };
}
