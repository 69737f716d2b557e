/** Two replicas of the whole operator, with their election, watches, and metrics, in a modeled Kubernetes. */
import assert from "node:assert/strict";
import { backupControllers } from "../../../operator/backup/controllers.ts";
import { reconcileCluster } from "../../../operator/cluster/reconcile.ts";
import { CONTROLLERS } from "../../../operator/controllers.ts";
import type { Resource } from "../../../operator/kube/api.ts";
import { apiVersion } from "../../../operator/kube/resources.ts";
import { Metrics } from "../../../operator/metrics.ts";
import { Operator } from "../../../operator/operator.ts";
import { readConfig } from "../../../operator/runtime/config.ts";
import type { ControllerDefinition } from "../../../operator/runtime/context.ts";
import { reconcileUser } from "../../../operator/users/reconcile-user.ts";
import { silentLogger } from "../../../src/base/ports.ts";
import { Sandbox } from "./sandbox.ts";
import { NAMESPACE } from "./world.ts";

/** The real controllers, which reach the modeled members in place of the network. */
function controllersIn(sandbox: Sandbox): ControllerDefinition[] {
  const reconciler = sandbox.reconciler();
  const { kube, admins, recorder, now } = reconciler;
  const ofBackups = backupControllers(
    () => assert.fail("no store has credentials"),
    sandbox.archives.ask,
  );
  const builds: Readonly<Record<string, ControllerDefinition["build"]>> = {
    ...Object.fromEntries(ofBackups.map(({ name, build }) => [name, build])),
    clusters: ({ gauges }) => ({
      reconcile: (ref) => reconcileCluster({ ...reconciler, gauges }, ref),
    }),
    users: () => ({
      reconcile: (ref) => reconcileUser({ kube, admins, recorder, wall: now }, ref),
    }),
  };
  return CONTROLLERS.map((each) => ({
    ...each,
    build: builds[each.name] ?? assert.fail(each.name),
  }));
}

export class Replicas implements AsyncDisposable {
  readonly sandbox: Sandbox = new Sandbox(1);
  readonly #replicas: { readonly operator: Operator; readonly metrics: Metrics }[] = [];

  /** The first replica is the leader. */
  static async start(): Promise<Replicas> {
    const replicas = new Replicas();
    for (const name of ["one", "two"]) await replicas.#add(name);
    return replicas;
  }

  async #add(name: string): Promise<void> {
    const { api, time, random } = this.sandbox;
    const flags = ["--metrics-port=0", "--metrics-host=127.0.0.1"];
    const metrics = new Metrics("1.2.3");
    const operator = new Operator({
      config: readConfig(flags, { env: { POD_NAME: name }, resolvConf: "", namespace: NAMESPACE }),
      api: api.as(name),
      time,
      random: random.fork(name),
      logger: silentLogger,
      metrics,
      controllers: controllersIn(this.sandbox),
      onLost: assert.fail,
    });
    this.#replicas.push({ operator, metrics });
    await operator.start();
    await time.run(1_000);
  }

  create(resource: Resource, name: string, spec: object): void {
    const metadata = { namespace: NAMESPACE, name };
    const object = { apiVersion: apiVersion(resource), kind: resource.kind, metadata, spec };
    this.sandbox.api.store.create(resource, object, "person");
  }

  /** The metrics of each replica. Those of a stopped one are what it would have answered last. */
  async scrape(): Promise<string[]> {
    return await Promise.all(this.#replicas.map(({ metrics }) => metrics.registry.metrics()));
  }

  async stopLeader(): Promise<void> {
    const leader = this.#replicas.find(({ operator }) => operator.isLeader);
    await this.#stop(leader?.operator ?? assert.fail("no replica leads"));
  }

  async #stop(operator: Operator): Promise<void> {
    const stopped = operator.stop();
    await this.sandbox.time.run(20_000);
    await stopped;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const { operator } of this.#replicas.toReversed()) await this.#stop(operator);
  }
}
