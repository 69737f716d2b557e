/**
 * Backs up a namespace and restores it as Velero does. The volumes must be directories on this machine, as in
 * test/support/cluster.
 */
import { randomUUID } from "node:crypto";
import { dirname, join } from "node:path";
import type { KubeObject } from "../../../operator/kube/api.ts";
import {
  NAMESPACE,
  PERSISTENT_VOLUME,
  PERSISTENT_VOLUME_CLAIM,
  POD,
} from "../../../operator/kube/resources.ts";
import { until } from "../../support/tools.ts";
import { api } from "./api.ts";
import { copyDirectory } from "./disks.ts";
import { kubectl } from "./kubectl.ts";
import { createNamespace } from "./operator.ts";

/** In the order of a restore. */
const KINDS = [
  "persistentvolumeclaims",
  "serviceaccounts",
  "secrets",
  "configmaps",
  "pods",
  "services",
  "controllerrevisions",
  "networkpolicies",
  "poddisruptionbudgets",
  "quoratebackups",
  "quorateclusters",
  "quoratetasks",
  "quorateusers",
  "statefulsets",
];
/** Kubernetes creates these in every namespace. */
const BUILT_IN = new Set(["default", "kube-root-ca.crt"]);
const GONE_MS_MAX = 180_000;

interface Exported extends KubeObject {
  readonly spec?: Readonly<Record<string, unknown>>;
  readonly status?: { readonly phase?: string };
}

interface Volume extends KubeObject {
  readonly spec: { readonly hostPath: { readonly path: string } };
}

export interface NamespaceBackup {
  readonly objects: readonly Exported[];
  /** By the name of the claim. */
  readonly volumes: ReadonlyMap<string, Volume>;
  /** Has the files of each volume, under the name of its claim. */
  readonly folder: string;
}

/** The volumes are copied to `folder` after their pods have stopped, so the backup has every write that was acknowledged. */
export async function backUpAndDelete(namespace: string, folder: string): Promise<NamespaceBackup> {
  const listed = await kubectl([
    "get",
    KINDS.join(),
    "--namespace",
    namespace,
    "--output=json",
    "--show-managed-fields",
  ]);
  const objects = (JSON.parse(listed) as { items: Exported[] }).items.filter(
    ({ metadata, status }) => !BUILT_IN.has(metadata.name) && status?.phase !== "Succeeded",
  );
  const claims = objects.filter(({ kind }) => kind === PERSISTENT_VOLUME_CLAIM.kind);
  const setFinalizers = async (finalizers: string[] | null): Promise<void> => {
    for (const { metadata } of claims)
      await api.mergePatch(
        PERSISTENT_VOLUME_CLAIM,
        { namespace, name: metadata.name },
        { metadata: { finalizers } },
      );
  };
  await setFinalizers(["example.test/backup"]);
  await api.delete(NAMESPACE, { namespace: null, name: namespace });
  const isEmpty = async (): Promise<boolean> =>
    (await api.list(POD, { namespace })).items.length === 0;
  await until("the pods have stopped", GONE_MS_MAX, isEmpty, 500);
  const volumes = new Map<string, Volume>();
  for (const { metadata, spec } of claims) {
    const volume = await api.get<Volume>(PERSISTENT_VOLUME, {
      namespace: null,
      name: String(spec?.["volumeName"]),
    });
    if (volume === null) throw new Error(`the claim ${metadata.name} has no volume`);
    await copyDirectory(volume.spec.hostPath.path, join(folder, metadata.name));
    volumes.set(metadata.name, volume);
  }
  await setFinalizers(null);
  return { objects, volumes, folder };
}

export async function restoreNamespace(
  { objects, volumes, folder }: NamespaceBackup,
  namespace: string,
): Promise<void> {
  await createNamespace(namespace);
  const items: object[] = [];
  const volumeNames = new Map<string, string>();
  for (const [claim, { apiVersion, kind, spec }] of volumes) {
    const name = `restored-${randomUUID()}`;
    const path = join(dirname(spec.hostPath.path), name);
    await copyDirectory(join(folder, claim), path);
    const claimRef = { namespace, name: claim };
    items.push({
      apiVersion,
      kind,
      metadata: { name },
      spec: { ...spec, hostPath: { path }, claimRef },
    });
    volumeNames.set(claim, name);
  }
  for (const object of objects) items.push(restored(object, namespace, volumeNames));
  await kubectl(["create", "--filename=-"], { apiVersion: "v1", kind: "List", items });
}

/** Without status, UID and owners, and without what Kubernetes has assigned to it. */
function restored(
  { status: _status, metadata, spec, ...rest }: Exported,
  namespace: string,
  volumeNames: ReadonlyMap<string, string>,
): object {
  const { name, labels, finalizers, managedFields } = metadata;
  const annotations = Object.fromEntries(
    Object.entries(metadata.annotations ?? {}).filter(
      ([key]) => !/^(pv|volume)\.kubernetes\.io\//.test(key),
    ),
  );
  const changes: Readonly<Record<string, object>> = {
    PersistentVolumeClaim: { volumeName: volumeNames.get(name) },
    Pod: { nodeName: undefined, priority: undefined },
    Service: spec?.["clusterIP"] === "None" ? {} : { clusterIP: undefined, clusterIPs: undefined },
  };
  return {
    ...rest,
    metadata: { name, namespace, labels, annotations, finalizers, managedFields },
    spec: spec === undefined ? undefined : { ...spec, ...changes[rest.kind] },
  };
}
