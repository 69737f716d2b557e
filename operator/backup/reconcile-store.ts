/**
 * Reconciles one QuorateBackupStore, which describes a bucket for backups. In this file, "store" means that bucket. The reconcile
 * checks whether the store can be read with its credentials.
 *
 * The credentials come either from a Secret, or from the environment of the Jobs that take backups. The operator can check only
 * the credentials in a Secret.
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
import { MissingSecret, type Probe, targetOf } from "./probe.ts";
import { StoreError, type StoreErrorKind } from "../../src/backup/store.ts";
import { writeStatus } from "../kube/write-status.ts";

const PROBE_MS = 10_000;
/** How many folders are tried if the credentials cannot read the whole bucket. */
const FOLDERS_MAX = 5;
/** The interval between checks of a ready store. No watch reports changes of Secrets or buckets. */
const LOOK_MS = 600_000;
/** The interval between checks of a store that is not ready. */
const LOOK_AGAIN_MS = 60_000;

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
  return { afterMs: check.status === "True" ? LOOK_MS : LOOK_AGAIN_MS };
}

async function checkStore(
  kube: KubeApi,
  probe: Probe,
  store: QuorateBackupStore,
): Promise<StoreCheck> {
  const { namespace = "" } = store.metadata;
  const place = bucketOf(store);
  const { name, credentialsSecretRef, serviceAccountName } = describe(place);
  const origin =
    serviceAccountName === undefined
      ? "the Job's environment"
      : `the ServiceAccount ${serviceAccountName}`;
  // Whether the Jobs' own credentials work cannot be checked from here.
  const notSeen = `the credentials come from ${origin}, so only a backup shows whether they are valid`;
  try {
    const target = await targetOf(kube, namespace, place);
    if (target === null) return readyUnchecked(notSeen);
    const probeFolder = (prefix: string): Promise<void> =>
      probe(target, AbortSignal.timeout(PROBE_MS), prefix);
    const folder = await readableFolder(probeFolder, async () =>
      credentialsSecretRef === undefined ? [] : await foldersIn(kube, store),
    );
    const read = folder === "" ? name : `${name}/${folder}`;
    return { status: "True", reason: "Reachable", message: `${read} can be read` };
  } catch (thrown) {
    if (thrown instanceof MissingSecret) return notReady("SecretNotFound")(thrown.message);
    if (!(thrown instanceof StoreError)) throw thrown;
    // Without a Secret, the probe lacks the Jobs' credentials. A rejection then shows only that the store is reachable.
    const isRejected = thrown.kind === "credentials" || thrown.kind === "denied";
    return credentialsSecretRef === undefined && isRejected
      ? readyUnchecked(`the store answers; ${notSeen}`)
      : CHECK_BY_ERROR[thrown.kind](thrown.message);
  }
}

/**
 * Returns a folder that the credentials can read, since they may be limited to one. "" stands for the whole bucket. Rejects with
 * the store's error if no folder can be read.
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
  const folders = places.flatMap(({ storeRef, path = "" }) => {
    const parts = path.split("/").filter((part) => part !== "");
    return storeRef?.name === name && parts.length > 0 ? `${parts.join("/")}/` : [];
  });
  return [...new Set(folders)].slice(0, FOLDERS_MAX);
}

function describe(
  place: Bucket,
): Pick<GCSStoreSpec, "credentialsSecretRef" | "serviceAccountName"> & { readonly name: string } {
  switch (place.kind) {
    case "s3":
      return { ...place.s3, name: `s3://${place.s3.bucket}` };
    case "gcs":
      return { ...place.gcs, name: `gs://${place.gcs.bucket}` };
    case "azure":
      return { ...place.azure, name: `${place.azure.account}/${place.azure.container}` };
  }
}

/**
 * The result for credentials that the operator cannot check. The store counts as ready, because the operator will never know
 * more, and tools that wait for the store would wait forever.
 */
function readyUnchecked(message: string): StoreCheck {
  return { status: "True", reason: "CredentialsNotSeen", message };
}

function notReady(reason: StoreReason): (message: string) => StoreCheck {
  return (message) => ({ status: "False", reason, message });
}

const CHECK_BY_ERROR: Readonly<Record<StoreErrorKind, (message: string) => StoreCheck>> = {
  unreachable: notReady("Unreachable"),
  aborted: notReady("Unreachable"),
  credentials: notReady("CredentialsRefused"),
  denied: notReady("AccessDenied"),
  immutable: notReady("AccessDenied"),
  notFound: notReady("BucketNotFound"),
  conflict: notReady("Failed"),
  invalid: notReady("Misconfigured"),
  full: notReady("Full"),
  failed: notReady("Failed"),
};

function statusOf(
  { metadata, status: before }: QuorateBackupStore,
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
    conditions: setConditions(before?.conditions, observations, generation, timeText(now)),
  };
}
