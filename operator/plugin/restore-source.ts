/** Reads the flags of `kubectl quorate restore` that name the data. They include the flags that `quorate archive list` prints. */
import { parseTime } from "../../src/base/time-text.ts";
import * as flag from "../../src/process/flag.ts";
import { CLUSTER_ID } from "../../src/backup/flags.ts";
import type { ArchivedMoment, QuorateCluster, RestoreSource } from "../api/gen/types.ts";
import { noArchiveError } from "./archive.ts";
import { usageError } from "./session.ts";

export const RESTORE_SOURCE_FLAGS = {
  backup: flag.text(null, "the QuorateBackup to restore", { placeholder: "BACKUP" }),
  at: flag.map(flag.text(null, "the time in the archive to go back to"), (text) =>
    new Date(parseTime("--at", text)).toISOString(),
  ),
  "to-time": flag.map(flag.text(null, "the same as --at"), (text) =>
    new Date(parseTime("--to-time", text)).toISOString(),
  ),
  revision: flag.integer(null, "the revision in the archive to go back to", { min: 1 }),
  "set-aside": flag.text(null, "the data with this ID in the cluster's status.setAside", {
    placeholder: "ID",
  }),
  store: flag.text(null, "the QuorateBackupStore to read from", { placeholder: "STORE" }),
  claim: flag.text(null, "the volume claim to read from", { placeholder: "CLAIM" }),
  key: flag.text(null, "the snapshot file in --store or on --claim"),
  path: flag.text(null, "the folder of the archive; defaults to that of the cluster's own archive"),
  cluster: flag.text(null, "the name of the archived cluster in --store or on --claim", {
    placeholder: "NAME",
  }),
  "cluster-id": {
    ...CLUSTER_ID["cluster-id"],
    help: "the ID of the archived cluster; without --at and --revision, its newest state is restored",
  },
  "encryption-key-secret": flag.text(
    null,
    "the Secret with the archive's encryption keys; defaults to that of the cluster's own archive",
    { placeholder: "SECRET" },
  ),
};
type Flags = flag.FlagValues<typeof RESTORE_SOURCE_FLAGS>;

/** Names the state that the flags ask for, to follow the word "after". Throws a usage error unless they name exactly one. */
export function describeRestorePoint(flags: Flags): string {
  const { backup, key, revision, store, claim, cluster, "cluster-id": clusterId } = flags;
  const hasPlace = store !== null || claim !== null;
  if (store !== null && claim !== null)
    throw usageError("--store and --claim are mutually exclusive: remove one");
  if (!hasPlace && (key ?? cluster) !== null)
    throw usageError(`--${key === null ? "cluster" : "key"} needs --store STORE or --claim CLAIM`);
  if ((backup ?? flags["set-aside"]) !== null && (hasPlace || flags.path !== null))
    throw usageError("--backup and --set-aside name the data: remove --store, --claim, and --path");
  const moments = [
    flags.at,
    flags["to-time"],
    revision === null ? null : `revision ${revision}`,
  ].filter((each) => each !== null);
  const archived = clusterId ?? cluster;
  if (archived !== null && (backup ?? key) !== null)
    throw usageError(
      "--cluster and --cluster-id select an archive: remove them to restore a backup",
    );
  const newest = archived === null ? [] : [`the newest archived state of the cluster ${archived}`];
  const [point, ...others] = [
    backup,
    key,
    flags["set-aside"],
    ...(moments.length > 0 ? moments : newest),
  ].filter((each) => each !== null);
  if (point === undefined || others.length > 0)
    throw usageError(
      "specify one restore point: --backup BACKUP (a QuorateBackup), --at TIME or --revision REVISION in the cluster's archive, --set-aside ID, or --store STORE with the flags that 'quorate archive list' prints",
    );
  return point;
}

/** Returns the source for flags that `describeRestorePoint` has accepted. */
export function restoreSourceOf(flags: Flags, cluster: QuorateCluster): RestoreSource {
  const { backup, key, store, claim } = flags;
  if (backup !== null) return { backupRef: { name: backup } };
  if (flags["set-aside"] !== null) return { setAside: flags["set-aside"] };
  if (key === null) return { archive: archivedMomentOf(flags, cluster) };
  return store === null
    ? { pvc: { claimName: claim ?? "", path: key } }
    : { store: { storeRef: { name: store }, key } };
}

/** The cluster's own archive supplies what the flags leave out. */
function archivedMomentOf(flags: Flags, { metadata, spec }: QuorateCluster): ArchivedMoment {
  const { revision, store, claim, cluster, "cluster-id": clusterID } = flags;
  const at = flags.at ?? flags["to-time"];
  const storeName = claim === null ? (store ?? spec.archive?.storeRef?.name) : undefined;
  const claimName = claim ?? spec.archive?.pvc?.claimName;
  if (storeName === undefined && claimName === undefined) throw noArchiveError(metadata.name);
  const path = flags.path ?? spec.archive?.path;
  const keys = flags["encryption-key-secret"] ?? spec.archive?.encryptionKeySecretRef?.name;
  return {
    ...(storeName === undefined
      ? { pvc: { claimName: claimName ?? "" } }
      : { storeRef: { name: storeName } }),
    ...(path === undefined ? {} : { path }),
    ...(keys === undefined ? {} : { encryptionKeySecretRef: { name: keys } }),
    ...(cluster === null ? {} : { cluster }),
    ...(clusterID === null ? {} : { clusterID }),
    ...(at === null ? {} : { at: { time: at } }),
    ...(revision === null ? {} : { at: { revision } }),
  };
}
