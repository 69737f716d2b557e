/** The README's way from a Kubernetes without Quorate to a put from a pod, and back. Then the chart in its place. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { parse } from "yaml";
import {
  CONFIG_MAP,
  NAMESPACE as NAMESPACES,
  PERSISTENT_VOLUME_CLAIM,
  POD_DISRUPTION_BUDGET,
  QUORATE_USER,
  SECRET,
} from "../../operator/kube/resources.ts";
import type { QuorateUser } from "../../operator/api/gen/types.ts";
import type { KubeObject } from "../../operator/kube/api.ts";
import { buildTag } from "../../node/tooling/build/tag.ts";
import { ROOT } from "../support/scan.ts";
import { succeed, tool } from "../support/tools.ts";
import { api, eventually } from "../kubernetes/support/api.ts";
import { runInPod, runWithSecret } from "../kubernetes/support/application.ts";
import { ClusterUnderTest } from "../kubernetes/support/cluster.ts";
import { NO_REGISTRY, REGISTRY } from "../kubernetes/support/image.ts";
import {
  OPERATOR_NAMESPACE,
  createNamespace,
  helm,
  installOperator,
  operatorPods,
  uninstallOperator,
} from "../kubernetes/support/operator.ts";
import { Witness } from "../kubernetes/support/witness.ts";

const READY_MS_MAX = 60_000;
const NAMESPACE = "e2e-install";
const DEPLOY = [
  "deploy",
  "--",
  `--registry=${REGISTRY}/team`,
  "--builder=buildah",
  `--namespace=${NAMESPACE}`,
];
const UNDEPLOY = ["undeploy", "--", `--namespace=${NAMESPACE}`];

const kubectl = (...words: string[]): Promise<string> =>
  succeed([tool("kubectl"), `--namespace=${NAMESPACE}`, ...words]);
const shell = (line: string): Promise<string> => succeed(["sh", "-c", line]);

async function npmRun(...words: string[]): Promise<string> {
  return await succeed(["npm", "--prefix", ROOT, "run", ...words], { timeoutMs: 900_000 });
}

/** The commands that the output offers for typing. */
function offered(output: string): string[] {
  return output.match(/(?<=^ {2})kubectl .*/gm) ?? [];
}

describe("npm run deploy", { skip: NO_REGISTRY }, () => {
  const cluster = new ClusterUnderTest({ namespace: NAMESPACE, name: "kv" });
  let output = "";

  before(async () => {
    await uninstallOperator();
    await createNamespace(NAMESPACE);
  });
  after(async () => await api.delete(NAMESPACES, { namespace: null, name: NAMESPACE }));

  it("names its context, and ends with a put and a get that can be typed as printed", async () => {
    const began = performance.now();
    output = await npmRun(...DEPLOY);
    console.log(`    deployed after ${((performance.now() - began) / 1000).toFixed(1)} s`);
    assert.ok(
      output.includes(`context ${(await kubectl("config", "current-context")).trim()} `),
      output,
    );
    assert.match(output, /put greeting hello\nOK\n.* get greeting\ngreeting\nhello\n/);
    const [put = "", get = ""] = offered(output);
    assert.equal(await shell(`${put}-again`), "OK\n");
    assert.equal(await shell(get), "greeting\nhello-again\n");
    const readme = readFileSync(join(ROOT, "README.md"), "utf8");
    for (const line of [put, get])
      assert.ok(readme.includes(line.replace(/ --context=\S+ --namespace=\S+/, "")), line);
  });

  it("changes no pod and no key when it runs again", async () => {
    const state = async (): Promise<unknown> => [
      await cluster.lives(),
      (await operatorPods()).map(({ metadata }) => metadata.uid),
      await shell(offered(output)[1] ?? ""),
    ];
    const earlier = await state();
    assert.match(await npmRun(...DEPLOY), /not rebuilt/);
    assert.deepEqual(await state(), earlier);
  });

  it("has three ready members over mutual TLS within a minute, with the image from the registry", async () => {
    const { metadata, status } = await cluster.get();
    const ready = status?.conditions?.find(({ type }) => type === "Ready");
    const readyMs =
      Date.parse(ready?.lastTransitionTime ?? "") - Date.parse(metadata.creationTimestamp ?? "");
    assert.ok(ready?.status === "True" && readyMs <= READY_MS_MAX, `ready after ${readyMs} ms`);
    assert.equal(status?.image, `${REGISTRY}/team/quorate:${buildTag()}`);
    const roles = status?.members?.map(({ role, ready }) => ({ role, ready }));
    assert.deepEqual(
      roles,
      Array.from({ length: 3 }, () => ({ role: "Voter", ready: true })),
    );
    assert.ok(status?.members?.some(({ name, leader }) => leader && name === status.leader));
    assert.match(status?.clusterID ?? "", /^[0-9a-f]+$/);
  });

  it("spreads its members over the nodes", async () => {
    const nodes = new Set((await cluster.members()).map(({ node }) => node));
    assert.equal(nodes.size, 3);
  });

  it("accepts writes and reads with the client's certificate", async () => {
    const witness = await Witness.start(cluster.ref, { members: 3 });
    await witness.assertTrue();
  });

  it("allows the eviction of one member at a time", async () => {
    const budget = await api.get<KubeObject & { spec: { minAvailable: number } }>(
      POD_DISRUPTION_BUDGET,
      cluster.ref,
    );
    assert.equal(budget?.spec.minAvailable, 2);
  });

  it("has one volume for each member, and private keys only in Secrets", async () => {
    const claims = await api.list(PERSISTENT_VOLUME_CLAIM, { namespace: cluster.namespace });
    assert.deepEqual(
      claims.items.map(({ metadata }) => metadata.name).toSorted((a, b) => a.localeCompare(b)),
      ["data-kv-0", "data-kv-1", "data-kv-2"],
    );
    const secrets = await api.list(SECRET, { namespace: cluster.namespace });
    const names = secrets.items.map(({ metadata }) => metadata.name);
    for (const name of [
      "kv-ca",
      "kv-client-tls",
      "kv-operator-tls",
      "kv-peer-authority",
      "kv-peer-tls",
      "kv-server-tls",
      "kv-user-certificates",
    ])
      assert.ok(names.includes(name), `${name} is there`);
    const maps = await api.list<KubeObject>(CONFIG_MAP, { namespace: cluster.namespace });
    assert.doesNotMatch(JSON.stringify(maps.items), /PRIVATE KEY/);
  });

  it("has a plugin in its image that reads keys", async () => {
    await kubectl(
      "create",
      "rolebinding",
      "plugin",
      "--clusterrole=edit",
      `--serviceaccount=${NAMESPACE}:default`,
    );
    const command = ["kubectl-quorate", "ctl", "kv", "--", "get", "greeting"];
    assert.deepEqual(
      await runInPod(NAMESPACE, "plugin", { command }, { automountServiceAccountToken: true }),
      {
        succeeded: true,
        output: "greeting\nhello-again\n",
      },
    );
  });

  it("lets an application in as the user of its QuorateUser, and only to that user's keys", async () => {
    await api.create<KubeObject & { stringData: object }>(SECRET, {
      apiVersion: "v1",
      kind: "Secret",
      metadata: { name: "kv-root", namespace: cluster.namespace },
      stringData: { password: "the password of root" },
    });
    await cluster.patch({ auth: { rootSecretRef: { name: "kv-root" } } });
    const sample = parse(
      readFileSync(join(ROOT, "manifests/samples/user.yaml"), "utf8"),
    ) as KubeObject;
    sample.metadata.namespace = cluster.namespace;
    await api.create(QUORATE_USER, sample);
    await eventually<QuorateUser>(
      "the application can log in, and the cluster checks users",
      QUORATE_USER,
      { namespace: cluster.namespace, name: "web" },
      (user) => user?.status?.conditions?.some(({ reason }) => reason === "CanLogIn") ?? false,
      60_000,
    );
    const own = await runWithSecret(cluster.ref, "app-own", "web", ["put", "web/1", "up"]);
    assert.deepEqual(own, { succeeded: true, output: "OK\n" });
    const foreign = await runWithSecret(cluster.ref, "app-foreign", "web", ["put", "other", "x"]);
    assert.equal(foreign.succeeded, false);
    assert.match(foreign.output, /permission denied/);
  });

  it("offers no command that would be denied when it continues with data that has authentication on", async () => {
    await npmRun(...UNDEPLOY);
    const again = await npmRun(...DEPLOY);
    assert.match(again, /Authentication is enabled in its data, so set `spec.auth` again/);
    assert.deepEqual(offered(again), []);
  });

  it("is undone, except for the data, and for the operator while it has work", async () => {
    const names = async (kinds: string): Promise<string[]> =>
      (await kubectl("get", kinds, "--all-namespaces", "--output=name")).match(
        /[^/\n]*(kv|quorate).*/g,
      ) ?? [];
    assert.match(await npmRun(...UNDEPLOY), /The operator stays.* QuorateUser e2e-install\/web/);
    await kubectl("delete", "quorateuser", "web");
    const [erase = ""] = offered(await npmRun(...UNDEPLOY));
    assert.deepEqual(
      await names("deployments,customresourcedefinitions,clusterroles,clusterrolebindings"),
      [],
    );
    const claims = (): Promise<string> =>
      kubectl("get", "persistentvolumeclaims", "-o", "jsonpath={.items[*].metadata.name}");
    assert.equal(await claims(), "data-kv-0 data-kv-1 data-kv-2");
    await shell(erase);
    assert.equal(await claims(), "");
  });
});

describe("the chart", () => {
  it("passes its own test", async () => {
    await installOperator();
    const { code, stdout, stderr } = await helm(
      "test",
      "quorate-operator",
      "--namespace",
      OPERATOR_NAMESPACE,
      "--timeout=120s",
    );
    assert.equal(code, 0, stdout + stderr);
  });
});
