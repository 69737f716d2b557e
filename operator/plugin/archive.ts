/**
 * Implements `kubectl quorate archive`, which shows the moments to which a cluster can be restored. The command asks the
 * archiver, the pod that writes the cluster's archive, because the copy of its answer in the cluster's status can be a minute
 * old.
 */
import { Timer } from "../../src/base/timer.ts";
import type { ArchiveStatus } from "../api/gen/types.ts";
import { statusOf } from "../backup/archive-health.ts";
import { parseReport } from "../backup/archive-report.ts";
import { ARCHIVE_PORT, archiveSelector } from "../backup/jobs/archive.ts";
import { fetchText } from "../base/fetch-text.ts";
import type { Pod } from "../cluster/model/kube-types.ts";
import { KubeError } from "../kube/api.ts";
import { POD } from "../kube/resources.ts";
import { findCondition } from "../api/conditions.ts";
import { command } from "./command.ts";
import { type Session, clusterOf, refOf, usageError } from "./session.ts";
import { age } from "../../src/base/columns.ts";

const ANSWER_MS_MAX = 10_000;

export const ARCHIVE_COMMAND = command({
  words: "archive",
  usage: "CLUSTER",
  help: "shows the points in time that the cluster can be restored to",
  async run(session, flags, [name]) {
    const cluster = await clusterOf(session, name);
    if (cluster.spec.archive === undefined) throw noArchiveError(name);
    const status = await askArchiver(session, name, Math.min(flags.timeout, ANSWER_MS_MAX)).catch(
      (thrown: unknown) => {
        const reason = thrown instanceof Error ? thrown.message : String(thrown);
        session.note(
          `this status may be up to a minute old, because the archiver could not be reached: ${reason}`,
        );
        return cluster.status?.archive ?? {};
      },
    );
    if (flags.output === "json") {
      session.out(`${JSON.stringify(status, null, 2)}\n`);
      return;
    }
    session.out(`${archiveText(status, session.time.wall())}\n`);
    for (const { from, to } of status.gaps ?? []) session.out(`not restorable ${from} to ${to}\n`);
    const readyCondition = findCondition(cluster.status?.conditions, "ArchiveReady");
    if (readyCondition?.status === "False")
      session.out(`${readyCondition.reason}: ${readyCondition.message}\n`);
  },
});

/**
 * Describes in one line what the archive can restore. The times can be passed to `restore --at`. An archive is "proved" when a
 * test restore has matched the cluster's data.
 */
export function archiveText(
  { restorableFrom, restorableTo, revision, provedAt }: ArchiveStatus,
  now: number,
): string {
  if (restorableFrom === undefined || restorableTo === undefined) return "nothing to restore yet";
  const ago = age(now - Date.parse(restorableTo));
  const proof = provedAt === undefined ? "never proved" : `proved ${provedAt}`;
  return `restorable ${restorableFrom} to ${restorableTo} (${ago} ago), revision ${revision ?? 0}, ${proof}`;
}

export function noArchiveError(cluster: string): Error {
  return usageError(`${cluster} has no archive: add spec.archive, or restore a backup`);
}

async function askArchiver(
  session: Session,
  cluster: string,
  timeoutMs: number,
): Promise<ArchiveStatus> {
  const labels = Object.entries(archiveSelector(cluster));
  const labelSelector = labels.map(([label, value]) => `${label}=${value}`).join(",");
  const { items } = await session.api.list<Pod>(POD, {
    namespace: session.namespace,
    labelSelector,
  });
  const pod = items.find(({ status }) => status?.phase === "Running");
  if (pod === undefined) throw new KubeError("unavailable", "its pod is not running");
  const stream = await session.api.portForward(refOf(session, pod.metadata.name), ARCHIVE_PORT);
  const timer = new Timer(timeoutMs, () => stream.destroy(new Error("its pod did not respond")));
  try {
    const url = new URL(`http://${pod.metadata.name}:${ARCHIVE_PORT}/status`);
    return statusOf(parseReport(await fetchText(url, stream)));
  } finally {
    timer.cancel();
    stream.destroy();
  }
}
