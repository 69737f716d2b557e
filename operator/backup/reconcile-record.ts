/** Writes the record of a QuorateBackup, and ends one that was created again without a snapshot. */
import { timeText } from "../../src/base/time-text.ts";
import type { QuorateBackup, QuorateBackupStatus } from "../api/gen/types.ts";
import { canonicalJson } from "../base/json.ts";
import type { ConfigMap } from "../cluster/model/kube-types.ts";
import { type KubeApi, KubeError, type KubeObject } from "../kube/api.ts";
import { CONFIG_MAP, QUORATE_BACKUP } from "../kube/resources.ts";
import { writeStatus } from "../kube/write-status.ts";
import { type BackupContext, refOf } from "./context.ts";
import { BACKUP_LABEL } from "./names.ts";
import { statusOf } from "./observed-backup.ts";
import {
  type BackupRecord,
  RECORD_ANNOTATION,
  buildRecordMap,
  currentRecord,
  isCopy,
  needsConfigMap,
  recordName,
  recordOn,
} from "./record.ts";

/** ConfigMaps with records in a namespace. Nothing else deletes them, and most names are never used again. */
const RECORD_MAPS_MAX = 100;

/** Resolves to the backup as it is afterwards. One that was created again has ended then, so that it takes no snapshot. */
export async function reconcileRecord(
  context: BackupContext,
  found: QuorateBackup,
): Promise<QuorateBackup> {
  const { kube, recorder } = context;
  if (found.metadata.deletionTimestamp !== undefined) return found;
  const [backup, record] = await writeRecord(context, found);
  const { phase } = backup.status ?? {};
  const isNew = record.result === undefined && !isCopy(backup);
  if (isNew || phase === "Complete" || phase === "Failed") return backup;
  const status = recordedStatus(backup, record, context.wall());
  await writeStatus(kube, QUORATE_BACKUP, backup, status);
  recorder.event(backup, "Warning", NOT_REPEATED, status.message ?? "");
  return { ...backup, status };
}

async function writeRecord(
  { kube, recorder }: BackupContext,
  backup: QuorateBackup,
): Promise<[QuorateBackup, BackupRecord]> {
  const { name, uid, annotations } = backup.metadata;
  const readMap = async (): Promise<ConfigMap | null> =>
    await kube.get<ConfigMap>(CONFIG_MAP, { ...refOf(backup), name: recordName(name) });
  const isUnknown = recordOn(backup) === null && backup.status === undefined;
  const record = currentRecord(
    backup,
    isUnknown && needsConfigMap(backup) ? await readMap() : null,
  );
  const text = canonicalJson(record);
  if (annotations?.[RECORD_ANNOTATION] === text) return [backup, record];
  // The annotation comes last, since it says that nothing is left to write.
  if (record.result?.phase === "Complete" && needsConfigMap(backup)) {
    const existing = await readMap();
    if (existing === null || existing.metadata.labels?.[BACKUP_LABEL] === name)
      await kube.apply(CONFIG_MAP, buildRecordMap(backup, record)).catch((thrown: unknown) => {
        if (!(thrown instanceof KubeError) || thrown.code !== "forbidden") throw thrown;
        const note = `Kubernetes rejects the ConfigMap with the record: ${thrown.message}`;
        recorder.event(backup, "Warning", "Refused", note);
      });
    if (existing === null) await deleteOldestMaps(kube, backup);
  }
  const patch = { metadata: { uid, annotations: { [RECORD_ANNOTATION]: text } } };
  return [await kube.mergePatch<QuorateBackup>(QUORATE_BACKUP, refOf(backup), patch), record];
}

async function deleteOldestMaps(kube: KubeApi, backup: QuorateBackup): Promise<void> {
  const { namespace = "" } = backup.metadata;
  const { items } = await kube.list(CONFIG_MAP, { namespace, labelSelector: BACKUP_LABEL });
  const createdAt = ({ metadata }: KubeObject): string => metadata.creationTimestamp ?? "";
  const newestFirst = items
    .filter(({ metadata }) => metadata.name === recordName(metadata.labels?.[BACKUP_LABEL] ?? ""))
    .toSorted((a, b) => createdAt(b).localeCompare(createdAt(a)));
  for (const map of newestFirst.slice(RECORD_MAPS_MAX)) await kube.delete(CONFIG_MAP, refOf(map));
}

const NOT_REPEATED = "NotRepeated";

function recordedStatus(
  backup: QuorateBackup,
  { result, isReapplied }: BackupRecord,
  now: number,
): QuorateBackupStatus {
  const hasData = result?.phase === "Complete";
  // A script that waits for a new snapshot must not take the old one for it.
  const phase = hasData && isReapplied !== true ? "Complete" : "Failed";
  const { completedAt = timeText(now), message: failure = "" } = result ?? {};
  const ended = hasData ? "has the data" : `failed (${failure})`;
  const what =
    result === undefined
      ? "is a copy of one whose result is not known"
      : `was created again, and ${ended} as of ${completedAt}`;
  const reuse =
    isReapplied === true
      ? `, or delete this backup and the ConfigMap ${recordName(backup.metadata.name)} first`
      : "";
  const message = `no snapshot was taken now: this backup ${what}. For the present data, create a backup with another name${reuse}`;
  return statusOf({ backup, now }, { ...result, phase, message, completedAt }, NOT_REPEATED);
}
