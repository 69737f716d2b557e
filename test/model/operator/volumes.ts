/** A storage provider: binds claims, and resizes and modifies their volumes. */
import {
  CSI_DRIVER,
  PERSISTENT_VOLUME,
  PERSISTENT_VOLUME_CLAIM,
  STORAGE_CLASS,
} from "../../../operator/kube/resources.ts";
import type { Claim } from "../../../operator/cluster/model/kube-types.ts";
import { quantityOf } from "../../../operator/api/quantity.ts";
import type { FakeApi } from "./fake-api/fake-api.ts";
import { volumeOn } from "./scheduler.ts";
import type { VirtualTime } from "./virtual-time.ts";

const EVERY_MS = 500;
/** Claims without a storage class get this one. */
const DEFAULT_CLASS = "standard";
/** An administrator has made volumes with this class name, which needs no StorageClass. */
const STATIC_CLASS = "manual";
/** The provisioner of the default class. */
const CSI = "csi.example.org";
/** A provisioner that is no CSI driver, and rejects ReadWriteOncePod. */
export const LOCAL_PATH = "rancher.io/local-path";

export class Volumes {
  /** The size in bytes above which no volume can grow. */
  largest: number = Infinity;
  /** While true, volumes neither grow nor change their attributes. */
  isSlow: boolean = false;
  /** The nodes that can mount the volume of a claim; empty: all. A volume keeps its first nodes. */
  nodesOf: (claim: string) => readonly string[] = () => [];
  readonly #api: FakeApi;
  readonly #time: VirtualTime;

  constructor(api: FakeApi, time: VirtualTime) {
    this.#api = api;
    this.#time = time;
  }

  start(): void {
    const standard = {
      apiVersion: "storage.k8s.io/v1",
      kind: "StorageClass",
      metadata: {
        name: DEFAULT_CLASS,
        annotations: { "storageclass.kubernetes.io/is-default-class": "true" },
      },
      provisioner: CSI,
      allowVolumeExpansion: true,
    };
    const driver = { apiVersion: "storage.k8s.io/v1", kind: "CSIDriver", metadata: { name: CSI } };
    this.#api.store.create(CSI_DRIVER, driver, "kube-apiserver");
    this.#api.store.create(STORAGE_CLASS, standard, "kube-apiserver");
    const pass = (): void => {
      for (const claim of this.#api.store.all(PERSISTENT_VOLUME_CLAIM) as Claim[])
        this.#sync(claim);
      this.#time.after(EVERY_MS, pass);
    };
    pass();
  }

  /** Ties members' volumes to their nodes, and all others to `node`. */
  makeLocal(node: string): void {
    this.nodesOf = (claim) => [claim.startsWith("data-") ? claim.replace("data", "node") : node];
  }

  #place({ metadata: { namespace = "", name, uid }, spec }: Claim): void {
    const nodes = spec?.volumeName === undefined ? this.nodesOf(name) : [];
    if (nodes.length === 0) return;
    const volumeName = `pvc-${uid}`;
    this.#api.store.create(PERSISTENT_VOLUME, volumeOn(volumeName, nodes), "provisioner");
    this.#api.store.amend(PERSISTENT_VOLUME_CLAIM, { namespace, name }, (object) => {
      object.spec = { ...object.spec, volumeName };
    });
  }

  #sync(claim: Claim): void {
    this.#place(claim);
    const next = this.#next(claim);
    if (next === null) return;
    const { namespace = "", name } = claim.metadata;
    this.#api.store.amend(PERSISTENT_VOLUME_CLAIM, { namespace, name }, (object) => {
      const { spec = {} } = object;
      if (next.phase === "Bound")
        object.spec = { ...spec, storageClassName: spec["storageClassName"] ?? DEFAULT_CLASS };
      object.status = next;
    });
  }

  /** The new status; null if it is up to date. */
  #next({ spec, status }: Claim): NonNullable<Claim["status"]> | null {
    const asked = spec?.resources?.requests?.storage ?? "1Gi";
    const attributes = spec?.volumeAttributesClassName;
    const current =
      attributes === undefined ? {} : { currentVolumeAttributesClassName: attributes };
    const ofClass = { namespace: null, name: spec?.storageClassName ?? DEFAULT_CLASS };
    const found = this.#api.store.get(STORAGE_CLASS, ofClass) as { provisioner?: string } | null;
    const isRejected =
      found?.provisioner === LOCAL_PATH && spec?.accessModes?.includes("ReadWriteOncePod") === true;
    const hasVolumes = ofClass.name === STATIC_CLASS || (found !== null && !isRejected);
    if (status?.phase !== "Bound" && !hasVolumes)
      return status === undefined ? { phase: "Pending" } : null;
    if (status?.phase !== "Bound")
      return { phase: "Bound", capacity: { storage: asked }, ...current };
    if (this.isSlow) return null;
    const isSmall = quantityOf(status.capacity?.storage ?? 0) < quantityOf(asked);
    if (isSmall && quantityOf(asked) > this.largest) {
      if (status.allocatedResources?.storage === asked) return null;
      return {
        ...status,
        allocatedResources: { storage: asked },
        allocatedResourceStatuses: { storage: "ControllerResizeInfeasible" },
      };
    }
    if (!isSmall && status.currentVolumeAttributesClassName === attributes) return null;
    return {
      phase: "Bound",
      capacity: { storage: isSmall ? asked : (status.capacity?.storage ?? asked) },
      ...current,
    };
  }
}
