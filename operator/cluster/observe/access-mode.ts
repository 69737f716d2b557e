/**
 * Chooses the access mode for the volumes of a new cluster. Provisioned volumes get ReadWriteOnce. Before Kubernetes 1.32, the
 * kubelet does not apply `fsGroup` to a ReadWriteOncePod volume of a CSI driver with the default `fsGroupPolicy`, so no member
 * could write there. A member locks its data directory, so it does not need the stricter mode.
 */
import { type KubeApi, KubeError, type KubeObject } from "../../kube/api.ts";
import { PERSISTENT_VOLUME, STORAGE_CLASS } from "../../kube/resources.ts";
import { type AccessMode, givenAccessMode } from "../model/access-mode.ts";
import type { StorageClass } from "../model/kube-types.ts";
import type { ObservedState } from "../model/observed-state.ts";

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
 * Resolves to ReadWriteOncePod if an administrator has made a free volume of the class with that mode. Otherwise resolves to
 * ReadWriteOnce, also if the operator may not read classes. An undefined `className` means the default class.
 */
export async function chooseAccessMode(
  kube: KubeApi,
  className: string | undefined,
): Promise<AccessMode> {
  try {
    return (await needsReadWriteOncePod(kube, className)) ? "ReadWriteOncePod" : "ReadWriteOnce";
  } catch (thrown) {
    if (thrown instanceof KubeError && thrown.code === "forbidden") return "ReadWriteOnce";
    throw thrown;
  }
}

async function needsReadWriteOncePod(
  kube: KubeApi,
  className: string | undefined,
): Promise<boolean> {
  const { items: classes } = await kube.list<StorageClass>(STORAGE_CLASS, CLUSTER_WIDE);
  const name = className ?? defaultClassOf(classes)?.metadata.name ?? "";
  const { provisioner = NO_PROVISIONER } =
    classes.find((each) => each.metadata.name === name) ?? {};
  if (provisioner !== NO_PROVISIONER) return false;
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
