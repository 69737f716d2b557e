/** Describes the backups that a schedule keeps beyond its retention, for its status. Pure. */
import type { ReasonToKeep } from "../../src/base/copies.ts";
import type { HeldBackup, QuorateBackup, QuorateBackupScheduleStatus } from "../api/gen/types.ts";
import { roundedQuantity } from "../api/quantity.ts";
import { HELD_LISTED_MAX } from "../api/schema/backup.ts";
import { REMEDIES } from "../cluster/model/remedies.ts";
import { fileFlags } from "../cluster/model/stored-states.ts";
import { storedKey } from "./find-snapshot.ts";
import { GIVE_UP_ANNOTATION } from "./names.ts";
import type { RetentionPlan } from "./retention.ts";

/** Undefined if the schedule keeps only what its retention asks for. */
export type Held = QuorateBackupScheduleStatus["beyondRetention"];

export function describeHeld(held: RetentionPlan["held"], backups: readonly QuorateBackup[]): Held {
  const byName = new Map(backups.map((backup) => [backup.metadata.name, backup]));
  const found = held.flatMap(({ name, reason }) => {
    const backup = byName.get(name);
    return backup === undefined ? [] : [{ backup, reason }];
  });
  if (found.length === 0) return undefined;
  const bytes = found.reduce((sum, { backup }) => sum + (backup.status?.storedBytes ?? 0), 0);
  return {
    count: found.length,
    storedSize: roundedQuantity(bytes, 3),
    backups: found.slice(0, HELD_LISTED_MAX).map(({ backup, reason }) => entryOf(backup, reason)),
  };
}

/** Returns "" if nothing is held. */
export function heldMessage(held: Held): string {
  if (held === undefined) return "";
  const what = held.count === 1 ? "1 backup is" : `${held.count} backups are`;
  return `${what} kept beyond the retention (${held.storedSize}B): see status.beyondRetention`;
}

function entryOf(backup: QuorateBackup, reason: ReasonToKeep): HeldBackup {
  const { name } = backup.metadata;
  const { storedBytes } = backup.status ?? {};
  return {
    name,
    message: explain(reason),
    ...(storedBytes === undefined ? {} : { storedSize: roundedQuantity(storedBytes, 3) }),
    restore: restoreCommandOf(backup),
    delete: deleteCommandOf(backup),
  };
}

function explain(reason: ReasonToKeep): string {
  if (reason === "otherHistory")
    return "no newer backup has its data, because the cluster has since started empty, or was restored or recovered";
  return reason === "unconfirmed"
    ? "no newer backup was confirmed by a second member"
    : "no newer backup was verified";
}

function deleteCommandOf({ metadata, spec }: QuorateBackup): string {
  const backup = `quoratebackup ${metadata.name} -n ${metadata.namespace ?? ""}`;
  return spec.deletionPolicy === "Delete"
    ? `kubectl annotate ${backup} --overwrite ${GIVE_UP_ANNOTATION}=true && kubectl delete ${backup}`
    : `kubectl delete ${backup}`;
}

function restoreCommandOf(backup: QuorateBackup): string {
  const { metadata, spec, status } = backup;
  const { name, namespace = "" } = metadata;
  if (spec.destination.volumeSnapshot !== undefined)
    return `create a cluster with spec.bootstrap.restoreFrom.backupRef.name: ${name}`;
  // A failed backup cannot be restored by its name.
  const flags =
    status?.phase === "Complete"
      ? `--backup ${name}`
      : fileFlags(spec.destination, storedKey(backup));
  return REMEDIES.restoreState(spec.clusterRef.name, namespace, flags);
}
