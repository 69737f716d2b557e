/** Interface to the Kubernetes API. `client.ts` implements it over HTTPS, `test/model/operator/fake-api` in memory. */
import type { Duplex } from "node:stream";

/** A kind of object and its API path. `group` is "" for the core API. */
export interface Resource {
  readonly group: string;
  readonly version: string;
  readonly kind: string;
  /** Lowercase plural, as in paths. */
  readonly plural: string;
  readonly namespaced: boolean;
}

export interface ObjectMeta {
  name: string;
  namespace?: string;
  uid?: string;
  resourceVersion?: string;
  generation?: number;
  creationTimestamp?: string;
  deletionTimestamp?: string;
  labels?: Record<string, string>;
  annotations?: Record<string, string>;
  finalizers?: string[];
  ownerReferences?: OwnerReference[];
  /** Present only in a list that sets `ListOptions.managedFields`. */
  managedFields?: { manager?: string; fieldsV1?: Record<string, object> }[];
}

export interface OwnerReference {
  apiVersion: string;
  kind: string;
  name: string;
  uid: string;
  controller?: boolean;
  blockOwnerDeletion?: boolean;
}

/** An object as in the API server's JSON. */
export interface KubeObject {
  apiVersion: string;
  kind: string;
  metadata: ObjectMeta;
}

export interface ObjectRef {
  readonly namespace: string | null;
  readonly name: string;
}

export interface ListOptions {
  /** Null: all namespaces. */
  readonly namespace: string | null;
  readonly labelSelector?: string;
  readonly fieldSelector?: string;
  /** A list reads no further page once it has this many items. */
  readonly enoughItems?: number;
  /** Keeps `metadata.managedFields` in the items of a list. */
  readonly managedFields?: boolean;
}

export interface ObjectList<T extends KubeObject> {
  readonly items: readonly T[];
  readonly resourceVersion: string;
}

/** The API server rejects the request with 409 ("conflict") unless the object still has these values. */
export interface Preconditions {
  readonly uid?: string;
  readonly resourceVersion?: string;
}

export type WatchEvent =
  | { readonly type: "ADDED" | "MODIFIED" | "DELETED"; readonly object: KubeObject }
  | { readonly type: "BOOKMARK"; readonly resourceVersion: string };

export interface WatchRequest extends ListOptions {
  readonly resourceVersion: string;
  readonly timeoutSeconds: number;
}

/**
 * A method that fails rejects with a `KubeError`. Reads go to the API server, never to a cache. `apply` is a forced server-side
 * apply with the field manager `quorate-operator`; it creates the object if there is none.
 */
export interface KubeApi {
  get<T extends KubeObject>(resource: Resource, ref: ObjectRef): Promise<T | null>;
  list<T extends KubeObject>(resource: Resource, options: ListOptions): Promise<ObjectList<T>>;
  create<T extends KubeObject>(resource: Resource, object: T, options?: CreateOptions): Promise<T>;
  /** Replaces the object. `metadata.resourceVersion` must be the one that was read. */
  update<T extends KubeObject>(resource: Resource, object: T): Promise<T>;
  apply<T extends KubeObject>(resource: Resource, object: KubeObject): Promise<T>;
  applyStatus(resource: Resource, object: KubeObject): Promise<void>;
  /** JSON merge patch (RFC 7396), for labels, annotations, finalizers and single fields. */
  mergePatch<T extends KubeObject>(
    resource: Resource,
    ref: ObjectRef,
    patch: object,
    options?: PatchOptions,
  ): Promise<T>;
  /** Resolves to false if there was no such object. */
  delete(resource: Resource, ref: ObjectRef, options?: DeleteOptions): Promise<boolean>;
  evict(ref: ObjectRef, preconditions?: Preconditions): Promise<void>;
  /** Ends when the server closes it or the signal is aborted. Throws `KubeError` "expired" if a new list is needed. */
  watch(resource: Resource, request: WatchRequest, signal: AbortSignal): AsyncIterable<WatchEvent>;
  /** Whether the API server serves this kind now. Not cached, since a CRD may be installed at any time. */
  serves(resource: Resource): Promise<boolean>;
}

/** Calls that only the kubectl plugin and tests need. */
export interface KubeExtras {
  /** The bytes of a container's log. With `follow`, until the signal is aborted or the container ends. */
  logs(ref: ObjectRef, options: LogOptions, signal: AbortSignal): AsyncIterable<Uint8Array>;
  /** Opens a connection to a port of a pod, as `kubectl port-forward` does. */
  portForward(ref: ObjectRef, port: number): Promise<Duplex>;
}

export interface LogOptions {
  readonly container?: string;
  readonly follow?: boolean;
  /** The log of the container's previous run. */
  readonly previous?: boolean;
  readonly tailLines?: number;
}

export interface CreateOptions {
  /** The API server checks the request, but stores nothing. */
  readonly dryRun?: boolean;
}

export interface PatchOptions extends CreateOptions {
  /** Such as `resize`; absent: the object itself. */
  readonly subresource?: string;
}

export interface DeleteOptions {
  readonly preconditions?: Preconditions;
  readonly propagation?: "Foreground" | "Background" | "Orphan";
  readonly gracePeriodSeconds?: number;
}

export type KubeErrorCode =
  | "unauthorized"
  | "forbidden"
  | "notFound"
  | "conflict"
  | "alreadyExists"
  | "invalid"
  | "expired"
  | "tooManyRequests"
  | "timeout"
  | "unavailable"
  | "internal";

/** A failed call to the API server. The message is the API server's own. */
export class KubeError extends Error {
  override readonly name = "KubeError";
  readonly code: KubeErrorCode;
  /** HTTP status; 0 if there was no response. */
  readonly status: number;
  /** Seconds of the header Retry-After; null without one. */
  readonly retryAfter: number | null;
  /** Name of the object that the error is about; null if the server names none. */
  readonly object: string | null;
  constructor(
    code: KubeErrorCode,
    message: string,
    detail: {
      status?: number;
      retryAfter?: number | null;
      object?: string | null;
      cause?: unknown;
    } = {},
  ) {
    super(message, { cause: detail.cause });
    this.code = code;
    this.status = detail.status ?? 0;
    this.retryAfter = detail.retryAfter ?? null;
    this.object = detail.object ?? null;
  }
}

/** Whether the API server has rejected the request itself, so that repeating it would not help. */
export function isRefusal(thrown: unknown): thrown is KubeError {
  return thrown instanceof KubeError && (thrown.code === "forbidden" || thrown.code === "invalid");
}
