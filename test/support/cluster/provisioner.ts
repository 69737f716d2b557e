/**
 * provisioner.ts SERVER TOKEN FOLDER: the storage provisioners `csi.q8s` and `q8s/local`. They bind a claim to a directory in
 * FOLDER once its pod is placed on a node, let claims grow, and delete the directory of a released volume.
 */
import { chmodSync, mkdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";

const [server, token, folder] = process.argv.slice(2);
/** Stands in for a CSI driver: `up` creates a CSIDriver with this name. */
const CSI = "csi.q8s";
/** Supports only ReadWriteOnce, like the provisioners of kind and k3d. */
const LOCAL = "q8s/local";
const VOLUMES = "/api/v1/persistentvolumes";

async function call(method, path, body?) {
  const type = method === "PATCH" ? "application/merge-patch+json" : "application/json";
  const response = await fetch(server + path, {
    method,
    headers: { authorization: `Bearer ${token}`, "content-type": type },
    body: JSON.stringify(body),
    signal: AbortSignal.timeout(10_000),
  });
  if (!response.ok) throw new Error(`${method} ${path}: ${await response.text()}`);
  return await response.json();
}

async function list(path) {
  return (await call("GET", path)).items;
}

async function provision({ metadata, spec }, { provisioner, parameters }, volumes) {
  const { namespace, name, uid, annotations } = metadata;
  const node = annotations?.["volume.kubernetes.io/selected-node"];
  const volume = `pvc-${uid}`;
  if (node === undefined || volumes.some((each) => each.metadata.name === volume)) return;
  if (provisioner === LOCAL && spec.accessModes.some((mode) => mode !== "ReadWriteOnce"))
    throw new Error(`${namespace}/${name}: ${LOCAL} supports only ReadWriteOnce`);
  const path = join(folder, volume);
  mkdirSync(path, { recursive: true });
  // The kubelet applies a pod's fsGroup to a local volume, as to a cloud's disk, but not to a host path.
  const belongsToRoot = parameters?.owner === "root";
  chmodSync(path, belongsToRoot ? 0o755 : 0o777);
  const matchExpressions = [{ key: "kubernetes.io/hostname", operator: "In", values: [node] }];
  await call("POST", VOLUMES, {
    metadata: { name: volume, annotations: { "pv.kubernetes.io/provisioned-by": provisioner } },
    spec: {
      capacity: { storage: spec.resources.requests.storage },
      accessModes: spec.accessModes.slice(0, 1),
      storageClassName: spec.storageClassName,
      persistentVolumeReclaimPolicy: "Retain",
      [belongsToRoot ? "local" : "hostPath"]: { path },
      claimRef: { apiVersion: "v1", kind: "PersistentVolumeClaim", namespace, name, uid },
      nodeAffinity: { required: { nodeSelectorTerms: [{ matchExpressions }] } },
    },
  });
}

async function grow({ metadata: { namespace, name }, spec, status }) {
  const capacity = { storage: spec.resources.requests.storage };
  if (capacity.storage === status.capacity.storage) return;
  await call("PATCH", `${VOLUMES}/${spec.volumeName}`, { spec: { capacity } });
  const path = `/api/v1/namespaces/${namespace}/persistentvolumeclaims/${name}/status`;
  await call("PATCH", path, { status: { capacity } });
}

async function reconcile() {
  const classes = await list("/apis/storage.k8s.io/v1/storageclasses");
  const volumes = await list(VOLUMES);
  for (const claim of await list("/api/v1/persistentvolumeclaims")) {
    const ofClaim = classes.find(({ metadata }) => metadata.name === claim.spec.storageClassName);
    if (![CSI, LOCAL].includes(ofClaim?.provisioner)) continue;
    if (claim.status.phase === "Pending")
      await provision(claim, ofClaim, volumes).catch(console.error);
    if (claim.status.phase === "Bound") await grow(claim).catch(console.error);
  }
  for (const { metadata, status } of volumes) {
    if (status.phase !== "Released") continue;
    await call("DELETE", `${VOLUMES}/${metadata.name}`);
    rmSync(join(folder, metadata.name), { recursive: true, force: true });
  }
}

for (;;) {
  await reconcile().catch(console.error);
  await sleep(1000);
}
