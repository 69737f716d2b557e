/** Changes and reads the data of single members, in a cluster of three without TLS. */
import { chownSync, readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import type { ObjectRef } from "../../../operator/kube/api.ts";
import { PERSISTENT_VOLUME_CLAIM, POD } from "../../../operator/kube/resources.ts";
import type { BootReport } from "../../../src/api/boot.ts";
import { divert } from "../../support/damage.ts";
import { until } from "../../support/tools.ts";
import { api, askPod, eventually } from "./api.ts";
import type { ClusterUnderTest } from "./cluster.ts";
import { dataDirOf } from "./disks.ts";
import { kubectl } from "./kubectl.ts";

const STEP_MS_MAX = 300_000;
export const ORDINALS: readonly number[] = [0, 1, 2];

/** Runs `quorate ctl` against one member, in its pod. */
export async function ctl({ namespace, name }: ObjectRef, ...words: string[]): Promise<string> {
  const program = ["quorate", "ctl", "--endpoints=http://127.0.0.1:2379", "--command-timeout=60s"];
  const output = await kubectl([
    "exec",
    `--namespace=${namespace}`,
    name,
    "--",
    ...program,
    ...words,
  ]);
  return output.trim().replaceAll("\n", " ");
}

export async function reaches(pod: ObjectRef, phase: BootReport["phase"]): Promise<void> {
  const isReached = async (): Promise<boolean> =>
    ((await askPod(pod, 2381, "/boot").catch(() => null)) as BootReport | null)?.phase === phase;
  await until(`${pod.name} is ${phase}`, STEP_MS_MAX, isReached, 500);
}

export async function stopped(cluster: ClusterUnderTest): Promise<void> {
  for (const at of ORDINALS)
    await eventually("the pod is gone", POD, cluster.pod(at), (pod) => pod === null, STEP_MS_MAX);
}

export async function whileHibernating(
  cluster: ClusterUnderTest,
  change: () => Promise<void>,
): Promise<void> {
  await cluster.patch({ replicas: 0 });
  await stopped(cluster);
  await change();
  await cluster.patch({ replicas: 3 });
}

/** Changes if a member's claim is deleted or replaced. */
export async function claimsOf(cluster: ClusterUnderTest): Promise<unknown> {
  const claims = await Promise.all(
    ORDINALS.map((at) => api.get(PERSISTENT_VOLUME_CLAIM, cluster.claim(at))),
  );
  return claims.map((claim) => [claim?.metadata.uid, claim?.metadata.deletionTimestamp]);
}

/** Gives a member that is stopped a wrong value for the key `k<ordinal>`. */
export async function spoil(cluster: ClusterUnderTest, ordinal: number): Promise<void> {
  const path = await dataDirOf(cluster, ordinal);
  await divert(path, `k${ordinal}`);
  const { uid, gid } = statSync(path);
  for (const name of readdirSync(path, { recursive: true, encoding: "utf8" }))
    chownSync(join(path, name), uid, gid);
}
