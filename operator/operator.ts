/** Runs the operator's controllers, leader election, events, and probes. `process.ts` handles flags and signals. */
import { randomUUID } from "node:crypto";
import { QuorateError } from "../src/base/errors.ts";
import type { Logger, Random } from "../src/base/ports.ts";
import { QUORATE_VERSION } from "../src/base/version.ts";
import type { OperatorConfig } from "./runtime/config.ts";
import type { BuiltController, ControllerDefinition } from "./runtime/context.ts";
import { reportingFailures } from "./runtime/failures.ts";
import { type KubeApi, KubeError, type KubeObject, type Resource } from "./kube/api.ts";
import { Runner } from "./kube/runner.ts";
import { Elector } from "./kube/election.ts";
import { Events } from "./kube/events.ts";
import type { Metrics } from "./metrics.ts";
import { type Probes, serveProbes } from "../src/process/probes.ts";
import type { Time } from "../src/process/time.ts";

export interface OperatorOptions {
  readonly config: OperatorConfig;
  readonly api: KubeApi;
  readonly time: Time;
  readonly random: Random;
  readonly logger: Logger;
  readonly metrics: Metrics;
  readonly controllers: readonly ControllerDefinition[];
  /** Called when the lease is lost. The process must exit at once, without finishing anything. */
  readonly onLost: (reason: string) => void;
}

/** A reconcile that runs longer than this is stuck, because each of its calls has a deadline of seconds. */
const RECONCILE_MS_MAX = 10 * 60_000;
/** Time for sending the last events during shutdown. */
const FLUSH_MS_MAX = 3_000;

/** One controller: the `Runner` with its watches and queue, and the functions that its definition has built. */
interface Controller {
  readonly runner: Runner;
  readonly built: BuiltController;
}

export class Operator {
  readonly #options: OperatorOptions;
  readonly #events: Events;
  readonly #controllers: readonly Controller[];
  readonly #elector: Elector | null;
  #probes: Probes | null = null;

  constructor(options: OperatorOptions) {
    const { config, api, time, logger, metrics, controllers } = options;
    this.#options = options;
    this.#events = new Events({
      api,
      time,
      logger,
      controller: "quorate.io/operator",
      instance: config.instance,
      namespace: config.namespace,
      onDropped: () => metrics.onEventDropped(),
    });
    this.#controllers = controllers.map((definition) => this.#build(definition));
    this.#elector = this.#createElector();
    metrics.onLeader(false);
    metrics.watched = (kind) => (this.isLeader ? this.#allWatched(kind) : []);
  }

  /** Serves probes, starts watching and joins the leader election. Rejects if the port is in use. */
  async start(): Promise<void> {
    const { config, metrics } = this.#options;
    // Each probe returns the reasons why it fails, and passes if there are none.
    const live = (): readonly string[] => this.#hangingControllers();
    const ready = (): readonly string[] => this.#unsyncedControllers();
    this.#probes = await serveProbes({
      ...config.metrics,
      live,
      ready,
      registry: metrics.registry,
    });
    for (const { runner } of this.#controllers) runner.watch();
    if (this.#elector === null) this.#startReconciling();
    else this.#elector.start();
  }

  /** Port of probes and metrics; 0 before `start`. */
  get port(): number {
    return this.#probes?.port ?? 0;
  }

  get isLeader(): boolean {
    return this.#elector === null || this.#elector.isLeader;
  }

  /** Waits for the running reconciles, sends the last events, then releases the lease. */
  async stop(): Promise<void> {
    const { time } = this.#options;
    await Promise.all(this.#controllers.map(({ runner }) => runner.stop()));
    await Promise.all(this.#controllers.map(({ built }) => built.close?.() ?? Promise.resolve()));
    let cancelDeadline = (): void => {};
    const flushDeadline = new Promise<void>(
      (resolve) => (cancelDeadline = time.after(FLUSH_MS_MAX, resolve)),
    );
    await Promise.race([this.#events.flush(), flushDeadline]);
    cancelDeadline();
    await this.#elector?.stop();
    this.#options.metrics.onLeader(false);
    await this.#probes?.close();
  }

  #build(definition: ControllerDefinition): Controller {
    const { config, api, time, random, logger, metrics } = this.#options;
    const { name, sources, onFailure, workers = config.workers } = definition;
    const built = definition.build({
      api,
      time,
      random,
      logger,
      recorder: this.#events,
      gauges: metrics.backups,
      config,
      version: QUORATE_VERSION,
    });
    const observe = metrics.observer(name);
    // The first source is the kind that the controller reconciles.
    const resource = sources[0]?.resource;
    // If the reconciled kind has conditions (`onFailure`), reconciles that keep failing are reported in the object's status.
    const reconcile =
      onFailure === undefined || resource === undefined
        ? built.reconcile
        : reportingFailures(
            {
              api,
              time,
              recorder: this.#events,
              resource,
              conditions: onFailure,
              watched: (ref) => runner.watched(ref),
            },
            built.reconcile,
          );
    const runner: Runner = new Runner({
      name,
      api,
      time,
      random,
      logger,
      namespaces: config.namespaces,
      sources,
      workers,
      reconcile,
      observe: {
        ...observe,
        onEnd: (key, seconds, error) => {
          observe.onEnd(key, seconds, error);
          if (error === null) return;
          logFailure(logger, { controller: name, key }, error);
        },
      },
    });
    return { runner, built };
  }

  #createElector(): Elector | null {
    const { config, api, time, random, logger, metrics, onLost } = this.#options;
    if (config.election === null) return null;
    return new Elector({
      api,
      time,
      random,
      logger,
      ...config.election,
      // The random part keeps a restarted container from mistaking the lease of its previous run for its own.
      identity: `${config.instance}_${randomUUID()}`,
      onLeading: () => this.#startReconciling(),
      onLost: (reason) => {
        metrics.onLeader(false);
        onLost(reason);
      },
    });
  }

  #startReconciling(): void {
    this.#options.metrics.onLeader(true);
    for (const { runner } of this.#controllers) void runner.work();
  }

  /** Several controllers may watch one kind, and any one of their copies will do. */
  #allWatched(kind: Resource): readonly KubeObject[] {
    for (const { runner } of this.#controllers) {
      const objects = runner.allWatched(kind);
      if (objects !== null) return objects;
    }
    return [];
  }

  #hangingControllers(): readonly string[] {
    return this.#controllers
      .filter(({ runner }) => runner.slowestMs > RECONCILE_MS_MAX)
      .map(({ runner }) => `a reconcile of controller ${runner.name} is stuck`);
  }

  /** Returns the reasons why this replica is not ready. Waiting for the lease is no such reason: the replica could take over. */
  #unsyncedControllers(): readonly string[] {
    return this.#controllers
      .filter(({ runner }) => !runner.synced)
      .map(({ runner }) => `controller ${runner.name} has not finished its first list`);
  }
}

/** Logs a failed reconcile. Only unexpected errors get a stack, because an error of the API server explains itself. */
function logFailure(logger: Logger, fields: object, error: unknown): void {
  if (error instanceof KubeError) {
    const { code, message: reason } = error;
    // Another client changed the object meanwhile; the next reconcile reads the new state.
    if (code === "conflict")
      logger.debug({ ...fields, reason }, "reconcile conflicted with another change, will retry");
    else logger.warn({ ...fields, code, reason }, "reconcile failed, will retry");
    return;
  }
  const { message: reason, stack } = QuorateError.from(error);
  logger.warn({ ...fields, reason, stack }, "reconcile failed, will retry");
}
