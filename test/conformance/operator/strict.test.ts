// @needs control-plane, helm
/**
 * Admission policies as many companies have them, before a real kube-apiserver: they admit what the operator creates for the
 * sample for strict policies, and the chart with its test. Kubernetes' controllers do not run, so the test creates their pods.
 */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { parse } from "yaml";
import type { KubeObject, Resource } from "../../../operator/kube/api.ts";
import {
  NAMESPACE as NAMESPACES,
  POD,
  QUORATE_CLUSTER,
  SECURITY_CONTEXT_CONSTRAINTS,
  STATEFUL_SET,
  apiVersion,
} from "../../../operator/kube/resources.ts";
import { ROOT } from "../../support/scan.ts";
import { installKind } from "../../support/kinds.ts";
import { DEMANDED_LABELS, demand } from "../../support/strict-policies.ts";
import { until } from "../../support/tools.ts";
import { objectsOf, render } from "../support/helm.ts";
import { ApiServer } from "./crd/server.ts";
import { OperatorProcess } from "./process.ts";

const NAMESPACE = "strict";

type WithSpec = KubeObject & { readonly spec: object };

/** A StatefulSet or Deployment. */
interface Workload {
  readonly spec: {
    readonly template: {
      readonly metadata: object;
      readonly spec: { readonly volumes?: readonly object[] };
    };
    readonly volumeClaimTemplates?: readonly { readonly metadata: { readonly name: string } }[];
  };
}

describe("strict policies", { timeout: 300_000 }, () => {
  let server: ApiServer;
  let operator: OperatorProcess | null = null;

  before(async () => {
    server = await ApiServer.start();
    const labels = { "pod-security.kubernetes.io/enforce": "restricted" };
    const metadata = { name: NAMESPACE, labels };
    await server.client.create(NAMESPACES, { apiVersion: "v1", kind: "Namespace", metadata });
    // By this kind the operator knows that Kubernetes assigns user ids.
    await installKind(server.client, SECURITY_CONTEXT_CONSTRAINTS);
    await demand(server.client, [NAMESPACE]);
    const { kubeconfig } = server;
    operator = await OperatorProcess.start({ name: "operator", namespace: NAMESPACE, kubeconfig });
  });
  after(async () => {
    await operator?.end("SIGKILL");
    await server.stop();
  });

  const create = async (resource: Resource, name: string, spec: object): Promise<void> => {
    const { kind } = resource;
    const metadata = { name, namespace: NAMESPACE };
    await server.client.create<WithSpec>(resource, {
      apiVersion: apiVersion(resource),
      kind,
      metadata,
      spec,
    });
  };

  /** Creates a pod as the controller of the workload does. Throws the error of the API server. */
  const createPod = async ({ spec }: Workload): Promise<void> => {
    const { template, volumeClaimTemplates = [] } = spec;
    const claims = volumeClaimTemplates.map(({ metadata }) => ({
      name: metadata.name,
      emptyDir: {},
    }));
    const volumes = [...(template.spec.volumes ?? []), ...claims];
    const pod: WithSpec = {
      apiVersion: "v1",
      kind: "Pod",
      metadata: { ...template.metadata, name: "a-pod", namespace: NAMESPACE },
      spec: { ...template.spec, volumes },
    };
    await server.client.create(POD, pod, { dryRun: true });
  };

  /** Waits until the operator has created the object. */
  const made = async (resource: Resource, name: string): Promise<Workload> => {
    let found: KubeObject | null = null;
    await until(`there is a ${resource.kind} ${name}`, 60_000, async () => {
      found = await server.client.get(resource, { namespace: NAMESPACE, name });
      return found !== null;
    }).catch((thrown: unknown) => assert.fail(`${String(thrown)}\n${operator?.log ?? ""}`));
    return found as unknown as Workload;
  };

  it("admit the members of the sample", async () => {
    const text = readFileSync(join(ROOT, "manifests/samples/cluster-strict.yaml"), "utf8");
    await create(QUORATE_CLUSTER, "kv", (parse(text) as WithSpec).spec);
    await createPod(await made(STATEFUL_SET, "kv"));
  });

  it("admit the operator and the chart's own test, if the labels are a value of the chart", async () => {
    const labels = `commonLabels=${JSON.stringify(DEMANDED_LABELS)}`;
    const objects = objectsOf(await render("crds.enabled=false", labels));
    const found = (kind: string): WithSpec => {
      const object = objects.find((each) => each.kind === kind) as WithSpec | undefined;
      assert.ok(object !== undefined, kind);
      return { ...object, metadata: { ...object.metadata, namespace: NAMESPACE } };
    };
    await createPod(found("Deployment") as unknown as Workload);
    await server.client.create(POD, found("Pod"), { dryRun: true });
    const cluster = found("QuorateCluster");
    await server.client.create(QUORATE_CLUSTER, cluster);
    await createPod(await made(STATEFUL_SET, cluster.metadata.name));
  });
});
