/** The sample for strict policies: what the operator and Kubernetes create for this cluster meets them from the first moment. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { it } from "node:test";
import { parse } from "yaml";
import type { QuorateCluster } from "../../../operator/api/gen/types.ts";
import type { KubeObject, Resource } from "../../../operator/kube/api.ts";
import {
  JOB,
  PERSISTENT_VOLUME_CLAIM,
  POD,
  SERVICE,
  STATEFUL_SET,
} from "../../../operator/kube/resources.ts";
import { ROOT } from "../../support/scan.ts";
import { Sandbox } from "./sandbox.ts";
import { MINUTE } from "./settled.ts";
import { NAMESPACE } from "./world.ts";

interface Pod {
  readonly metadata: { readonly labels?: object };
  readonly spec: {
    readonly tolerations?: readonly { readonly key?: string }[];
    readonly containers: readonly {
      readonly name: string;
      readonly resources?: { readonly requests?: object; readonly limits?: object };
    }[];
  };
}

const TEAM = "example.org/team";
const LABELED: readonly Resource[] = [POD, JOB, STATEFUL_SET, SERVICE, PERSISTENT_VOLUME_CLAIM];

function hasKey(key: string, object: object | undefined): boolean {
  return object !== undefined && key in object;
}

function podFlaws({ metadata, spec }: Pod): string[] {
  const { tolerations = [], containers } = spec;
  return [
    ...(hasKey(TEAM, metadata.labels) ? [] : ["a pod without the team"]),
    ...(tolerations.some(({ key }) => key === "dedicated") ? [] : ["a pod without toleration"]),
    ...containers.flatMap(({ name, resources }) => [
      ...(hasKey("cpu", resources?.requests) ? [] : [`${name} requests no CPU`]),
      ...(hasKey("memory", resources?.limits) ? [] : [`${name} has no limit of memory`]),
    ]),
  ];
}

/** The pods of Jobs are judged by their template: the model's have only their volumes. */
function flawsOf({ plural }: Resource, object: KubeObject): string[] {
  const { metadata, spec } = object as KubeObject & { readonly spec?: object };
  if (spec === undefined || !LABELED.some((each) => each.plural === plural)) return [];
  if (metadata.ownerReferences?.some(({ kind }) => kind === JOB.kind) === true) return [];
  if (plural === POD.plural) return podFlaws(object as unknown as Pod);
  const flaws = hasKey(TEAM, metadata.labels) ? [] : ["no team"];
  if (plural !== JOB.plural) return flaws;
  return [...flaws, ...podFlaws((spec as { readonly template: Pod }).template)];
}

/** Calls `look` with each object that is created. */
function watchCreation(
  { api: { store } }: Sandbox,
  look: (resource: Resource, object: KubeObject) => void,
): void {
  const [create, apply] = [store.create.bind(store), store.apply.bind(store)];
  store.create = (resource, object, ...rest) => {
    look(resource, object);
    return create(resource, object, ...rest);
  };
  store.apply = (resource, object, ...rest) => {
    const { namespace, name } = object.metadata;
    if (store.get(resource, { namespace: namespace ?? null, name }) === null)
      look(resource, object);
    return apply(resource, object, ...rest);
  };
}

it("the sample for strict policies gives everything that is created labels, limits and tolerations", async () => {
  const text = readFileSync(join(ROOT, "manifests/samples/cluster-strict.yaml"), "utf8");
  const sandbox = new Sandbox(91);
  const shelf = {
    apiVersion: "v1",
    kind: "PersistentVolumeClaim",
    metadata: { name: "shelf", namespace: NAMESPACE },
  };
  sandbox.api.store.create(PERSISTENT_VOLUME_CLAIM, shelf, "person");
  const flaws: string[] = [];
  const kinds = new Set<string>();
  watchCreation(sandbox, (resource, object) => {
    kinds.add(object.kind);
    for (const flaw of flawsOf(resource, object))
      flaws.push(`${object.kind} ${object.metadata.name}: ${flaw}`);
  });
  const stop = new AbortController();
  sandbox.create((parse(text) as QuorateCluster).spec);
  const operating = sandbox.operate(sandbox.reconciler(), stop.signal);
  try {
    await sandbox.time.until("it settles", 10 * MINUTE, () => sandbox.isSettled(3));
    sandbox.restores.snapshot = [7];
    const from = { pvc: { claimName: "shelf", path: "kv.db" } };
    sandbox.task("back", { restore: { from, acknowledgeDataLoss: true } });
    const isDone = (): boolean => sandbox.taskStatus("back")?.phase === "Complete";
    await sandbox.time.until("the restore is complete", 20 * MINUTE, isDone);
  } finally {
    stop.abort();
    await sandbox.time.run(10);
    await operating;
  }
  for (const { kind } of LABELED) assert.ok(kinds.has(kind), kind);
  assert.deepEqual(flaws, []);
});
