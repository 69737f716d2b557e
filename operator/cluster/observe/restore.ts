/** Reads the Jobs of a restore. */
import type { QuorateCluster } from "../../api/gen/types.ts";
import type { KubeApi, ObjectRef } from "../../kube/api.ts";
import { JOB } from "../../kube/resources.ts";
import type { Admin } from "../../members/port.ts";
import type { BackupPorts } from "../model/backup-port.ts";
import { isBeforeStop } from "../model/journal.ts";
import { isTerminating } from "../model/kube-types.ts";
import {
  CLUSTER_LABEL,
  checkJobName,
  podName,
  relayJobName,
  restoreJobName,
} from "../model/names.ts";
import type { ObservedState, StoredJournal } from "../model/observed-state.ts";

interface Reader {
  readonly kube: KubeApi;
  readonly restores: BackupPorts;
  readonly now: () => number;
}

export async function readRestore(
  { kube, restores, now }: Reader,
  admin: Admin,
  { metadata: { name, namespace = "" } }: QuorateCluster,
  journal: StoredJournal | null,
): Promise<Pick<ObservedState, "jobs" | "restore" | "check" | "relay">> {
  const none = { jobs: [], restore: null, check: null };
  if (journal === null) return none;
  const { operation, history } = journal.document;
  // Jobs can outlive their restore, so they are also listed while the journal's history has a restore.
  if (![operation, ...history].some((each) => each?.type === "Restore")) return none;
  const { items } = await kube.list(JOB, { namespace, labelSelector: `${CLUSTER_LABEL}=${name}` });
  const jobs = items.filter((job) => !isTerminating(job)).map(({ metadata }) => metadata.name);
  if (operation?.type !== "Restore" || operation.restored !== null) return { ...none, jobs };
  const { nonce, source, origin, stage, isRelayed = false } = operation;
  const port = restores(kube);
  const at = (job: string): ObjectRef => ({ namespace, name: job });
  const relay = isRelayed
    ? { relay: await port.relayed(at(relayJobName(name, nonce)), now()) }
    : {};
  const read = { ...none, jobs, ...relay };
  // While members still run, a check Job verifies the snapshot. After they stop, or in a new cluster, the restore Job runs.
  if (!isBeforeStop(journal.document, operation)) {
    const job = at(restoreJobName(name, nonce, stage));
    return { ...read, restore: await port.progress(job, source, origin, now()) };
  }
  // A member that is down, or of an older version, does not report its free space. The Job that builds the data then finds out.
  const freeBytes = (): Promise<number | null> =>
    admin.freeBytes(podName(name, 0)).catch(() => null);
  const job = at(checkJobName(name, nonce));
  return { ...read, check: await port.checked(job, source, origin, now(), freeBytes) };
}
