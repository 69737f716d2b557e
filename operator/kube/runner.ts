/**
 * Runs a controller: watches report changed objects, their keys (`namespace/name`) wait in a queue, and each worker reconciles
 * one key at a time. Each watched kind is a source. The first source, the primary one, is the kind that the controller
 * reconciles.
 */
import type { Logger, Random } from "../../src/base/ports.ts";
import type { Time } from "../../src/process/time.ts";
import type { KubeApi, KubeObject, ObjectRef, Resource } from "./api.ts";
import { keyOf, refOfKey } from "./key.ts";
import { type ReconcileResult, type QueueObserver, WorkQueue } from "./queue.ts";
import { Reflector } from "./reflector.ts";

/** A watched kind, and the function that maps its objects to the keys to reconcile. */
export interface Source {
  readonly resource: Resource;
  readonly labelSelector?: string;
  /** Reduces an object to the part that is kept in memory. By default, the whole object is kept. */
  readonly trim?: (object: KubeObject) => KubeObject;
  /** Returns the relevant parts of an object as text. A change starts a reconcile only if this text changes. */
  readonly digest?: (object: KubeObject) => string;
  /**
   * Returns the keys to reconcile after `object` has changed. `primary` has the known objects of the first source. Must have no
   * side effects.
   */
  readonly keysOf: (object: KubeObject, primary?: Iterable<KubeObject>) => readonly string[];
}

/** Reconciles one object: reads the live state, makes at most one change, and returns when to run again. */
export type Reconcile = (ref: ObjectRef, signal: AbortSignal) => Promise<ReconcileResult>;

/** Callbacks for metrics. */
export interface RunnerObserver extends QueueObserver {
  onRestart(resource: Resource, reason: string): void;
}

export interface RunnerOptions {
  readonly name: string;
  readonly api: KubeApi;
  readonly time: Time;
  readonly random: Random;
  readonly logger: Logger;
  /** Null: all namespaces. */
  readonly namespaces: readonly string[] | null;
  readonly sources: readonly Source[];
  readonly workers: number;
  readonly reconcile: Reconcile;
  readonly observe?: RunnerObserver;
  /** Interval at which all objects of the first source are reconciled even without a change; ten minutes by default. */
  readonly resyncMs?: number;
}

const RESYNC_MS = 10 * 60_000;

/** Maps an object to its own key. */
export const ownKey: Source["keysOf"] = (object) => [keyOf(object)];

/** Maps an object to the key that its label names, in the same namespace. */
export function keyInLabel(label: string): Source["keysOf"] {
  return ({ metadata: { namespace, labels = {} } }) => {
    const name = labels[label];
    return name === undefined || namespace === undefined ? [] : [`${namespace}/${name}`];
  };
}

export class Runner {
  readonly name: string;
  readonly #options: RunnerOptions;
  readonly #queue: WorkQueue;
  readonly #reflectors: readonly { readonly resource: Resource; readonly reflector: Reflector }[];
  #cancelResync: () => void = () => {};
  #stopped = false;

  constructor(options: RunnerOptions) {
    const { name, time, random, workers, reconcile, observe } = options;
    this.name = name;
    this.#options = options;
    this.#queue = new WorkQueue({
      time,
      random,
      workers,
      work: (key, signal) => reconcile(refOfKey(key), signal),
      ...(observe === undefined ? {} : { observe }),
    });
    const namespaces = options.namespaces ?? [null];
    this.#reflectors = options.sources.flatMap((source) =>
      (source.resource.namespaced ? namespaces : [null]).map((namespace) => ({
        resource: source.resource,
        reflector: this.#createReflector(source, namespace),
      })),
    );
  }

  /** Whether the first list of every source is complete. */
  get synced(): boolean {
    return this.#reflectors.every(({ reflector }) => reflector.synced);
  }

  /** Duration of the longest running reconcile in milliseconds; 0 if none is running. */
  get slowestMs(): number {
    return this.#queue.slowestMs;
  }

  /** Returns an object of the first source as the watch last saw it, or null if the watch has no such object. */
  watched({ namespace, name }: ObjectRef): KubeObject | null {
    const key = namespace === null ? name : `${namespace}/${name}`;
    const primaries = this.#reflectors.filter(
      ({ resource }) => resource === this.#options.sources[0]?.resource,
    );
    // The first source has one reflector for each watched namespace.
    const matches = primaries.flatMap(({ reflector }) => reflector.objects.get(key) ?? []);
    return matches[0] ?? null;
  }

  /** Returns all objects of a kind as the watches last saw them, or null unless this controller keeps all of them whole. */
  allWatched(kind: Resource): KubeObject[] | null {
    const source = this.#options.sources.find(({ resource }) => resource === kind);
    if (source === undefined || (source.trim ?? source.labelSelector) !== undefined) return null;
    return [...this.#objectsOf(kind)];
  }

  /** Starts the watches. Nothing is reconciled before `work` is called. */
  watch(): void {
    for (const { reflector } of this.#reflectors) reflector.start();
  }

  /** Starts reconciling as soon as the first list of every source is complete. */
  async work(): Promise<void> {
    await Promise.all(this.#reflectors.map(({ reflector }) => reflector.whenSynced()));
    if (this.#stopped) return;
    this.#queue.start();
    this.#scheduleResync();
  }

  /** Stops the watches at once. Resolves when the running reconciles have ended. */
  async stop(): Promise<void> {
    this.#stopped = true;
    this.#cancelResync();
    for (const { reflector } of this.#reflectors) reflector.stop();
    await this.#queue.stop();
  }

  #createReflector(source: Source, namespace: string | null): Reflector {
    const { api, time, random, logger, observe } = this.#options;
    const { keysOf, ...watched } = source;
    return new Reflector({
      ...watched,
      api,
      time,
      random,
      logger,
      namespace,
      onChange: (object) => {
        try {
          for (const key of keysOf(object, this.#primaryObjects())) this.#queue.add(key);
        } catch (thrown) {
          // One malformed object must not end the watch of the others.
          const fields = { resource: source.resource.plural, key: keyOf(object) };
          logger.error(
            { ...fields, reason: String(thrown) },
            "could not determine which resource this object belongs to",
          );
        }
      },
      onRestart: (reason) => observe?.onRestart(source.resource, reason),
    });
  }

  #primaryObjects(): Iterable<KubeObject> {
    return this.#objectsOf(this.#options.sources[0]?.resource);
  }

  *#objectsOf(kind: Resource | undefined): Iterable<KubeObject> {
    for (const { resource, reflector } of this.#reflectors)
      if (resource === kind) yield* reflector.objects.values();
  }

  #scheduleResync(): void {
    const { time, random, resyncMs = RESYNC_MS } = this.#options;
    // The interval varies at random by up to 10% in either direction.
    const afterMs = resyncMs * (0.9 + random.next() / 5);
    this.#cancelResync = time.after(afterMs, () => {
      for (const object of this.#primaryObjects()) this.#queue.add(keyOf(object));
      this.#scheduleResync();
    });
  }
}
