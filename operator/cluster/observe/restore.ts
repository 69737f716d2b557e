/** Reads the Jobs of a restore, which ../model/backup-port.ts describes, as part of observing a cluster. */
import { spaceShortage } from "../../../src/backup/transfer/space.ts";
import type { QuorateCluster } from "../../api/gen/types.ts";
import type { KubeApi } from "../../kube/api.ts";
import { JOB } from "../../kube/resources.ts";
import type { Admin } from "../../members/port.ts";
import {
  type BackupPorts,
  type FoundSnapshot,
  type JobProgress,
  type JobPurpose,
  SEARCHED_PLACES,
  type Search,
} from "../model/backup-port.ts";
import { isBeforeStop, isSearching } from "../model/journal.ts";
import { isTerminating } from "../model/kube-types.ts";
import { CLUSTER_LABEL, podName, restoreJobName } from "../model/names.ts";
import type { ObservedState, StoredJournal } from "../model/observed-state.ts";

interface Reader {
  readonly kube: KubeApi;
  readonly restores: BackupPorts;
  readonly now: () => number;
}

/** Returns the names of the cluster's Jobs, and the progress of those that the current restore waits for. */
export async function readRestore(
  { kube, restores, now }: Reader,
  admin: Admin,
  { metadata: { name, namespace = "" } }: QuorateCluster,
  journal: StoredJournal | null,
): Promise<Pick<ObservedState, "jobs" | "searches" | "restore" | "check" | "relay">> {
  const noJobs = { jobs: [], restore: null, check: null };
  if (journal === null) return noJobs;
  const { operation, history } = journal.document;
  // Jobs can outlive their restore, so they are also listed while the journal's history has a restore.
  if (![operation, ...history].some((each) => each?.type === "Restore")) return noJobs;
  const { items } = await kube.list(JOB, { namespace, labelSelector: `${CLUSTER_LABEL}=${name}` });
  const jobs = items.filter((job) => !isTerminating(job)).map(({ metadata }) => metadata.name);
  // `restored` is the result of the restore Job. Once the journal has it, there is no more progress to read.
  if (operation?.type !== "Restore" || operation.restored !== null) return { ...noJobs, jobs };
  const { source, origin, isRelayed = false } = operation;
  const backups = restores(kube);
  /** `lookUp` is called only if there is no Job. */
  const read = async <Purpose extends JobPurpose, Source>(
    job: { readonly purpose: Purpose; readonly place?: string },
    lookUp: () => Source | Promise<Source>,
  ): Promise<JobProgress<Purpose, Source>> => {
    const ref = { namespace, name: restoreJobName(name, operation, job) };
    return (
      (await backups.readJob(job.purpose, ref, now())) ?? { kind: "absent", source: await lookUp() }
    );
  };
  if (isSearching(operation)) {
    const searches: Search[] = [];
    for (const place of SEARCHED_PLACES) {
      const folder = source.newest?.[place];
      if (folder === undefined) continue;
      const lookUp = () => backups.findFolder(namespace, folder);
      searches.push({ place, folder, progress: await read({ purpose: "search", place }, lookUp) });
    }
    return { ...noJobs, jobs, searches };
  }
  const relay = isRelayed ? { relay: await read({ purpose: "relay" }, () => null) } : {};
  const observed = { ...noJobs, jobs, ...relay };
  const locate = async (): Promise<FoundSnapshot> =>
    origin === null ? await backups.findSnapshot(namespace, source) : { kind: "found", origin };
  if (!isBeforeStop(journal.document, operation))
    return { ...observed, restore: await read({ purpose: "restore" }, locate) };
  const check = await read({ purpose: "check" }, locate);
  if (check.kind !== "succeeded") return { ...observed, check };
  // An intact snapshot must also fit on the first member's volume. A member that is down does not report
  // its free space. A lack of space then shows only in the restore Job.
  const freeBytes = await admin.freeBytes(podName(name, 0)).catch(() => null);
  const message = spaceShortage(freeBytes ?? Infinity, check.result.sizeBytes);
  if (message === null) return { ...observed, check };
  return {
    ...observed,
    check: { name: check.name, kind: "failed", reason: "VolumeFull", message },
  };
}
