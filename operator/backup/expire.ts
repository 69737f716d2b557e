/** Applies a schedule's retention to its backups. This is the only place where the operator deletes a QuorateBackup. */
import { type Waiver, reasonToKeep } from "../../src/base/copies.ts";
import type {
  DefaultedBackupScheduleSpec,
  QuorateBackup,
  QuorateBackupSchedule,
  QuorateCluster,
} from "../api/gen/types.ts";
import { dismissedBy } from "../cluster/model/lineage.ts";
import type { KubeApi } from "../kube/api.ts";
import { QUORATE_BACKUP, VOLUME_SNAPSHOT } from "../kube/resources.ts";
import { type BackupContext, refOf } from "./context.ts";
import { storedKey } from "./find-snapshot.ts";
import { type Held, describeHeld } from "./held-backups.ts";
import { GIVE_UP_ANNOTATION } from "./names.ts";
import { type BackupData, type EndedBackup, type Surplus, planRetention } from "./retention.ts";
import { isActive, plausibleScheduledAt } from "./scheduled-backup.ts";
import { type VolumeSnapshot, isGone } from "./volume-snapshot.ts";

export interface Review {
  readonly expired: readonly Surplus[];
  readonly held: Held;
}

/** Decides which backups expire, and which stay beyond the retention. `cluster` is null if it does not exist. */
export async function reviewRetention(
  kube: KubeApi,
  { retention, timeZone }: DefaultedBackupScheduleSpec,
  cluster: QuorateCluster | null,
  backups: readonly QuorateBackup[],
): Promise<Review> {
  if (retention === undefined) return { expired: [], held: undefined };
  const isDeleted = (name: string): boolean =>
    backups.some(
      ({ metadata }) => metadata.name === name && metadata.deletionTimestamp !== undefined,
    );
  const ended = (await describeEnded(kube, cluster, backups)).filter(
    ({ name }) => !isDeleted(name),
  );
  const { expired, held } = planRetention(ended, retention, timeZone);
  return { expired, held: describeHeld(held, backups) };
}

/** Describes the backups that have ended or are being deleted. */
export async function describeEnded(
  kube: KubeApi,
  cluster: QuorateCluster | null,
  backups: readonly QuorateBackup[],
): Promise<EndedBackup[]> {
  const dismissed = cluster === null ? [] : dismissedBy(cluster);
  const ended: EndedBackup[] = [];
  for (const backup of backups) {
    const { metadata } = backup;
    if (isActive(backup)) continue;
    const outcome = await outcomeOf(kube, backup);
    if (outcome === null) continue;
    const data = dataOf(backup, backups);
    const waiver = data === null ? null : waiverOf(backup, data.clusterId, dismissed);
    ended.push({ name: metadata.name, at: plausibleScheduledAt(backup), outcome, data, waiver });
  }
  return ended;
}

/**
 * Resolves to the outcome of a backup that has ended. A VolumeSnapshot has no file to read back, so it counts as verified while
 * it is ready. Resolves to null for a VolumeSnapshot that is not ready, but may become ready again.
 */
async function outcomeOf(
  kube: KubeApi,
  backup: QuorateBackup,
): Promise<EndedBackup["outcome"] | null> {
  const { spec, status } = backup;
  if (status?.phase !== "Complete") return "failed";
  if (spec.destination.volumeSnapshot === undefined) {
    if (status.lastCheck?.missing === true) return "missing";
    return status.verified === true ? "verified" : "unverified";
  }
  const snapshot = await kube.get<VolumeSnapshot>(VOLUME_SNAPSHOT, refOf(backup));
  if (isGone(snapshot, backup)) return "missing";
  return snapshot?.status?.readyToUse === true ? "verified" : null;
}

function dataOf(backup: QuorateBackup, backups: readonly QuorateBackup[]): BackupData | null {
  const { phase, clusterID = "", revision = 0, confirmed = false } = backup.status ?? {};
  if (phase === "Complete") return { clusterId: clusterID, revision, isConfirmed: confirmed };
  // A Job can fail after it has stored the file. If that file ends a history, later backups report it as left behind.
  const file = storedKey(backup);
  const reported = backups
    .flatMap(({ status }) => status?.leftBehind ?? [])
    .find(({ key }) => key === file);
  if (reported === undefined) return null;
  return { clusterId: reported.clusterID, revision: reported.revision, isConfirmed: false };
}

/**
 * A dismissal ID@TIME gives up the backups of that cluster that had begun by then. A bare ID gives up none, because it does not
 * say which state the user has seen.
 */
function waiverOf(
  { status }: QuorateBackup,
  clusterId: string,
  dismissed: readonly string[],
): Waiver | null {
  const times = dismissed
    .map((dismissal) => dismissal.split("@"))
    .flatMap(([id, time = ""]) => (id?.toLowerCase() === clusterId ? Date.parse(time) : []))
    .filter((time) => !Number.isNaN(time));
  const end = Date.parse(status?.startedAt ?? "");
  return times.length === 0 || Number.isNaN(end) ? null : { upTo: Math.max(...times), end };
}

/** Describes a backup that is still running. It has no data yet, and the deletion fails if its status has changed since. */
export function unfinished(name: string): Surplus {
  return { name, copy: { kind: "empty" }, keepers: [], waiver: null };
}

/** Deletes one of `backups`. Throws if it has to stay. */
export async function deleteBackup(
  { kube, recorder }: BackupContext,
  schedule: QuorateBackupSchedule,
  backups: readonly QuorateBackup[],
  { name, copy, keepers, waiver }: Surplus,
  why: "Replaced" | "Expired",
): Promise<void> {
  const backup = backups.find(({ metadata }) => metadata.name === name);
  if (backup === undefined) return;
  const reason = reasonToKeep(copy, keepers, waiver);
  if (reason !== null) throw new Error(`the backup ${name} must not be deleted (${reason})`);
  const isSnapshot = backup.spec.destination.volumeSnapshot !== undefined;
  const { uid, resourceVersion } = (isSnapshot ? await giveUp(kube, backup) : backup).metadata;
  const preconditions = {
    ...(uid === undefined ? {} : { uid }),
    ...(resourceVersion === undefined ? {} : { resourceVersion }),
  };
  await kube.delete(QUORATE_BACKUP, refOf(backup), { preconditions });
  recorder.event(schedule, "Normal", `Backup${why}`, `deleted ${name}`);
}

/** Lets `deletionPolicy: Delete` apply to the backup's VolumeSnapshot. Fails if the backup has changed since it was read. */
async function giveUp(kube: KubeApi, backup: QuorateBackup): Promise<QuorateBackup> {
  const { resourceVersion } = backup.metadata;
  const metadata = { resourceVersion, annotations: { [GIVE_UP_ANNOTATION]: "true" } };
  return await kube.mergePatch<QuorateBackup>(QUORATE_BACKUP, refOf(backup), { metadata });
}
