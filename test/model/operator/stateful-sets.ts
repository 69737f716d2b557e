/** The StatefulSet controller, as far as the policies `Parallel` and `OnDelete` need it. */
import { isDeepStrictEqual } from "node:util";
import {
  EVENT,
  PERSISTENT_VOLUME_CLAIM,
  POD,
  STATEFUL_SET,
} from "../../../operator/kube/resources.ts";
import {
  type Claim,
  type Pod,
  type StatefulSet,
  isReady,
  isTerminating,
} from "../../../operator/cluster/model/kube-types.ts";
import type { KubeObject } from "../../../operator/kube/api.ts";
import type { FakeApi } from "./fake-api/fake-api.ts";
import { timestamp } from "./fake-api/objects.ts";
import type { VirtualTime } from "./virtual-time.ts";
import { digestOf } from "../../../operator/base/digest.ts";

const EVERY_MS = 300;
const MANAGER = "statefulset-controller";

export class StatefulSets {
  /** Why admission rejects new pods; null if it does not. */
  rejection: string | null = null;
  readonly #api: FakeApi;
  readonly #time: VirtualTime;
  readonly #revisions = new Map<string, string>();
  /** While false, each pod has a node of its own from the beginning. */
  hasScheduler = false;

  constructor(api: FakeApi, time: VirtualTime) {
    this.#api = api;
    this.#time = time;
  }

  start(): void {
    const pass = (): void => {
      for (const set of this.#api.store.all(STATEFUL_SET))
        this.#sync(set as unknown as StatefulSet);
      this.#time.after(EVERY_MS, pass);
    };
    pass();
  }

  /** Digest of the template, computed once for each generation. */
  #revisionOf(set: StatefulSet): string {
    const key = `${set.metadata.uid} ${set.metadata.generation}`;
    const found = this.#revisions.get(key);
    if (found !== undefined) return found;
    const revision = `${set.metadata.name}-${digestOf(set.spec.template)}`;
    this.#revisions.set(key, revision);
    return revision;
  }

  #sync(set: StatefulSet): void {
    const { name, namespace = "" } = set.metadata;
    if (isTerminating(set)) return;
    const revision = this.#revisionOf(set);
    const all = (this.#api.store.all(POD) as Pod[]).filter(
      ({ metadata }) => metadata.namespace === namespace && metadata.name.startsWith(`${name}-`),
    );
    this.#adopt(set, all);
    const pods = new Map(all.map((pod) => [pod.metadata.name, pod]));
    for (let ordinal = 0; ordinal < set.spec.replicas; ordinal++) {
      const pod = `${name}-${ordinal}`;
      if (!pods.has(pod)) this.#create(set, pod, revision);
    }
    for (const pod of all) {
      const ordinal = Number(pod.metadata.name.slice(name.length + 1));
      if (ordinal >= set.spec.replicas && !isTerminating(pod))
        this.#api.store.delete(POD, { namespace, name: pod.metadata.name });
    }
    const status = {
      observedGeneration: set.metadata.generation ?? 1,
      updateRevision: revision,
      replicas: all.length,
      readyReplicas: all.filter(isReady).length,
    };
    if (!isDeepStrictEqual(status, set.status))
      this.#api.setStatus(STATEFUL_SET, { namespace, name }, status);
  }

  /** Adopts pods without an owner, which remain after the old StatefulSet was deleted with `Orphan`. */
  #adopt(set: StatefulSet, pods: readonly Pod[]): void {
    for (const pod of pods) {
      if ((pod.metadata.ownerReferences ?? []).length > 0) continue;
      const ref = { namespace: set.metadata.namespace ?? "", name: pod.metadata.name };
      this.#api.store.amend(POD, ref, ({ metadata }) => {
        metadata.ownerReferences = [ownerOf(set)];
      });
    }
  }

  /** Creates the claim before the pod. Waits while an old claim is being deleted. */
  #create(set: StatefulSet, name: string, revision: string): void {
    const { namespace = "" } = set.metadata;
    const claimName = `data-${name}`;
    const claim = this.#api.store.get(PERSISTENT_VOLUME_CLAIM, { namespace, name: claimName });
    if (claim !== null && isTerminating(claim)) return;
    const [template] = set.spec.volumeClaimTemplates ?? [];
    if (claim === null) {
      const made: Claim = {
        apiVersion: "v1",
        kind: "PersistentVolumeClaim",
        metadata: { ...template?.metadata, name: claimName, namespace },
        ...(template?.spec === undefined ? {} : { spec: template.spec }),
      };
      this.#api.store.create(PERSISTENT_VOLUME_CLAIM, made, MANAGER);
    }
    const { metadata, spec } = set.spec.template as Pick<Pod, "metadata" | "spec">;
    const volume = { name: "data", persistentVolumeClaim: { claimName } };
    const node = this.hasScheduler ? {} : { nodeName: `node-${name}` };
    const pod: Pod = {
      apiVersion: "v1",
      kind: "Pod",
      metadata: {
        name,
        namespace,
        labels: { ...metadata.labels, "controller-revision-hash": revision },
        annotations: { ...metadata.annotations },
        ownerReferences: [ownerOf(set)],
      },
      spec: { ...spec, ...node, volumes: [...(spec?.volumes ?? []), volume] },
    };
    if (this.rejection === null) this.#api.store.create(POD, pod, MANAGER);
    this.#record(set, name);
  }

  /** Successes are recorded only after a failure, which keeps the store small. */
  #record({ metadata: { name, namespace = "", uid } }: StatefulSet, pod: string): void {
    const { store } = this.#api;
    if (
      this.rejection === null &&
      store.get(EVENT, { namespace, name: `${pod}.FailedCreate` }) === null
    )
      return;
    const [reason, end] =
      this.rejection === null
        ? ["SuccessfulCreate", "successful"]
        : ["FailedCreate", `failed error: ${this.rejection}`];
    const event = {
      apiVersion: "events.k8s.io/v1",
      kind: "Event",
      metadata: { namespace, name: `${pod}.${reason}` },
      regarding: { uid },
      reason,
      note: `create Pod ${pod} in StatefulSet ${name} ${end}`,
      deprecatedLastTimestamp: timestamp(this.#time.wall()),
    };
    store.apply(EVENT, event, MANAGER);
  }
}

function ownerOf({
  apiVersion,
  kind,
  metadata,
}: KubeObject): NonNullable<KubeObject["metadata"]["ownerReferences"]>[number] {
  return {
    apiVersion,
    kind,
    name: metadata.name,
    uid: metadata.uid ?? "",
    controller: true,
    blockOwnerDeletion: true,
  };
}
