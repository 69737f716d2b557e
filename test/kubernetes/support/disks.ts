/** Changes the disks of members, as an administrator's mistake would. */
import assert from "node:assert/strict";
import { rm } from "node:fs/promises";
import { join } from "node:path";
import type { Claim } from "../../../operator/cluster/model/kube-types.ts";
import type { KubeObject } from "../../../operator/kube/api.ts";
import {
  PERSISTENT_VOLUME,
  PERSISTENT_VOLUME_CLAIM,
  POD,
} from "../../../operator/kube/resources.ts";
import { succeed } from "../../support/tools.ts";
import { api, eventually } from "./api.ts";
import type { ClusterUnderTest } from "./cluster.ts";
import { kubectl } from "./kubectl.ts";

const STEP_MS_MAX = 180_000;

/** A member's data directory on this machine. Only test/support/cluster has such volumes. */
export async function dataDirOf(cluster: ClusterUnderTest, ordinal: number): Promise<string> {
  type Volume = KubeObject & { readonly spec: { readonly hostPath?: { readonly path: string } } };
  const claim = await api.get<Claim>(PERSISTENT_VOLUME_CLAIM, cluster.claim(ordinal));
  const name = claim?.spec?.volumeName ?? assert.fail("the claim has no volume");
  const volume = await api.get<Volume>(PERSISTENT_VOLUME, { namespace: null, name });
  return join(volume?.spec.hostPath?.path ?? assert.fail(`${name} is no host path`), "data");
}

/** Replaces `to` with a copy that has the same owners. */
export async function copyDirectory(from: string, to: string): Promise<void> {
  await rm(to, { recursive: true, force: true });
  await succeed(["cp", "--archive", "--sparse=always", from, to], {
    timeoutMs: STEP_MS_MAX,
  });
}

export async function loseDisk(cluster: ClusterUnderTest, ordinal: number): Promise<void> {
  await cluster.patch({ paused: true });
  // The pod of a finished restore would keep the claim, and a paused operator does not delete it.
  await kubectl(["delete", "jobs", "--all", "--namespace", cluster.namespace]);
  await api.delete(PERSISTENT_VOLUME_CLAIM, cluster.claim(ordinal));
  await api.delete(POD, cluster.pod(ordinal), { gracePeriodSeconds: 1 });
  const isNew = (claim: KubeObject | null): boolean =>
    claim?.metadata.deletionTimestamp === undefined;
  await eventually(
    "the disk is gone",
    PERSISTENT_VOLUME_CLAIM,
    cluster.claim(ordinal),
    isNew,
    STEP_MS_MAX,
  );
  await cluster.patch({ paused: false });
}
