/**
 * Chooses the access mode for the volumes of a new cluster. ReadWriteOncePod is preferred, because it keeps two pods from
 * mounting the same volume, but not every StorageClass supports it.
 */
import { type KubeApi, KubeError, type KubeObject } from "../../kube/api.ts";
import { CSI_DRIVER, PERSISTENT_VOLUME, STORAGE_CLASS } from "../../kube/resources.ts";
import { type AccessMode, givenAccessMode } from "../model/access-mode.ts";
import type { ObservedState } from "../model/observed-state.ts";

interface StorageClass extends KubeObject {
  readonly provisioner?: string;
}

interface Volume extends KubeObject {
  readonly spec?: { readonly storageClassName?: string; readonly accessModes?: readonly string[] };
  readonly status?: { readonly phase?: string };
}

const DEFAULT_CLASS_ANNOTATIONS = [
  "storageclass.kubernetes.io/is-default-class",
  "storageclass.beta.kubernetes.io/is-default-class",
];
/** The provisioner of a StorageClass whose volumes an administrator creates by hand. */
const NO_PROVISIONER = "kubernetes.io/no-provisioner";
const CLUSTER_WIDE = { namespace: null } as const;

/**
 * Resolves to the mode with which a cluster is created, or to undefined once the cluster has a journal. The operator chooses only
 * if neither the spec nor an existing StatefulSet or volume determines the mode.
 */
export async function firstAccessMode(
  kube: KubeApi,
  observed: Pick<ObservedState, "cluster" | "journal" | "statefulSet" | "claims">,
): Promise<AccessMode | undefined> {
  if (observed.journal !== null) return undefined;
  const { storageClassName } = observed.cluster.spec.storage;
  return givenAccessMode(observed) ?? (await chooseAccessMode(kube, storageClassName));
}

/**
 * Resolves to ReadWriteOncePod if the class is known to support that mode. Otherwise resolves to ReadWriteOnce, which every
 * provisioner supports. That is also the result if the class does not exist yet, or if the operator may not read classes. An
 * undefined `className` means the default class.
 */
export async function chooseAccessMode(
  kube: KubeApi,
  className: string | undefined,
): Promise<AccessMode> {
  try {
    return (await supportsReadWriteOncePod(kube, className)) ? "ReadWriteOncePod" : "ReadWriteOnce";
  } catch (thrown) {
    if (thrown instanceof KubeError && thrown.code === "forbidden") return "ReadWriteOnce";
    throw thrown;
  }
}

async function supportsReadWriteOncePod(
  kube: KubeApi,
  className: string | undefined,
): Promise<boolean> {
  const { items: classes } = await kube.list<StorageClass>(STORAGE_CLASS, CLUSTER_WIDE);
  const name = className ?? defaultClassOf(classes)?.metadata.name ?? "";
  const { provisioner = NO_PROVISIONER } =
    classes.find((each) => each.metadata.name === name) ?? {};
  if (provisioner !== NO_PROVISIONER) {
    // Among provisioners, only CSI drivers support the mode.
    const { items: drivers } = await kube.list(CSI_DRIVER, CLUSTER_WIDE);
    return drivers.some(({ metadata }) => metadata.name === provisioner);
  }
  // An existing volume binds to a claim only if the volume lists the claim's access mode.
  const { items: volumes } = await kube.list<Volume>(PERSISTENT_VOLUME, CLUSTER_WIDE);
  return volumes.some(
    ({ spec, status }) =>
      status?.phase === "Available" &&
      (spec?.storageClassName ?? "") === name &&
      spec?.accessModes?.includes("ReadWriteOncePod") === true,
  );
}

/**
 * Returns the default class. If there are several, Kubernetes takes the newest, and breaks a tie by name. `classes` is already
 * sorted by name, like every list from the API server.
 */
function defaultClassOf(classes: readonly StorageClass[]): StorageClass | undefined {
  const created = ({ metadata }: StorageClass): string => metadata.creationTimestamp ?? "";
  return classes
    .filter(({ metadata }) =>
      DEFAULT_CLASS_ANNOTATIONS.some((key) => metadata.annotations?.[key] === "true"),
    )
    .toSorted((a, b) => created(b).localeCompare(created(a)))[0];
}
