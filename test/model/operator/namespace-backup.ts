/** Backs up a namespace with its volumes and restores it, as Velero does. */
import { REVISION_LABEL } from "../../../operator/cluster/model/names.ts";
import type { KubeObject, Resource } from "../../../operator/kube/api.ts";
import {
  CONFIG_MAP,
  PERSISTENT_VOLUME_CLAIM,
  POD,
  SECRET,
  SERVICE,
  SERVICE_ACCOUNT,
} from "../../../operator/kube/resources.ts";
import type { Disk, Entry } from "./consensus.ts";
import type { Sandbox } from "./sandbox.ts";
import { NAMESPACE } from "./world.ts";

export interface BackedUpObject {
  readonly resource: Resource;
  readonly object: KubeObject;
  /** The data of a claim. */
  readonly disk: Disk | null;
}

/** These kinds are restored first. The others follow in the order of their names. */
const FIRST = [PERSISTENT_VOLUME_CLAIM, SERVICE_ACCOUNT, SECRET, CONFIG_MAP, POD, SERVICE];

/** In the order of a restore, and with only the fields that it keeps. */
export function backUpNamespace({ api, world }: Sandbox): BackedUpObject[] {
  const rank = ({ resource }: BackedUpObject): string => {
    const at = FIRST.findIndex(({ kind }) => kind === resource.kind);
    return at < 0 ? resource.plural : String(at);
  };
  return api.store
    .everything()
    .filter(({ object }) => object.metadata.namespace === NAMESPACE)
    .map(({ resource, object: { status: _status, metadata, ...rest } }): BackedUpObject => {
      const { name, uid = "", labels = {}, annotations = {}, finalizers = [] } = metadata;
      const kept = { name, namespace: NAMESPACE, labels, annotations, finalizers };
      const disk = structuredClone(world.disks.get(uid) ?? null);
      return { resource, object: { ...rest, metadata: kept }, disk };
    })
    .toSorted((a, b) => rank(a).localeCompare(rank(b)));
}

/** Makes the backup, and the members on its disks, those of a cluster in this other namespace. */
export function asFrom(
  namespace: string,
  { world }: Sandbox,
  backup: readonly BackedUpObject[],
): BackedUpObject[] {
  const moved = (value: object): unknown =>
    JSON.parse(
      JSON.stringify(value)
        .replaceAll(`.${NAMESPACE}.svc`, `.${namespace}.svc`)
        .replaceAll(`\\"namespace\\":\\"${NAMESPACE}\\"`, `\\"namespace\\":\\"${namespace}\\"`)
        .replaceAll(`"${REVISION_LABEL}":"`, `"${REVISION_LABEL}":"${namespace}-`),
    );
  for (const { entries } of world.lineages.values())
    entries.splice(0, entries.length, ...(moved(entries) as Entry[]));
  return backup.map((each) => ({ ...each, object: moved(each.object) as KubeObject }));
}

/** Replaces everything in the namespace. The controllers run between one object and the next, and an existing object stays. */
export async function restoreNamespace(
  { api: { store }, world, time }: Sandbox,
  backup: readonly BackedUpObject[],
  pass: (milliseconds: number) => Promise<unknown> = (milliseconds) => time.run(milliseconds),
): Promise<void> {
  for (const { resource, object } of store.everything()) {
    if (object.metadata.namespace !== NAMESPACE) continue;
    const ref = { namespace: NAMESPACE, name: object.metadata.name };
    store.delete(resource, ref, { gracePeriodSeconds: 0 });
    if (store.get(resource, ref) !== null)
      store.amend(resource, ref, ({ metadata }) => void (metadata.finalizers = []));
  }
  for (const pod of world.processes.keys()) world.stop(pod);
  await pass(1_000);
  for (const { resource, object, disk } of backup) {
    if (store.get(resource, { namespace: NAMESPACE, name: object.metadata.name }) !== null)
      continue;
    const { uid = "" } = store.create(resource, object, "velero").metadata;
    if (disk !== null) world.disks.set(uid, structuredClone(disk));
    await pass(500);
  }
}
