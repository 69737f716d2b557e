/**
 * Implements what the cluster controller needs from backups: the conditions of backups and archives, and the Jobs of a restore. A
 * restore has up to four kinds of Jobs. Each kind has one method that creates the Job, and one that reads its progress:
 *
 * - The search (`search`, `searchProgress`) looks for the newest state of a new cluster.
 * - The check (`check`, `checkProgress`) verifies the snapshot before the members stop.
 * - The restore itself (`start`, `progress`) writes the data to the first member's volume.
 * - The relay (`relay`, `relayProgress`) serves the files of a backup claim (a PersistentVolumeClaim that holds backups) to the
 *   check and the restore, if their nodes cannot mount the claim.
 *
 * In these methods, `source` is what the user has asked to restore, such as the name of a backup. `origin` is where that data is
 * stored, or null if it has not been looked up yet. `BackupPort` documents the results.
 */
import { randomBytes } from "node:crypto";
import { spaceShortage } from "../../src/backup/transfer/space.ts";
import type { ClusterCondition } from "../api/conditions.ts";
import { JOB, QUORATE_BACKUP_SCHEDULE, SECRET } from "../kube/resources.ts";
import type {
  ArchivedMoment,
  DefaultedImageSpec,
  QuorateBackup,
  QuorateBackupSchedule,
  QuorateCluster,
  RestoreSource,
} from "../api/gen/types.ts";
import type {
  ArchiveState,
  CheckRequest,
  CheckProgress,
  FoundSnapshot,
  SnapshotLocation,
  RelayProgress,
  RelayRequest,
  RestoreRequest,
  BackupPort,
  RestoreProgress,
  SearchProgress,
  SearchRequest,
} from "../cluster/model/backup-port.ts";
import type { KubeApi, ObjectRef } from "../kube/api.ts";
import { archiveState } from "./archive-health.ts";
import { attachedNode } from "./attached-claim.ts";
import { type AskArchive, askArchive, observeArchive } from "./observe-archive.ts";
import { buildCheckJob, readCheck } from "./jobs/verify.ts";
import { backupHealth } from "./health.ts";
import type { TransferImage } from "./jobs/job.ts";
import { buildRestoreJob, isPermanent, leavesDataAlone, readRestore } from "./jobs/restore.ts";
import { withProgram } from "./jobs/own-program.ts";
import { buildRelayJob, buildRelayObjects, pinToNode } from "./jobs/relay.ts";
import type { Job } from "./objects.ts";
import { jobOutcome, runningJob } from "./outcome.ts";
import { readJob } from "./reconcile-backup.ts";
import { buildSearchJob, readSearch } from "./jobs/search.ts";
import { findInArchive, findSnapshot } from "./find-snapshot.ts";

/** The deadline of the Jobs. It is enough for a large snapshot from a slow store. */
const DEADLINE_SECONDS = 6 * 3_600;

export class BackupService implements BackupPort {
  readonly #kube: KubeApi;
  readonly #askArchive: AskArchive;

  constructor(kube: KubeApi, ask: AskArchive = askArchive) {
    this.#kube = kube;
    this.#askArchive = ask;
  }

  async searchProgress(
    job: ObjectRef,
    folder: ArchivedMoment,
    now: number,
  ): Promise<SearchProgress> {
    const progress = await readSearch(this.#kube, job, now);
    if (progress !== null) return progress;
    const found = await findInArchive(this.#kube, job.namespace ?? "", folder);
    return found.kind === "found" ? { kind: "absent", origin: found.origin } : found;
  }

  async search(request: SearchRequest): Promise<void> {
    const image = { image: request.image, ...pullSettingsOf(request.pull) };
    await this.#kube.create(JOB, buildSearchJob(request, image));
  }

  /** Reads the progress of the restore Job. If there is no Job, the result says where the snapshot is, for use with `start`. */
  async progress(
    job: ObjectRef,
    source: RestoreSource,
    origin: SnapshotLocation | null,
    now: number,
  ): Promise<RestoreProgress> {
    const outcome = await readRestore(this.#kube, job, now);
    if (outcome.kind === "failed") {
      // `harmless` means that the old data is certainly untouched, and `lasting` that a retry cannot help.
      const { reason } = outcome;
      return { ...outcome, harmless: leavesDataAlone(reason), lasting: isPermanent(reason) };
    }
    if (outcome.kind !== "absent") return outcome;
    return { kind: "absent", source: await this.#locateSnapshot(job, source, origin) };
  }

  async start(request: RestoreRequest): Promise<void> {
    const image = { image: request.image, ...pullSettingsOf(request.pull) };
    const job = buildRestoreJob({ ...request, image, deadlineSeconds: DEADLINE_SECONDS });
    await this.#kube.create(JOB, withProgram(job, request));
  }

  async checkProgress(
    job: ObjectRef,
    source: RestoreSource,
    origin: SnapshotLocation | null,
    now: number,
    freeBytes: () => Promise<number | null>,
  ): Promise<CheckProgress> {
    const check = await readCheck(this.#kube, job, now);
    if (check?.kind === "sound" && check.sizeBytes !== undefined) {
      // The snapshot is intact, but must also fit on the first member's volume. Unknown free space counts as enough.
      const message = spaceShortage((await freeBytes()) ?? Infinity, check.sizeBytes);
      if (message !== null) return { kind: "failed", message };
    }
    return check ?? { kind: "absent", source: await this.#locateSnapshot(job, source, origin) };
  }

  async check(request: CheckRequest): Promise<void> {
    const image = { image: request.image, ...pullSettingsOf(request.pull) };
    const job = buildCheckJob({ ...request, image, deadlineSeconds: DEADLINE_SECONDS });
    await this.#kube.create(JOB, withProgram(job, request));
  }

  async relayProgress(job: ObjectRef, now: number): Promise<RelayProgress> {
    const seen = await readJob(this.#kube, job);
    if (seen === null) return { kind: "absent" };
    const outcome = jobOutcome(seen.job, seen.pods, now);
    // If the Job's image is from an earlier release, its `quorate-operator` has no command `relay`, and fails with a usage error.
    if (outcome.kind === "failed" && /unknown (command|flag|option)/i.test(outcome.message))
      return { kind: "unsupported" };
    if (outcome.kind !== "running") return { kind: "ended" };
    // The Secret is the last object that `relay` creates. Without it, the relay counts as absent, so that `relay` is called
    // again.
    const isComplete = (await this.#kube.get(SECRET, job)) !== null;
    return isComplete ? runningJob(seen, outcome.note, now) : { kind: "absent" };
  }

  async relay({ pull, hasNetworkPolicy, ...request }: RelayRequest): Promise<void> {
    const kube = this.#kube;
    const ref = { namespace: request.namespace, name: request.name };
    const image = { image: request.image, ...pullSettingsOf(pull) };
    // The relay serves the claim's files first to the check and then to the restore, so it gets the time for both.
    const wanted = buildRelayJob({ ...request, image, deadlineSeconds: 2 * DEADLINE_SECONDS });
    // If only one node can mount the claim, and a pod is using it, a new Job must run on that pod's node.
    const existingJob = await kube.get<Job>(JOB, ref);
    const job =
      existingJob ?? (await kube.create(JOB, pinToNode(wanted, await attachedNode(kube, wanted))));
    // Existing objects are never updated, since a pod may already have read the relay's random key from the Secret.
    for (const { resource, object } of buildRelayObjects(job, randomBytes(32), hasNetworkPolicy))
      if ((await kube.get(resource, ref)) === null) await kube.create(resource, object);
  }

  async #locateSnapshot(
    { namespace }: ObjectRef,
    source: RestoreSource,
    origin: SnapshotLocation | null,
  ): Promise<FoundSnapshot> {
    if (origin !== null) return { kind: "found", origin };
    return await findSnapshot(this.#kube, namespace ?? "", source);
  }

  /** `awakeSince` is when the cluster last woke from hibernation (zero replicas), during which it cannot be backed up. */
  async health(
    cluster: ObjectRef,
    backups: readonly QuorateBackup[],
    now: number,
    awakeSince: number,
  ): Promise<ClusterCondition<"BackupHealthy">> {
    const { items } = await this.#kube.list<QuorateBackupSchedule>(QUORATE_BACKUP_SCHEDULE, {
      namespace: cluster.namespace,
    });
    const schedules = items.filter(
      ({ spec }) => spec.backupTemplate.spec.clusterRef.name === cluster.name,
    );
    return backupHealth(backups, schedules, now, awakeSince);
  }

  async archive(cluster: QuorateCluster, now: number): Promise<ArchiveState | null> {
    const facts = await observeArchive(this.#kube, this.#askArchive, cluster, now);
    return facts === null ? null : archiveState(facts);
  }

  async drop(job: ObjectRef): Promise<void> {
    await this.#kube.delete(JOB, job, { propagation: "Background" });
  }
}

function pullSettingsOf({
  pullPolicy,
  pullSecrets = [],
}: DefaultedImageSpec): Omit<TransferImage, "image"> {
  return { pullPolicy, pullSecrets };
}
