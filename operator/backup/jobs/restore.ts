/**
 * Builds the Job that restores a snapshot to the volume of ordinal 0, and reads its outcome. The pod of that ordinal must not run
 * meanwhile, since the Job mounts its volume. A Job that is created again with the same nonce continues the work, or repeats the
 * result.
 */
import type {
  RunningJob,
  SnapshotLocation,
  RestoreTarget,
} from "../../cluster/model/backup-port.ts";
import type { KubeApi, ObjectRef } from "../../kube/api.ts";
import { attachArchivedState } from "./archive.ts";
import { attachFollowed } from "./followed.ts";
import { type Attached, NOTHING } from "./attached.ts";
import { type TransferImage, buildJob } from "./job.ts";
import { attachRelay } from "./relay.ts";
import { attachStorage } from "./storage.ts";
import { readRunningJob } from "../attached-claim.ts";
import type { Job } from "../objects.ts";
import { type JobOutcome, jobOutcome } from "../outcome.ts";
import { readJob } from "../reconcile-backup.ts";
import type { FailureReason, RestoreResult } from "../../../src/backup/transfer/result.ts";

/** How long a finished Job that copies a running cluster is kept. Once a failed Job is gone, the copy is tried again. */
const SEED_KEPT_SECONDS = 300;

export interface RestoreJobInput extends RestoreTarget {
  /** The image of the members, because their version reads the restored data. */
  readonly image: TransferImage;
  /**
   * Null if the data is on the volume already: the volume is a copy of another member's, or the stage `Build` has written the
   * data.
   */
  readonly origin: SnapshotLocation | null;
  readonly relay?: string | undefined;
  readonly deadlineSeconds: number;
}

export function buildRestoreJob(input: RestoreJobInput): Job {
  const { namespace, name, owner, image, origin, member, peerUrl, labels } = input;
  const volume: Attached = {
    ...NOTHING,
    volumes: [{ name: "data", persistentVolumeClaim: { claimName: input.claimName } }],
    mounts: [{ name: "data", mountPath: input.mountPath }],
  };
  return buildJob({
    namespace,
    name,
    owner,
    image,
    labels,
    template: input.template,
    assignsIds: input.assignsIds,
    // No limit, because the Job opens the new store with an index of all keys in memory, like a member.
    memoryLimit: null,
    deadlineSeconds: input.deadlineSeconds,
    ...(origin !== null && "followed" in origin ? { keptSeconds: SEED_KEPT_SECONDS } : {}),
    args: [
      input.stage === "Replace" ? "replace" : origin === null ? "restore-copy" : "restore",
      ...(input.stage === "Build" ? ["--build-only"] : []),
      `--data-dir=${input.dataDir}`,
      `--nonce=${input.nonce}`,
      ...(input.inPlace ? ["--in-place"] : []),
      `--member=${member}`,
      `--initial-cluster=${member}=${peerUrl}`,
      `--initial-cluster-token=${input.token}#${input.nonce}`,
      `--peer-urls=${peerUrl}`,
      `--incarnation=${input.incarnation}`,
    ],
    attached: [...(origin === null ? [] : attachOrigin(origin, input)), volume],
  });
}

/** What a Job needs to read a snapshot, an archive up to a moment, or a running cluster. */
export function attachOrigin(
  origin: SnapshotLocation,
  { relay, namespace }: Pick<RestoreJobInput, "relay" | "namespace">,
): readonly Attached[] {
  if ("followed" in origin) return attachFollowed(origin);
  const store =
    relay === undefined ? attachStorage(origin.place, true) : attachRelay(relay, namespace);
  if ("archive" in origin) return [store, ...attachArchivedState(origin)];
  const { key, sha256 } = origin;
  const args = [`--key=${key}`, ...(sha256 === null ? [] : [`--sha256=${sha256}`])];
  return [store, { ...NOTHING, args }];
}

export type RestoreOutcome =
  | Exclude<JobOutcome, { readonly kind: "succeeded" | "running" }>
  | RunningJob
  | { readonly kind: "succeeded"; readonly result: RestoreResult }
  | { readonly kind: "absent" };

/** The outcome of the restore Job. After "lost", delete the Job and create it again with the same nonce. */
export async function readRestore(
  kube: KubeApi,
  ref: ObjectRef,
  now: number,
): Promise<RestoreOutcome> {
  const seen = await readJob(kube, ref);
  if (seen === null) return { kind: "absent" };
  const outcome = jobOutcome(seen.job, seen.pods, now);
  if (outcome.kind === "running") return await readRunningJob(kube, seen, outcome.note, now);
  if (outcome.kind !== "succeeded") return outcome;
  const { result } = outcome;
  return result.kind === "restore" ? { kind: "succeeded", result } : { kind: "lost" };
}

/**
 * Whether a transfer that failed with this reason has certainly left the previous data in place. That is so if the transfer
 * reported the failure itself, which it does before it replaces anything. A transfer that was killed or timed out may have
 * replaced the data. Running it again finishes the restore.
 */
export function leavesDataAlone(reason: string): boolean {
  return HARMLESS.has(reason);
}

const HARMLESS: ReadonlySet<string> = new Set<FailureReason>([
  "StoreUnreachable",
  "StoreCredentials",
  "StoreDenied",
  "StoreConflict",
  "StoreFull",
  "StoreFailed",
  "NotFound",
  "SnapshotDamaged",
  "ClusterUnavailable",
  "VolumeFull",
  "VolumeInUse",
  "Misconfigured",
]);

/** Whether a retry cannot help. */
export function isPermanent(reason: string): boolean {
  return PERMANENT.has(reason);
}

const PERMANENT: ReadonlySet<string> = new Set<FailureReason>([
  "NotFound",
  "SnapshotDamaged",
  "VolumeInUse",
  "Misconfigured",
]);
