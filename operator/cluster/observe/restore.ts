/**
 * Reads the Jobs of a restore, as part of observing a cluster. A restore has up to four kinds of Jobs:
 *
 * - The search Jobs look for the newest state of a new cluster.
 * - The check Job verifies the snapshot while the members still run.
 * - The restore Job writes the snapshot to the first member's volume, after the members have stopped or in a new cluster.
 * - The relay Job serves the claim that holds the backups to Jobs on other nodes.
 */
import type { QuorateCluster } from "../../api/gen/types.ts";
import type { KubeApi, ObjectRef } from "../../kube/api.ts";
import { JOB } from "../../kube/resources.ts";
import type { Admin } from "../../members/port.ts";
import { type BackupPorts, SEARCHED_PLACES, type Search } from "../model/backup-port.ts";
import { isBeforeStop, isSearching } from "../model/journal.ts";
import { isTerminating } from "../model/kube-types.ts";
import {
  CLUSTER_LABEL,
  checkJobName,
  podName,
  relayJobName,
  restoreJobName,
  searchJobName,
} from "../model/names.ts";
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
  const { nonce, source, origin, stage, isRelayed = false } = operation;
  const backups = restores(kube);
  const jobRef = (job: string): ObjectRef => ({ namespace, name: job });
  if (isSearching(operation)) {
    const searches: Search[] = [];
    for (const place of SEARCHED_PLACES) {
      const folder = source.newest?.[place];
      if (folder === undefined) continue;
      const job = jobRef(searchJobName(name, nonce, place));
      searches.push({ place, folder, progress: await backups.searchProgress(job, folder, now()) });
    }
    return { ...noJobs, jobs, searches };
  }
  const relay = isRelayed
    ? { relay: await backups.relayProgress(jobRef(relayJobName(name, nonce)), now()) }
    : {};
  const observed = { ...noJobs, jobs, ...relay };
  if (!isBeforeStop(journal.document, operation)) {
    const job = jobRef(restoreJobName(name, nonce, stage));
    return { ...observed, restore: await backups.progress(job, source, origin, now()) };
  }
  // The check also asks for the free space on the first member's volume. A member that is down, or of an older version, does not
  // report it. A lack of space then shows only in the restore Job.
  const freeBytes = (): Promise<number | null> =>
    admin.freeBytes(podName(name, 0)).catch(() => null);
  const job = jobRef(checkJobName(name, nonce));
  return { ...observed, check: await backups.checkProgress(job, source, origin, now(), freeBytes) };
}
