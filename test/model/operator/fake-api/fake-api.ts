/**
 * A `KubeApi` in memory, as faithful as the operator can tell: the tests in test/model/operator/contract run against it and
 * against a real kube-apiserver. Besides the API it has the garbage collector and nothing else: only Quorate's resources get
 * defaults, and no StatefulSet controller creates pods. Tests play those parts through `as`.
 */
import type { Duplex } from "node:stream";
import { NAMESPACE, POD } from "../../../../operator/kube/resources.ts";
import {
  type CreateOptions,
  type DeleteOptions,
  type KubeApi,
  KubeError,
  type KubeExtras,
  type KubeObject,
  type ListOptions,
  type ObjectList,
  type LogOptions,
  type ObjectRef,
  type PatchOptions,
  type Preconditions,
  type Resource,
  type WatchEvent,
  type WatchRequest,
} from "../../../../operator/kube/api.ts";
import { objectPath } from "../../../../operator/kube/paths.ts";
import type { PolicyRule } from "../../../../operator/api/rbac.ts";
import type { Time } from "../../../../src/process/time.ts";
import { Collector } from "./collector.ts";
import { Disruptions } from "./disruptions.ts";
import { type Call, Faults } from "./faults.ts";
import { BUILT_IN, type Kind } from "./kinds.ts";
import { type Stored, kindKey, refOf } from "./objects.ts";
import { matcherOf } from "./selectors.ts";
import { judge } from "./permissions.ts";
import { Store } from "./store.ts";
import type { Watches } from "./watches.ts";

const OPERATOR = "quorate-operator";

export interface FakeOptions {
  readonly time: Time;
  /** Custom resources, in addition to the built-in kinds. */
  readonly kinds?: readonly Kind[];
  /** Existing namespaces; "default" unless given. */
  readonly namespaces?: readonly string[];
  /** The operator's permissions; everything unless given. */
  readonly rules?: readonly PolicyRule[];
}

/** The fake API server, with controls for tests. */
export class FakeApi {
  readonly store: Store;
  readonly faults: Faults;
  readonly disruptions: Disruptions;
  /** The client that the operator uses. */
  readonly operator: FakeClient;
  /** Connects to a port of a pod, by "NAME:PORT". */
  readonly servers: Map<string, () => Duplex> = new Map();
  readonly #logs = new Map<string, string>();
  readonly #rules: readonly PolicyRule[] | null;

  constructor({ time, kinds = [], namespaces = ["default"], rules }: FakeOptions) {
    this.#rules = rules ?? null;
    this.store = new Store(time, [...BUILT_IN, ...kinds]);
    this.faults = new Faults(time);
    this.disruptions = new Disruptions(this.store, time);
    this.operator = this.as(OPERATOR);
    const collector = new Collector(this.store, time);
    collector.start();
    for (const name of namespaces) {
      const object = { apiVersion: "v1", kind: "Namespace", metadata: { name } };
      this.store.create(NAMESPACE, object, "kube-apiserver");
    }
  }

  /** Throws if this caller lacks the permission. */
  authorize(manager: string, verb: Call["verb"], resource: Resource): void {
    if (this.#rules !== null && manager === OPERATOR) judge(this.#rules, verb, resource);
  }

  /** A client for another field manager: a user, a controller, a kubelet. Faults affect it only if they name it. */
  as(manager: string): FakeClient {
    return new FakeClient(this, manager);
  }

  /** Controls to break, delay or expire watches. */
  get watches(): Watches {
    return this.store.watches;
  }

  /** Writes a status, as the controller of a built-in kind does. */
  setStatus(resource: Resource, ref: ObjectRef, status: object): void {
    const object = this.store.get(resource, ref);
    if (object === null) throw new Error(`${resource.kind} ${ref.name} is not there`);
    this.store.update(resource, { ...object, status: { ...status } } as Stored, "test", true);
  }

  /** Sets the log text that `logs` returns. */
  setLog(ref: ObjectRef, text: string): void {
    this.#logs.set(`${ref.namespace}/${ref.name}`, text);
  }

  log(ref: ObjectRef): string {
    return this.#logs.get(`${ref.namespace}/${ref.name}`) ?? "";
  }
}

export class FakeClient implements KubeApi, KubeExtras {
  readonly #fake: FakeApi;
  readonly #manager: string;

  constructor(fake: FakeApi, manager: string) {
    this.#fake = fake;
    this.#manager = manager;
  }

  get<T extends KubeObject>(resource: Resource, ref: ObjectRef): Promise<T | null> {
    return this.#call(
      "get",
      resource,
      ref,
      (store) => store.get(resource, ref) as unknown as T | null,
    );
  }

  list<T extends KubeObject>(resource: Resource, options: ListOptions): Promise<ObjectList<T>> {
    return this.#call("list", resource, { namespace: options.namespace, name: "" }, (store) => ({
      items: store
        .all(resource)
        .filter(matcherOf(options))
        .map((each) =>
          options.managedFields === true ? store.withManagedFields(resource, each) : each,
        ) as unknown as T[],
      resourceVersion: store.revision,
    }));
  }

  create<T extends KubeObject>(
    resource: Resource,
    object: T,
    { dryRun = false }: CreateOptions = {},
  ): Promise<T> {
    return this.#call(
      "create",
      resource,
      refOf(resource, object),
      (store) => store.create(resource, object, this.#manager, dryRun) as unknown as T,
    );
  }

  update<T extends KubeObject>(resource: Resource, object: T): Promise<T> {
    return this.#call("update", resource, refOf(resource, object), (store) => {
      if (object.metadata.resourceVersion === undefined) {
        throw new KubeError("invalid", "an update needs metadata.resourceVersion");
      }
      return store.update(resource, object, this.#manager) as unknown as T;
    });
  }

  apply<T extends KubeObject>(resource: Resource, object: KubeObject): Promise<T> {
    return this.#call(
      "apply",
      resource,
      refOf(resource, object),
      (store) => store.apply(resource, object, this.#manager) as unknown as T,
    );
  }

  applyStatus(resource: Resource, object: KubeObject): Promise<void> {
    return this.#call("applyStatus", resource, refOf(resource, object), (store) => {
      store.apply(resource, object, this.#manager, true);
    });
  }

  mergePatch<T extends KubeObject>(
    resource: Resource,
    ref: ObjectRef,
    patch: object,
    { dryRun = false, subresource }: PatchOptions = {},
  ): Promise<T> {
    return this.#call(subresource === "resize" ? "resize" : "patch", resource, ref, (store) => {
      // The admission plugin OwnerReferencesPermissionEnforcement, which OpenShift turns on.
      if ((patch as Partial<KubeObject>).metadata?.ownerReferences !== undefined)
        this.#fake.authorize(this.#manager, "delete", resource);
      return store.mergePatch(resource, ref, patch, this.#manager, dryRun) as unknown as T;
    });
  }

  delete(resource: Resource, ref: ObjectRef, options: DeleteOptions = {}): Promise<boolean> {
    return this.#call("delete", resource, ref, (store) => store.delete(resource, ref, options));
  }

  evict(ref: ObjectRef, preconditions: Preconditions = {}): Promise<void> {
    return this.#call("evict", POD, ref, () => this.#fake.disruptions.evict(ref, preconditions));
  }

  async *watch(
    resource: Resource,
    request: WatchRequest,
    signal: AbortSignal,
  ): AsyncGenerator<WatchEvent> {
    const { namespace } = request;
    const stream = await this.#call("watch", resource, { namespace, name: "" }, (store) => {
      const present = store.all(resource).filter(matcherOf(request));
      return store.watches.open(kindKey(resource), request, present);
    });
    const end = (): void => stream.end(null);
    signal.addEventListener("abort", end, { once: true });
    if (signal.aborted) end();
    try {
      for (;;) {
        const event = await stream.next();
        if (event === null || signal.aborted) return;
        yield event;
      }
    } finally {
      signal.removeEventListener("abort", end);
      stream.close();
    }
  }

  serves(resource: Resource): Promise<boolean> {
    return this.#call("discover", resource, { namespace: null, name: "" }, (store) =>
      store.serves(resource),
    );
  }

  async *logs(
    ref: ObjectRef,
    _options: LogOptions,
    _signal: AbortSignal,
  ): AsyncGenerator<Uint8Array> {
    const text = await this.#call("logs", POD, ref, () => this.#fake.log(ref));
    yield Buffer.from(text);
  }

  /** The modeled pods have no network. A test may connect one to a server of its own. */
  portForward({ name }: ObjectRef, port: number): Promise<Duplex> {
    const server = this.#fake.servers.get(`${name}:${port}`);
    if (server !== undefined) return Promise.resolve(server());
    return Promise.reject(new KubeError("unavailable", `port ${port} of ${name} does not answer`));
  }

  /** Checks the path as the real client does, always answers asynchronously, and applies faults before and after the call. */
  async #call<T>(
    verb: Call["verb"],
    resource: Resource,
    { namespace, name }: ObjectRef,
    act: (store: Store) => T,
  ): Promise<T> {
    if (REF_NEEDED.has(verb)) objectPath(resource, { namespace, name });
    const call = { verb, resource: resource.plural, namespace, name, manager: this.#manager };
    await this.#fake.faults.pass(call, "before");
    this.#fake.authorize(this.#manager, verb, resource);
    const answer = act(this.#fake.store);
    await this.#fake.faults.pass(call, "after");
    return answer;
  }
}

const REF_NEEDED = new Set<string>([
  "get",
  "update",
  "apply",
  "applyStatus",
  "patch",
  "delete",
  "evict",
  "logs",
]);
