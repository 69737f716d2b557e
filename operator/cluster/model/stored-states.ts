/** Finds what the status knows about the data in a cluster's archive and backups, for messages and restores. Pure. */
import { isDismissed } from "../../../src/api/dismissal.ts";
import { newestOfEach } from "../../../src/backup/newest-state.ts";
import type { LeftBehind } from "../../../src/backup/succession.ts";
import type { BackupDestination, QuorateBackup } from "../../api/gen/types.ts";
import { digestOf } from "../../base/digest.ts";
import { dismissedBy } from "./lineage.ts";
import type { ObservedState } from "./observed-state.ts";
import { REMEDIES } from "./remedies.ts";

/** The last state of another history, and the flags of `kubectl quorate restore` that select it. */
export interface Finding extends LeftBehind {
  readonly where: "archive" | "folder of backups";
  readonly flags: string;
}

/** Whether a key was ever written. A new cluster has revision 1. */
export function hasWrites({ revision = 0 }: { readonly revision?: number | undefined }): boolean {
  return revision > 1;
}

/** Returns the flags of `kubectl quorate restore` for a snapshot file. */
export function fileFlags({ storeRef, pvc }: BackupDestination, key: string): string {
  const place = storeRef === undefined ? `--claim ${pvc?.claimName}` : `--store ${storeRef.name}`;
  return `${place} --key '${key}'`;
}

/** Returns the states that the cluster did not get. A report can be hours old, so this omits what was dealt with since. */
export function leftBehindOf(observed: ObservedState): Finding[] {
  const { replaced = [], restoredFrom = [] } = observed.journal?.document.lineage ?? {};
  const dismissed = dismissedBy(observed.cluster);
  const timed = dismissed.filter((dismissal) => dismissal.includes("@"));
  const isOpen = ({ clusterID, time, afterDismissal }: Finding): boolean =>
    !replaced.includes(clusterID) &&
    !isDismissed(afterDismissal === true ? timed : dismissed, clusterID, Date.parse(time)) &&
    !restoredFrom.some((restore) => restore.clusterID === clusterID && restore.time >= time);
  return [...findingsInArchive(observed), ...findingsInBackups(observed)].filter(isOpen);
}

/** Returns the states worth restoring, in the order that `restoreNewest` gives them too. */
export function newestFirst(findings: readonly Finding[]): Finding[] {
  return newestOfEach(findings.filter(hasWrites));
}

/** How a message begins to list what the search of `restoreNewest` has passed over. */
export const SKIPPED_LEAD = "The search skipped data that may be newer";

export function skippedText(messages: readonly string[]): string {
  return `${SKIPPED_LEAD}: ${messages.join("; ")}`;
}

function findingsInArchive({ archive, journal }: ObservedState): Finding[] {
  return (archive?.status.leftBehind ?? []).map((state) => {
    // A cluster that has gone back to older disks has two histories with the same ID.
    const hasOwnId = state.clusterID === journal?.document.clusterId;
    const flags = hasOwnId ? `--at ${state.time}` : `--cluster-id ${state.clusterID}`;
    return { ...(state as LeftBehind), where: "archive", flags };
  });
}

/** Each backup reports what else is in its folder. The newest report of each folder counts. */
function findingsInBackups({ backups, cluster }: ObservedState): Finding[] {
  const reports = backups
    .filter(({ status }) => status?.leftBehind !== undefined)
    .filter(({ status }) => status?.clusterUID === cluster.metadata.uid)
    .toSorted((a, b) => completedAt(a).localeCompare(completedAt(b)));
  const newest = new Map(reports.map((backup) => [digestOf(backup.spec.destination), backup]));
  return [...newest.values()].flatMap(({ spec: { destination }, status }) =>
    (status?.leftBehind ?? []).map((state): Finding => ({
      ...(state as LeftBehind),
      where: "folder of backups",
      flags: fileFlags(destination, state.key ?? ""),
    })),
  );
}

function completedAt({ status }: QuorateBackup): string {
  return status?.completedAt ?? "";
}

/**
 * Whether the cluster has an archive whose contents are not in the status yet. The status may be from before the cluster
 * started empty, so it counts only if it reaches beyond that start.
 */
export function isArchiveUnread({ archive, journal }: ObservedState): boolean {
  if (archive === null) return false;
  const { leftBehind, restorableTo } = archive.status;
  const start = journal?.document.history?.findLast(({ type }) => type === "Bootstrap");
  const reachesStart = Date.parse(restorableTo ?? "") >= (Date.parse(start?.startedAt ?? "") || 0);
  return leftBehind === undefined && !reachesStart;
}

/** Returns the highest revision of any stored state in the status, whether or not it was dismissed. */
export function highestStoredRevision({ archive, backups }: ObservedState): number {
  return [archive?.status, ...backups.map(({ status }) => status)]
    .flatMap((status) => [status, ...(status?.leftBehind ?? [])])
    .reduce((highest, state) => Math.max(highest, state?.revision ?? 0), 0);
}

/** Advises a cluster that has lost its data to restore its newest state. The text does not change as the archive advances. */
export function restoreAdvice(observed: ObservedState): string {
  const newest = newestOwnState(observed);
  if (newest === null) return REMEDIES.restoreBackup();
  const { name, namespace = "" } = observed.cluster.metadata;
  const command = REMEDIES.restoreState(name, namespace, newest.flags);
  const advice = REMEDIES.restoreNewestState(newest.where, command);
  return isArchiveUnread(observed)
    ? `${advice}. The archive has not been read yet, and may have a newer state`
    : advice;
}

function newestOwnState(
  observed: ObservedState,
): { readonly where: string; readonly flags: string } | null {
  const { archive, journal } = observed;
  const clusterId = journal?.document.clusterId ?? null;
  const backup = newestBackupOf(observed.backups, clusterId);
  const hasArchive = archive !== null && !isArchiveUnread(observed) && clusterId !== null;
  // The status of an archive that works is up to a minute behind, so its revision is compared only once it has stopped.
  const isArchiveNewest =
    hasArchive &&
    (archive.condition.status === "True" ||
      (archive.status.revision ?? 0) >= (backup?.status?.revision ?? 0));
  if (isArchiveNewest) return { where: "the archive", flags: `--cluster-id ${clusterId}` };
  if (backup === undefined) return null;
  const { name } = backup.metadata;
  return { where: `the backup ${name}`, flags: `--backup ${name}` };
}

/** Returns the cluster's backup with the highest revision, among those that a QuorateTask can restore. */
function newestBackupOf(
  backups: readonly QuorateBackup[],
  clusterId: string | null,
): QuorateBackup | undefined {
  const revisionOf = ({ status }: QuorateBackup): number => status?.revision ?? 0;
  const isUsable = ({ metadata, spec, status = {} }: QuorateBackup): boolean =>
    status.phase === "Complete" &&
    status.clusterID === clusterId &&
    hasWrites(status) &&
    status.lastCheck?.missing !== true &&
    metadata.deletionTimestamp === undefined &&
    spec.destination.volumeSnapshot === undefined;
  return backups
    .filter(isUsable)
    .toSorted(
      (a, b) => revisionOf(a) - revisionOf(b) || completedAt(a).localeCompare(completedAt(b)),
    )
    .at(-1);
}
