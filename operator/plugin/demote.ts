/**
 * Implements `demote`, which makes a frozen cluster follow the cluster that has taken over from it. The command only edits the
 * spec, and the operator does the rest.
 */
import { QuorateError } from "../../src/base/errors.ts";
import { findCondition } from "../api/conditions.ts";
import type { QuorateCluster } from "../api/gen/types.ts";
import * as flag from "../../src/process/flag.ts";
import { sleep } from "../../src/process/time.ts";
import { QUORATE_CLUSTER } from "../kube/resources.ts";
import { command } from "./command.ts";
import { type Session, rereadCluster, clusterOf, refOf, usageError } from "./session.ts";

const POLL_MS = 1_000;

export const DEMOTE_COMMAND = command({
  words: "demote",
  usage: "CLUSTER [--to CLUSTER]",
  help: "makes a former primary follow the cluster that has taken over, without copying the data",
  flags: { to: flag.text(null, "the cluster to follow; defaults to the cluster in spec.follow") },
  async run(session, flags, [name]) {
    const cluster = await clusterOf(session, name);
    const ready = findCondition(cluster.status?.conditions, "Ready");
    if (ready?.reason !== "Frozen" && !follows(cluster))
      throw usageError(
        `no other cluster has taken over from ${name}: run kubectl quorate switch CLUSTER -n ${session.namespace} for that one first`,
      );
    if (flags.to !== null) await setFollowed(session, name, flags.to);
    else if (cluster.spec.follow?.cluster === undefined)
      throw usageError(
        "specify the cluster that has taken over: --to CLUSTER. If it is elsewhere, set spec.follow.cluster",
      );
    if (!flags["no-wait"]) await awaitFollowing(session, name, flags.timeout);
    session.out(flags["no-wait"] ? `${name}\n` : `${name} follows the other cluster\n`);
  },
});

function follows({ status }: QuorateCluster): boolean {
  return findCondition(status?.conditions, "Following")?.status === "True";
}

/**
 * Makes the cluster follow `to`. The fields that name a followed cluster in any other way are set to null, because a merge patch
 * keeps the fields that it does not name.
 */
async function setFollowed(session: Session, name: string, to: string): Promise<void> {
  if (to === name) throw usageError(`${name} cannot follow itself: specify the other cluster`);
  // Throws if the other cluster does not exist.
  await clusterOf(session, to);
  const clearedFields = {
    endpoints: null,
    tlsSecretRef: null,
    serverName: null,
    userSecretRef: null,
  };
  const follow = { etcd: null, cluster: { clusterRef: { name: to }, ...clearedFields } };
  await session.api.mergePatch(QUORATE_CLUSTER, refOf(session, name), { spec: { follow } });
}

async function awaitFollowing(session: Session, name: string, timeoutMs: number): Promise<void> {
  const { time, signal } = session;
  const deadlineMs = time.now() + timeoutMs;
  let printed = "";
  while (time.now() < deadlineMs && !signal.aborted) {
    const cluster = await rereadCluster(session, name);
    if (follows(cluster)) return;
    const { message = "" } = findCondition(cluster.status?.conditions, "Ready") ?? {};
    if (message !== printed) session.note(message);
    printed = message;
    await sleep(time, POLL_MS, signal);
  }
  const why = signal.aborted ? "interrupted" : `not finished after ${timeoutMs / 1000} s`;
  throw new QuorateError("aborted", `${why}; the operator continues`);
}
