/** The operator's metrics. docs/reference/operator-metrics.md lists them. */
import { Counter, Gauge, Histogram, Registry, collectDefaultMetrics } from "prom-client";
import { BackupMetrics } from "./backup-metrics.ts";
import type { Resource } from "./kube/api.ts";
import type { RunnerObserver } from "./kube/runner.ts";
import type { CallReport } from "./kube/transport.ts";
import { type Watched, exposeStatuses } from "./status-metrics.ts";

const RECONCILE_SECONDS = [0.005, 0.02, 0.1, 0.5, 1, 2.5, 5, 10, 30, 60];
const CALL_SECONDS = [0.002, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 10, 30];

export class Metrics {
  readonly registry: Registry = new Registry();
  readonly backups: BackupMetrics = new BackupMetrics(this.registry);
  /** The objects whose status is exported. */
  watched: Watched = () => [];
  readonly #reconciles: Counter;
  readonly #reconcileSeconds: Histogram;
  readonly #queueDepth: Gauge;
  readonly #queueWaitSeconds: Histogram;
  readonly #apiRequests: Counter;
  readonly #apiRequestSeconds: Histogram;
  readonly #watchRestarts: Counter;
  readonly #leader: Gauge;
  readonly #eventsDropped: Counter;

  constructor(version: string, commit = "unknown") {
    exposeStatuses(this.registry, (kind) => this.watched(kind));
    const registers = [this.registry];
    const name = (rest: string): string => `quorate_operator_${rest}`;
    this.#reconciles = new Counter({
      name: name("reconciles_total"),
      help: "Reconciles, by controller and result.",
      labelNames: ["controller", "result"],
      registers,
    });
    this.#reconcileSeconds = new Histogram({
      name: name("reconcile_duration_seconds"),
      help: "Duration of reconciles.",
      labelNames: ["controller"],
      buckets: RECONCILE_SECONDS,
      registers,
    });
    this.#queueDepth = new Gauge({
      name: name("queue_depth"),
      help: "Objects that wait to be reconciled.",
      labelNames: ["controller"],
      registers,
    });
    this.#queueWaitSeconds = new Histogram({
      name: name("queue_wait_seconds"),
      help: "Time that objects waited after their reconcile was due.",
      labelNames: ["controller"],
      buckets: RECONCILE_SECONDS,
      registers,
    });
    this.#apiRequests = new Counter({
      name: name("api_requests_total"),
      help: "Requests to the API server, by verb, kind and HTTP status. The status is 0 if there was no reply.",
      labelNames: ["verb", "resource", "code"],
      registers,
    });
    this.#apiRequestSeconds = new Histogram({
      name: name("api_request_duration_seconds"),
      help: "Time until the API server began to reply.",
      labelNames: ["verb"],
      buckets: CALL_SECONDS,
      registers,
    });
    this.#watchRestarts = new Counter({
      name: name("watch_restarts_total"),
      help: "Restarts of watches, by reason.",
      labelNames: ["resource", "reason"],
      registers,
    });
    this.#leader = new Gauge({
      name: name("leader"),
      help: "1 if this replica is the leader and works, 0 if it is in reserve.",
      registers,
    });
    this.#eventsDropped = new Counter({
      name: name("events_dropped_total"),
      help: "Kubernetes events that could not be written.",
      registers,
    });
    const build = new Gauge({
      name: name("build_info"),
      help: "Always 1. The labels are the version and the commit of the operator.",
      labelNames: ["version", "commit"],
      registers,
    });
    build.set({ version, commit }, 1);
    collectDefaultMetrics({ register: this.registry });
  }

  onCall({ verb, resource, status, seconds }: CallReport): void {
    this.#apiRequests.inc({ verb, resource, code: String(status) });
    this.#apiRequestSeconds.observe({ verb }, seconds);
  }

  onLeader(isLeader: boolean): void {
    this.#leader.set(isLeader ? 1 : 0);
  }

  onEventDropped(): void {
    this.#eventsDropped.inc();
  }

  /** Returns the callbacks with which one controller reports on its work queue, its reconciles, and its watches. */
  observer(controller: string): RunnerObserver {
    this.#queueDepth.set({ controller }, 0);
    return {
      onDepth: (depth) => this.#queueDepth.set({ controller }, depth),
      onStart: (_key, waitedSeconds) =>
        this.#queueWaitSeconds.observe({ controller }, waitedSeconds),
      onEnd: (_key, seconds, error) => {
        this.#reconciles.inc({ controller, result: error === null ? "success" : "error" });
        this.#reconcileSeconds.observe({ controller }, seconds);
      },
      onRestart: (resource: Resource, reason) =>
        this.#watchRestarts.inc({ resource: resource.plural, reason }),
    };
  }
}
