/** The client for the Kubernetes API server, which the operator and the kubectl plugin use. `api.ts` documents its methods. */
import type { Duplex } from "node:stream";
import { FIELD_MANAGER, POD, apiVersion } from "./resources.ts";
import type { Time } from "../../src/process/time.ts";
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
} from "./api.ts";
import type { Credentials } from "./credentials.ts";
import { collectionPath, groupPath, objectPath } from "./paths.ts";
import { type CallReport, Transport, unreachableError } from "./transport.ts";
import { watchEvents, withoutManagedFields } from "./watch-stream.ts";

const TIMEOUT_MS = 30_000;
const PAGE_ITEMS = 500;
/**
 * A watch ends after this time without a byte, since its connection may be dead. Most API servers send a bookmark each minute.
 */
const WATCH_SILENCE_MS = 150_000;
const APPLY_PATCH_TYPE = "application/apply-patch+yaml";
const MERGE_PATCH_TYPE = "application/merge-patch+json";

export interface ClientOptions {
  readonly credentials: Credentials;
  readonly time: Time;
  readonly userAgent: string;
  /** Called after each request, for metrics. */
  readonly onCall?: (report: CallReport) => void;
  /** Deadline of each call; 30 s by default. */
  readonly timeoutMs?: number;
  /** How long a watch may receive nothing; 150 s by default. */
  readonly silenceMs?: number;
  /** Defaults to the operator's field manager. */
  readonly fieldManager?: string;
}

interface Page {
  readonly items?: readonly KubeObject[];
  readonly metadata: { readonly resourceVersion?: string; readonly continue?: string };
}

export class KubeClient implements KubeApi, KubeExtras {
  readonly #transport: Transport;
  readonly #silenceMs: number;
  readonly #fieldManager: string;

  constructor(options: ClientOptions) {
    const { credentials, time, userAgent, timeoutMs = TIMEOUT_MS } = options;
    const { onCall = (): void => {} } = options;
    this.#silenceMs = options.silenceMs ?? WATCH_SILENCE_MS;
    this.#fieldManager = options.fieldManager ?? FIELD_MANAGER;
    this.#transport = new Transport({ credentials, time, timeoutMs, userAgent, onCall });
  }

  async get<T extends KubeObject>(resource: Resource, ref: ObjectRef): Promise<T | null> {
    const path = objectPath(resource, ref);
    const call = this.#transport.call({ method: "GET", path, ...metricLabels("get", resource) });
    return call.then((body) => asObject<T>(body), ifNotFound(ref, null));
  }

  async list<T extends KubeObject>(
    resource: Resource,
    options: ListOptions,
  ): Promise<ObjectList<T>> {
    try {
      return await this.#listAllPages<T>(resource, options, PAGE_ITEMS);
    } catch (thrown) {
      if (!(thrown instanceof KubeError) || thrown.code !== "expired") throw thrown;
      // The revision of the first page was compacted: read everything in one page.
      return await this.#listAllPages<T>(resource, options, null);
    }
  }

  async #listAllPages<T extends KubeObject>(
    resource: Resource,
    options: ListOptions,
    pageItems: number | null,
  ): Promise<ObjectList<T>> {
    const items: T[] = [];
    let continueToken: string | undefined;
    for (;;) {
      const page = (await this.#transport.call({
        method: "GET",
        path: collectionPath(resource, options.namespace),
        query: {
          ...selectors(options),
          limit: pageItems === null ? undefined : String(pageItems),
          continue: continueToken,
        },
        ...metricLabels("list", resource),
      })) as Page;
      for (const each of page.items ?? []) {
        const item = withKind(resource, each as T);
        items.push(options.managedFields === true ? item : withoutManagedFields(item));
      }
      const { resourceVersion = "", continue: next = "" } = page.metadata;
      if (next === "" || items.length >= (options.enoughItems ?? Infinity))
        return { items, resourceVersion };
      continueToken = next;
    }
  }

  async create<T extends KubeObject>(
    resource: Resource,
    object: T,
    { dryRun = false }: CreateOptions = {},
  ): Promise<T> {
    const path = collectionPath(resource, namespaceOf(resource, object));
    const query = { fieldManager: this.#fieldManager, ...(dryRun ? { dryRun: "All" } : {}) };
    const labels = metricLabels("create", resource);
    return asObject(
      await this.#transport.call({ method: "POST", path, query, body: object, ...labels }),
    );
  }

  async update<T extends KubeObject>(resource: Resource, object: T): Promise<T> {
    if (object.metadata.resourceVersion === undefined) {
      throw new KubeError("invalid", "an update needs metadata.resourceVersion");
    }
    const path = objectPath(resource, refOf(resource, object));
    const query = { fieldManager: this.#fieldManager };
    const labels = metricLabels("update", resource);
    return asObject(
      await this.#transport.call({ method: "PUT", path, query, body: object, ...labels }),
    );
  }

  async apply<T extends KubeObject>(resource: Resource, object: KubeObject): Promise<T> {
    return asObject<T>(await this.#apply(resource, object));
  }

  async applyStatus(resource: Resource, object: KubeObject): Promise<void> {
    await this.#apply(resource, object, "status");
  }

  #apply(resource: Resource, object: KubeObject, subresource?: string): Promise<unknown> {
    return this.#transport.call({
      method: "PATCH",
      path: objectPath(resource, refOf(resource, object), subresource),
      query: { fieldManager: this.#fieldManager, force: "true" },
      body: object,
      contentType: APPLY_PATCH_TYPE,
      ...metricLabels(subresource === undefined ? "apply" : "applyStatus", resource),
    });
  }

  async mergePatch<T extends KubeObject>(
    resource: Resource,
    ref: ObjectRef,
    patch: object,
    { dryRun = false, subresource }: PatchOptions = {},
  ): Promise<T> {
    return asObject<T>(
      await this.#transport.call({
        method: "PATCH",
        path: objectPath(resource, ref, subresource),
        query: { fieldManager: this.#fieldManager, ...(dryRun ? { dryRun: "All" } : {}) },
        body: patch,
        contentType: MERGE_PATCH_TYPE,
        ...metricLabels("patch", resource),
      }),
    );
  }

  async delete(resource: Resource, ref: ObjectRef, options: DeleteOptions = {}): Promise<boolean> {
    const { preconditions, propagation, gracePeriodSeconds } = options;
    const call = this.#transport.call({
      method: "DELETE",
      path: objectPath(resource, ref),
      body: {
        apiVersion: "v1",
        kind: "DeleteOptions",
        preconditions,
        propagationPolicy: propagation,
        gracePeriodSeconds,
      },
      ...metricLabels("delete", resource),
    });
    return call.then(() => true, ifNotFound(ref, false));
  }

  async evict(ref: ObjectRef, preconditions?: Preconditions): Promise<void> {
    await this.#transport.call({
      method: "POST",
      path: objectPath(POD, ref, "eviction"),
      body: {
        apiVersion: "policy/v1",
        kind: "Eviction",
        metadata: { name: ref.name, namespace: ref.namespace },
        deleteOptions: { preconditions },
      },
      ...metricLabels("evict", POD),
    });
  }

  async *watch(
    resource: Resource,
    request: WatchRequest,
    signal: AbortSignal,
  ): AsyncGenerator<WatchEvent> {
    if (signal.aborted) return;
    const { resourceVersion, timeoutSeconds } = request;
    let body;
    try {
      ({ body } = await this.#transport.open({
        method: "GET",
        path: collectionPath(resource, request.namespace),
        query: {
          ...selectors(request),
          watch: "true",
          allowWatchBookmarks: "true",
          resourceVersion,
          timeoutSeconds: String(timeoutSeconds),
        },
        signal,
        ...metricLabels("watch", resource),
      }));
    } catch (thrown) {
      if (signal.aborted) return;
      throw thrown;
    }
    yield* watchEvents(body, this.#silenceMs, signal);
  }

  async serves(resource: Resource): Promise<boolean> {
    const path = groupPath(resource);
    try {
      const body = await this.#transport.call({
        method: "GET",
        path,
        ...metricLabels("discover", resource),
      });
      const { resources = [] } = body as { resources?: readonly { name: string; kind: string }[] };
      return resources.some(({ name, kind }) => name === resource.plural && kind === resource.kind);
    } catch (thrown) {
      if (thrown instanceof KubeError && thrown.code === "notFound") return false;
      throw thrown;
    }
  }

  async *logs(
    ref: ObjectRef,
    options: LogOptions,
    signal: AbortSignal,
  ): AsyncGenerator<Uint8Array> {
    const { container, follow, previous, tailLines } = options;
    const { body } = await this.#transport.open({
      method: "GET",
      path: objectPath(POD, ref, "log"),
      query: {
        container,
        follow: follow?.toString(),
        previous: previous?.toString(),
        tailLines: tailLines?.toString(),
      },
      signal,
      ...metricLabels("logs", POD),
    });
    try {
      for await (const chunk of body as AsyncIterable<Uint8Array>) yield chunk;
    } catch (thrown) {
      if (!signal.aborted) throw unreachableError(thrown);
    } finally {
      body.destroy();
    }
  }

  async portForward(ref: ObjectRef, port: number): Promise<Duplex> {
    return await this.#transport.openPort(objectPath(POD, ref, "portforward"), port);
  }
}

/** Returns the labels under which a request is counted in the metrics. */
function metricLabels(verb: string, resource: Resource): { verb: string; resource: string } {
  return { verb, resource: resource.plural };
}

function selectors({ labelSelector, fieldSelector }: ListOptions): Record<string, string> {
  return {
    ...(labelSelector === undefined ? {} : { labelSelector }),
    ...(fieldSelector === undefined ? {} : { fieldSelector }),
  };
}

export function refOf(resource: Resource, { metadata }: KubeObject): ObjectRef {
  return {
    namespace: resource.namespaced ? (metadata.namespace ?? null) : null,
    name: metadata.name,
  };
}

function namespaceOf(resource: Resource, object: KubeObject): string | null {
  const namespace = object.metadata.namespace ?? null;
  if (resource.namespaced && namespace === null) {
    throw new KubeError("invalid", `${resource.kind} ${object.metadata.name} has no namespace`);
  }
  return namespace;
}

function asObject<T extends KubeObject>(body: unknown): T {
  if (typeof body !== "object" || body === null || !("metadata" in body)) {
    throw new KubeError("internal", "the API server's reply is not a Kubernetes object");
  }
  return withoutManagedFields(body as T);
}

/** Sets `apiVersion` and `kind`, which the API server omits in the items of a list. */
function withKind<T extends KubeObject>(resource: Resource, item: T): T {
  item.apiVersion = apiVersion(resource);
  item.kind = resource.kind;
  return item;
}

/**
 * Returns an error handler that yields `fallback` if the object `ref` does not exist. It rethrows all other errors, including a
 * "not found" for an unknown kind or path.
 */
function ifNotFound<T>(ref: ObjectRef, fallback: T): (thrown: unknown) => T {
  return (thrown) => {
    const isAbsent =
      thrown instanceof KubeError && thrown.code === "notFound" && thrown.object === ref.name;
    if (isAbsent) return fallback;
    throw thrown;
  };
}
