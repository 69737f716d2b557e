/**
 * Builds the objects that `npm run deploy` creates: the operator, a sample cluster, and a shell pod from which to try the sample.
 * Each object has the label `MANAGED_BY`, by which `deploy` and `undeploy` recognize it. They never change or delete an object
 * that they do not recognize.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { parse, parseAllDocuments } from "yaml";
import type { QuorateCluster } from "../../../operator/api/gen/types.ts";
import { CLUSTER_LABEL, clusterNames } from "../../../operator/cluster/model/names.ts";
import type { KubeObject } from "../../../operator/kube/api.ts";
import type { Image } from "../build/image.ts";
import { INSTALL_PATH, withImage } from "../install-manifest.ts";
import { ROOT } from "../programs.ts";

const SAMPLE_PATH = "manifests/samples/cluster-smallest.yaml";
/** The name of the sample cluster. */
export const SAMPLE = "kv";
/** The kubectl argument that selects what the operator creates for the sample cluster. */
export const SAMPLE_SELECTOR: string = `--selector=${CLUSTER_LABEL}=${SAMPLE}`;
export const SHELL: string = `${SAMPLE}-shell`;
export const OPERATOR = "quorate-operator";
/** The arguments with which `kubectl get` finds every operator, however it was installed. */
export const ALL_OPERATORS: readonly string[] = [
  "deployments",
  "--all-namespaces",
  `--selector=app.kubernetes.io/name=${OPERATOR}`,
];
export const MANAGED_BY = "app.kubernetes.io/managed-by";
const MANAGER = "quorate-deploy";
const TLS_DIR = "/etc/kv-tls";

export function isCreatedByDeploy({ metadata }: KubeObject): boolean {
  return metadata.labels?.[MANAGED_BY] === MANAGER;
}

export function isDefinition({ kind }: KubeObject): boolean {
  return kind === "CustomResourceDefinition";
}

export function nameOf({ kind, metadata: { namespace, name } }: KubeObject): string {
  return `${kind} ${namespace === undefined ? "" : `${namespace}/`}${name}`;
}

function labeled<T extends KubeObject>(object: T): T {
  const labels = { ...object.metadata.labels, [MANAGED_BY]: MANAGER };
  return { ...object, metadata: { ...object.metadata, labels } };
}

/**
 * Returns the objects of the install manifest. The Namespace object is in a list of its own and gets no label, because other
 * things may use that namespace too.
 */
export function operatorObjects(image?: Image): {
  namespace: KubeObject[];
  objects: KubeObject[];
} {
  const text = readFileSync(join(ROOT, INSTALL_PATH), "utf8");
  const all = parseAllDocuments(image === undefined ? text : withImage(text, image)).map(
    (document) => document.toJS() as KubeObject,
  );
  return {
    namespace: all.filter(({ kind }) => kind === "Namespace"),
    objects: all.filter(({ kind }) => kind !== "Namespace").map(labeled),
  };
}

/** Returns the sample QuorateCluster. The fields of `storage` replace those in its `spec.storage`. */
export function sampleCluster(namespace: string, storage: object): KubeObject {
  const { metadata, spec, ...sample } = parse(
    readFileSync(join(ROOT, SAMPLE_PATH), "utf8"),
  ) as QuorateCluster;
  return labeled({
    ...sample,
    metadata: { ...metadata, namespace },
    spec: { ...spec, storage: { ...spec.storage, ...storage } },
  });
}

/**
 * Builds a Deployment in whose pod `quorate ctl` is connected to the sample cluster. It is not a bare pod, because a pod without
 * an owner would block drains.
 */
export function shellDeployment(namespace: string, image: string): KubeObject {
  const names = clusterNames(SAMPLE);
  const labels = { "app.kubernetes.io/name": SHELL };
  const variables = {
    ENDPOINTS: `https://${names.clientService}:2379`,
    CACERT: `${TLS_DIR}/ca.crt`,
    CERT: `${TLS_DIR}/tls.crt`,
    KEY: `${TLS_DIR}/tls.key`,
  };
  const container = {
    name: "shell",
    image,
    command: ["sleep", "infinity"],
    env: Object.entries(variables).map(([name, value]) => ({ name: `QUORATECTL_${name}`, value })),
    volumeMounts: [{ name: "tls", mountPath: TLS_DIR, readOnly: true }],
    resources: { requests: { cpu: "10m", memory: "64Mi" }, limits: { memory: "256Mi" } },
    securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: ["ALL"] } },
  };
  const pod = {
    automountServiceAccountToken: false,
    // As the first process of a container, sleep ignores SIGTERM.
    terminationGracePeriodSeconds: 1,
    securityContext: { runAsNonRoot: true, seccompProfile: { type: "RuntimeDefault" } },
    containers: [container],
    volumes: [{ name: "tls", secret: { secretName: names.clientTls } }],
  };
  return labeled({
    apiVersion: "apps/v1",
    kind: "Deployment",
    metadata: { name: SHELL, namespace },
    spec: { selector: { matchLabels: labels }, template: { metadata: { labels }, spec: pod } },
  });
}
