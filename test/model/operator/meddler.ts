/**
 * People and their tools: they delete, prune, strip, recreate and refuse objects at random. They stop short of what no operator
 * could survive, such as stopping the pods whose claims they have deleted.
 */
import { sleep } from "../../../src/process/time.ts";
import { isTerminating } from "../../../operator/cluster/model/kube-types.ts";
import {
  KubeError,
  type KubeObject,
  type ObjectRef,
  type Resource,
} from "../../../operator/kube/api.ts";
import {
  NETWORK_POLICY,
  PERSISTENT_VOLUME_CLAIM,
  POD,
  POD_DISRUPTION_BUDGET,
  QUORATE_CLUSTER,
  STATEFUL_SET,
} from "../../../operator/kube/resources.ts";
import type { Call } from "./fake-api/faults.ts";
import { OLD_TASK } from "./judge-meddling.ts";
import { asFrom, backUpNamespace, restoreNamespace } from "./namespace-backup.ts";
import { CLUSTER } from "./sandbox.ts";
import type { Scene } from "./themes.ts";
import { NAMESPACE } from "./world.ts";

interface Item {
  readonly resource: Resource;
  readonly object: KubeObject;
}

const READS: ReadonlySet<Call["verb"]> = new Set(["get", "list", "watch", "discover", "logs"]);
/** Members run without these. */
const AUXILIARY = [NETWORK_POLICY, POD_DISRUPTION_BUDGET];
const CA = `${CLUSTER}-ca`;
const GONE_MS = 10 * 60_000;

export class Meddler {
  readonly #scene: Scene;
  /** Until when writes are refused, by the plural of the kind. */
  readonly refused: Map<string, number> = new Map();
  /** Called with each object that is deleted for good. */
  onDelete: (object: KubeObject) => void = () => {};

  constructor(scene: Scene) {
    this.#scene = scene;
    const { api, time } = scene.sandbox;
    scene.chaos.isFragile = () => this.#isFragile();
    api.faults.hook = ({ verb, resource, name }, when) => {
      if (when === "after" || READS.has(verb)) return;
      if ((this.refused.get(resource) ?? 0) > time.now())
        throw new KubeError("forbidden", `a policy denies ${resource} "${name}"`, { status: 403 });
    };
  }

  /** Any object but the cluster, its claims and its CA. */
  delete(): void {
    const item = this.#pick((each) => this.#isExpendable(each) && each.object.metadata.name !== CA);
    if (item === undefined) return;
    const propagation = this.#scene.random.chance(0.3) ? "Orphan" : "Background";
    this.#note(item, `is deleted (${propagation})`);
    this.onDelete(item.object);
    this.#scene.sandbox.api.store.delete(item.resource, refTo(item), { propagation });
  }

  /** `kubectl delete pvc`, of all claims or of some. */
  deleteClaims(): void {
    const { sandbox, random } = this.#scene;
    const voters = this.#wholeVoters();
    // A pod that the operator is deleting at this moment takes its claim along.
    if (voters === 0 || (voters < 3 && sandbox.journal?.operation !== null)) return;
    const share = random.chance(0.6) ? 1 : 0.5;
    for (const item of this.#items().filter(isClaim)) {
      if (!random.chance(share)) continue;
      this.#note(item, "is deleted");
      sandbox.api.store.delete(item.resource, refTo(item));
    }
  }

  /** Argo CD deletes what has its tracking label, no owner, and no place in git. */
  prune(): void {
    for (const item of this.#items()) {
      const { name, labels, annotations, ownerReferences = [] } = item.object.metadata;
      if (labels?.["app.kubernetes.io/instance"] !== CLUSTER || ownerReferences.length > 0)
        continue;
      if (annotations?.["argocd.argoproj.io/sync-options"]?.includes("Prune=false")) continue;
      if (isClaim(item) || name === CA)
        this.#scene.judges.breach("pruning", `${name} is not protected`);
      else if (this.#isExpendable(item)) {
        this.#note(item, "is pruned");
        this.onDelete(item.object);
        this.#scene.sandbox.api.store.delete(item.resource, refTo(item));
      }
    }
  }

  /** Takes away the owners of an object, and the status of a custom resource. */
  strip(): void {
    const item = this.#pick(() => true);
    if (item === undefined) return;
    this.#note(item, "is stripped");
    this.#scene.sandbox.api.store.amend(item.resource, refTo(item), (object) => {
      delete object.metadata.ownerReferences;
      if (item.resource.group === QUORATE_CLUSTER.group) delete object.status;
    });
  }

  /** `kubectl replace --force` with a copy of the object. Tasks and backups may come from git, without annotations. */
  recreate(): void {
    const { sandbox, random } = this.#scene;
    const isRequest = ({ resource }: Item): boolean => resource.group === QUORATE_CLUSTER.group;
    const onlyRequests = random.chance(0.5);
    const item = this.#pick(
      (each) =>
        this.#isExpendable(each) &&
        each.resource.kind !== POD.kind &&
        each.object.metadata.finalizers === undefined &&
        (!onlyRequests || isRequest(each)),
    );
    if (item === undefined) return;
    const isFromGit = isRequest(item) && random.chance(0.5);
    this.#note(item, `is recreated${isFromGit ? " from git" : ""}`);
    if (isFromGit) this.onDelete(item.object);
    sandbox.api.store.delete(item.resource, refTo(item));
    sandbox.api.store.create(item.resource, manifestOf(item.object, isFromGit), "person");
  }

  /** An admission policy denies all writes of one kind: for a while, or until the end if members do without it. */
  refuse(): void {
    const { sandbox, random, chaos } = this.#scene;
    const isLasting = random.chance(0.5);
    const item = this.#pick(
      ({ resource }) => AUXILIARY.some(({ kind }) => kind === resource.kind) === isLasting,
    );
    if (item === undefined) return;
    const forMs = isLasting ? Infinity : random.between(5_000, 120_000);
    chaos.note(`${item.resource.plural} are refused for ${forMs} ms`);
    this.refused.set(item.resource.plural, sandbox.time.now() + forMs);
    if (isLasting) sandbox.api.store.delete(item.resource, refTo(item));
  }

  /** Deletes the cluster and applies it again with an old restore task, sometimes after deleting the claims of a majority. */
  async reapply(): Promise<void> {
    const { sandbox, random, chaos, judges } = this.#scene;
    if (this.#isFragile()) return;
    const { store } = sandbox.api;
    const manifest = manifestOf(sandbox.cluster, true);
    const voters = sandbox.journal?.operation === null ? this.#wholeVoters() : 0;
    const losesQuorum = voters >= 3 && voters === sandbox.journal?.size && random.chance(0.5);
    const propagation = !losesQuorum && random.chance(0.3) ? "Orphan" : "Background";
    chaos.note(`the cluster is deleted (${propagation})`);
    store.delete(QUORATE_CLUSTER, { namespace: NAMESPACE, name: CLUSTER }, { propagation });
    await this.#gone(losesQuorum ? [QUORATE_CLUSTER, STATEFUL_SET, POD] : [QUORATE_CLUSTER]);
    const lost = losesQuorum
      ? this.#items()
          .filter(isClaim)
          .slice(Math.floor(voters / 2))
      : [];
    for (const item of lost) {
      this.#note(item, "is deleted");
      store.delete(item.resource, refTo(item));
    }
    await sleep(sandbox.time, random.between(0, 20_000));
    chaos.note("the cluster is applied again");
    judges.startAnew();
    store.create(QUORATE_CLUSTER, manifest, "person");
    sandbox.restores.snapshot = [...judges.acknowledged];
    const from = { pvc: { claimName: "shelf", path: "old.db" } };
    sandbox.task(`${OLD_TASK}${chaos.log.length}`, {
      restore: { from, acknowledgeDataLoss: true },
    });
  }

  /** Velero backs up the namespace with its volumes, and restores it, sometimes under another name. */
  async restoreNamespace(): Promise<void> {
    const { sandbox, chaos, random } = this.#scene;
    if (this.#isFragile()) return;
    const isCopy = random.chance(0.3) && sandbox.world.lineages.size > 0;
    chaos.note(`the namespace is restored${isCopy ? " under another name" : ""}`);
    const backup = backUpNamespace(sandbox);
    const restored = isCopy ? asFrom("origin", sandbox, backup) : backup;
    await restoreNamespace(sandbox, restored, (ms) => sleep(sandbox.time, ms));
  }

  /** Deletes the claim and the pod that `RetainedClaim` names, as its message says. */
  followAdvice(): void {
    const { api, cluster } = this.#scene.sandbox;
    const advice = cluster?.status?.conditions?.find(({ reason }) => reason === "RetainedClaim");
    const [, name, id] =
      /the claim data-(\S+) has the data of member (\w+)/.exec(advice?.message ?? "") ?? [];
    // The status may be older than the claim.
    if (name === undefined || this.#scene.sandbox.world.report(name)?.memberId !== id) return;
    this.#scene.chaos.note(`the claim and the pod of ${name} are deleted, as the status says`);
    api.store.delete(PERSISTENT_VOLUME_CLAIM, { namespace: NAMESPACE, name: `data-${name}` });
    api.store.delete(POD, { namespace: NAMESPACE, name });
  }

  async #gone(kinds: readonly Resource[]): Promise<void> {
    const { api, time } = this.#scene.sandbox;
    const end = time.now() + GONE_MS;
    while (time.now() < end && kinds.some((kind) => api.store.all(kind).length > 0))
      await sleep(time, 500);
  }

  /** Whether data would go with a pod. */
  #isFragile(): boolean {
    return this.#scene.sandbox.api.store.all(PERSISTENT_VOLUME_CLAIM).some(isTerminating);
  }

  #isExpendable(item: Item): boolean {
    const { kind } = item.resource;
    if (isClaim(item) || kind === QUORATE_CLUSTER.kind) return false;
    return (kind !== POD.kind && kind !== STATEFUL_SET.kind) || !this.#isFragile();
  }

  /** The number of voters if all of them run and stay; otherwise 0. */
  #wholeVoters(): number {
    const { world, api, journal } = this.#scene.sandbox;
    const voters =
      [...world.lineages.values()].find(({ leader }) => leader !== null)?.seats.length ?? 0;
    const sets = api.store.all(STATEFUL_SET).filter((set) => !isTerminating(set));
    const owners = new Set(sets.map(({ metadata }) => metadata.uid));
    const stay = api.store
      .all(POD)
      .every((pod) => !isTerminating(pod) && owners.has(pod.metadata.ownerReferences?.[0]?.uid));
    const isRestoring = journal?.operation?.type === "Restore";
    return stay && !isRestoring && !this.#isFragile() && world.isWhole(voters) ? voters : 0;
  }

  #items(): Item[] {
    return this.#scene.sandbox.api.store
      .everything()
      .filter(({ object }) => object.metadata.namespace === NAMESPACE && !isTerminating(object));
  }

  #pick(isWanted: (item: Item) => boolean): Item | undefined {
    const items = this.#items().filter(isWanted);
    return items[this.#scene.random.between(0, Math.max(1, items.length))];
  }

  #note({ resource, object }: Item, what: string): void {
    this.#scene.chaos.note(`${resource.kind} ${object.metadata.name} ${what}`);
  }
}

function isClaim({ resource, object }: Item): boolean {
  return resource.kind === PERSISTENT_VOLUME_CLAIM.kind && object.metadata.name.startsWith("data-");
}

function refTo({ object }: Item): ObjectRef {
  return { namespace: NAMESPACE, name: object.metadata.name };
}

/** Without UID, owners and status. */
function manifestOf(object: KubeObject & { status?: unknown }, isFromGit: boolean): KubeObject {
  const { status: _status, metadata, ...rest } = object;
  const { name, labels = {}, annotations = {} } = metadata;
  const copied = isFromGit ? {} : { labels, annotations };
  return { ...rest, metadata: { name, namespace: NAMESPACE, ...copied } };
}
