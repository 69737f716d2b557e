/**
 * Defines the controllers of QuorateBackups, their schedules, their stores, and archives. In each definition, `sources` lists
 * what the controller watches, and `keysOf` maps a changed object to the objects to reconcile. `onFailure` has the conditions
 * that are set while reconciles keep failing.
 */
import {
  DEPLOYMENT,
  JOB,
  POD,
  QUORATE_BACKUP,
  QUORATE_BACKUP_SCHEDULE,
  QUORATE_BACKUP_STORE,
  QUORATE_CLUSTER,
} from "../kube/resources.ts";
import { defaultPullPolicy, ownImage } from "../runtime/config.ts";
import type { ControllerDefinition, OperatorContext } from "../runtime/context.ts";
import { STANDARD_FAILURE_CONDITIONS } from "../runtime/failures.ts";
import { keyInLabel, ownKey } from "../kube/runner.ts";
import { MemberAdminPool } from "../members/client.ts";
import type { BackupContext } from "./context.ts";
import { TRANSFER_NAME } from "../cluster/model/transfer-pod.ts";
import { ARCHIVE_LABEL, BACKUP_LABEL, SCHEDULE_LABEL } from "./names.ts";
import { type AskArchive, askArchive } from "./observe-archive.ts";
import { reconcileArchive } from "./reconcile-archive.ts";
import { reconcileBackup } from "./reconcile-backup.ts";
import { reconcileSchedule } from "./reconcile-schedule.ts";
import { type Probe, probeStore } from "./probe.ts";
import { reconcileStore } from "./reconcile-store.ts";

/** Selects the Jobs that copy, check, restore, or delete snapshots, and their pods. */
const TRANSFER_SELECTOR = `app.kubernetes.io/name=${TRANSFER_NAME}`;

/** `probe` sends a trial request to a backup store, and `ask` fetches the report of an archive's pod. */
export function backupControllers(
  probe: Probe = probeStore,
  ask: AskArchive = askArchive,
): readonly ControllerDefinition[] {
  return [
    {
      name: "backup",
      onFailure: STANDARD_FAILURE_CONDITIONS,
      sources: [
        { resource: QUORATE_BACKUP, keysOf: ownKey },
        { resource: JOB, labelSelector: TRANSFER_SELECTOR, keysOf: keyInLabel(BACKUP_LABEL) },
        { resource: POD, labelSelector: TRANSFER_SELECTOR, keysOf: keyInLabel(BACKUP_LABEL) },
      ],
      build: (context) => {
        const admins = new MemberAdminPool();
        const backupContext = { ...toBackupContext(context), admins };
        return {
          reconcile: (ref) => reconcileBackup(backupContext, ref),
          close: async () => {
            admins.close();
            await Promise.resolve();
          },
        };
      },
    },
    {
      name: "backup-schedule",
      onFailure: STANDARD_FAILURE_CONDITIONS,
      sources: [
        { resource: QUORATE_BACKUP_SCHEDULE, keysOf: ownKey },
        { resource: QUORATE_BACKUP, keysOf: keyInLabel(SCHEDULE_LABEL) },
      ],
      build: (context) => {
        const backupContext = toBackupContext(context);
        return { reconcile: (ref) => reconcileSchedule(backupContext, ref) };
      },
    },
    {
      name: "backup-store",
      onFailure: STANDARD_FAILURE_CONDITIONS,
      sources: [{ resource: QUORATE_BACKUP_STORE, keysOf: ownKey }],
      build: (context) => {
        const backupContext = toBackupContext(context);
        return { reconcile: (ref) => reconcileStore(backupContext, probe, ref) };
      },
    },
    {
      name: "archive",
      onFailure: { ArchiveReady: "False" },
      sources: [
        { resource: QUORATE_CLUSTER, keysOf: ownKey },
        { resource: DEPLOYMENT, labelSelector: ARCHIVE_LABEL, keysOf: keyInLabel(ARCHIVE_LABEL) },
        { resource: JOB, labelSelector: ARCHIVE_LABEL, keysOf: keyInLabel(ARCHIVE_LABEL) },
      ],
      build: (context) => {
        const backupContext = toBackupContext(context);
        return { reconcile: (ref) => reconcileArchive(backupContext, ask, ref) };
      },
    },
  ];
}

function toBackupContext(context: OperatorContext): BackupContext {
  const { api, recorder, gauges, time, config, version } = context;
  const image = ownImage(config, version);
  return {
    kube: api,
    recorder,
    gauges,
    wall: () => time.wall(),
    image: {
      image,
      pullPolicy: defaultPullPolicy(image, config.pullsDefaultImage),
      pullSecrets: [],
    },
  };
}
