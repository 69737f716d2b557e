// @needs control-plane
/** A runaway controller fills one custom resource of a real kube-apiserver, and nothing else. */
import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { it, type TestContext } from "node:test";
import { Cluster } from "../support/cluster.ts";
import { issue, Pki } from "../support/tls.ts";
import { until } from "../support/tools.ts";
import { command } from "../support/command-io.ts";
import { PatientClient } from "./support/deployments.ts";
import { ControlPlane } from "../support/control-plane.ts";

const WIDGETS = "/apis/example.com/v1/namespaces/default/widgets";
const PODS = "/api/v1/namespaces/default/pods";
const LEASES = "/apis/coordination.k8s.io/v1/namespaces/default/leases";
const MERGE = "application/merge-patch+json";
const LIMIT_BYTES = 4 * 2 ** 20;
const WIDGET_BYTES = 64 * 1024;
const WORKERS = 4;
/** The flood would reach this quota if nothing stopped it. */
const QUOTA_BYTES = 4 * LIMIT_BYTES;
const ATTEMPTS = (1.25 * QUOTA_BYTES) / WIDGET_BYTES;

const DEFINITION = {
  metadata: { name: "widgets.example.com" },
  spec: {
    group: "example.com",
    scope: "Namespaced",
    names: { plural: "widgets", kind: "Widget" },
    versions: [
      {
        name: "v1",
        served: true,
        storage: true,
        schema: { openAPIV3Schema: { type: "object", properties: { data: { type: "string" } } } },
      },
    ],
  },
};

function widget(name: string, finalizers: readonly string[] = []): object {
  const data = "w".repeat(WIDGET_BYTES);
  return { apiVersion: "example.com/v1", kind: "Widget", metadata: { name, finalizers }, data };
}

/** Resolves with the number of objects that were created. */
async function flood(client: PatientClient): Promise<number> {
  let [attempts, created] = [0, 0];
  const work = async (): Promise<void> => {
    while (attempts < ATTEMPTS) {
      const object = widget(`flood-${attempts++}`);
      const answer = await client.do([201, 409, 500], "POST", WIDGETS, object);
      if (answer.status !== 500) created++;
      else assert.match(JSON.stringify(answer.body), /database space exceeded/);
    }
  };
  await Promise.all(Array.from({ length: WORKERS }, work));
  return created;
}

/** The flood is the first row of the writers, although most of it was rejected. */
async function checkUsage(context: TestContext, flags: readonly string[]): Promise<void> {
  const { code, stdout, stderr } = await command(["ctl", "usage", "--limit=3", ...flags]);
  assert.equal(code, 0, stderr);
  context.diagnostic(stdout);
  assert.match(stdout, /^RESOURCE .*\nwidgets\.example\.com .* 4\.0 MiB \(reached\)$/m);
  const [, writer = ""] = /^CLIENT .* REJECTED .*\n(.*)$/m.exec(stdout) ?? [];
  assert.match(writer, /^kube-apiserver-etcd-client at 127\.0\.0\.1 \(grpc-go\/\S+\) /);
  assert.match(writer, / \/registry\/example\.com\/widgets\/ \(mostly default\/\) .* [1-9]\d+% /);
}

async function contain(
  context: TestContext,
  plane: ControlPlane,
  ctlFlags: readonly string[],
): Promise<void> {
  const client = new PatientClient(plane);
  const definitions = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";
  await client.do([201], "POST", definitions, DEFINITION);
  const isServed = async (): Promise<boolean> =>
    (await client.do([200, 404], "GET", WIDGETS)).status === 200;
  await until("the resource is served", 60_000, isServed);
  await client.do([201], "POST", WIDGETS, widget("kept", ["example.com/cleanup"]));
  const created = await flood(client);
  const fitting = LIMIT_BYTES / WIDGET_BYTES;
  context.diagnostic(`${created} of ${ATTEMPTS} objects were created, and ${fitting} fit`);
  assert.ok(created >= fitting - 2 * WORKERS && created <= fitting + 2 * WORKERS, `${created}`);
  await checkUsage(context, ctlFlags);

  await client.do([201], "POST", LEASES, { metadata: { name: "node" }, spec: {} });
  await client.do([200], "PATCH", `${LEASES}/node`, { spec: { holderIdentity: "a" } }, MERGE);
  const containers = [{ name: "web", image: "web" }];
  await client.do([201], "POST", PODS, { metadata: { name: "web" }, spec: { containers } });
  await client.do([200], "DELETE", `${WIDGETS}/kept`);
  await client.do([200], "PATCH", `${WIDGETS}/kept`, { metadata: { finalizers: null } }, MERGE);
  await client.do([404], "GET", `${WIDGETS}/kept`);

  await client.do([200], "DELETE", WIDGETS);
  await client.do([201], "POST", WIDGETS, widget("after"));
  await endPod(client, plane);
}

/** What a kubelet reports for a pod whose container has failed with the longest termination message. */
function failedStatus(): object {
  const time = "2026-01-01T00:00:00Z";
  const containerID = `containerd://${"c".repeat(64)}`;
  const message = "m".repeat(4_096);
  const terminated = { exitCode: 1, reason: "Error", message, containerID, finishedAt: time };
  const types = ["PodReadyToStartContainers", "Initialized", "Ready", "ContainersReady"];
  const container = { name: "web", image: "web", imageID: `web@sha256:${"1".repeat(64)}` };
  return {
    phase: "Failed",
    startTime: time,
    conditions: types.map((type) => ({ type, status: "False", lastTransitionTime: time })),
    containerStatuses: [{ ...container, containerID, state: { terminated } }],
  };
}

/** A kubelet deletes a pod only after it has written the final status. */
async function endPod(client: PatientClient, plane: ControlPlane): Promise<void> {
  await client.do([201], "POST", "/api/v1/namespaces", { metadata: { name: "full" } });
  const pods = "/api/v1/namespaces/full/pods";
  const spec = { nodeName: "node", containers: [{ name: "web", image: "web" }] };
  await client.do([201, 409], "POST", pods, { metadata: { name: "web" }, spec });
  const second = await client.do([201, 500], "POST", pods, { metadata: { name: "more" }, spec });
  assert.match(JSON.stringify(second.body), /database space exceeded/);
  await client.do([200], "DELETE", `${pods}/web`);
  const { status, body } = await plane.call(
    "PATCH",
    `${pods}/web/status`,
    { status: failedStatus() },
    MERGE,
  );
  assert.equal(status, 200, JSON.stringify(body));
  await client.do([200], "DELETE", `${pods}/web?gracePeriodSeconds=0`);
  await client.do([201], "POST", pods, { metadata: { name: "more" }, spec });
}

it("a flood of one custom resource stops at its limit, and ends when it is deleted", async (context) => {
  const pki = new Pki(mkdtempSync(join(tmpdir(), "quorate-flood-")));
  context.after(() => rmSync(pki.folder, { recursive: true }));
  // The name that kubeadm gives it.
  const commonName = "kube-apiserver-etcd-client";
  pki.write("apiserver", issue(pki.authority, { commonName, uses: ["client"] }));
  const flags = [
    "--election-timeout=5000",
    `--quota-backend-bytes=${QUOTA_BYTES}`,
    `--prefix-limits=/registry/example.com/widgets/=${LIMIT_BYTES},/registry/pods/full/=1`,
  ];
  const cluster = await Cluster.start({ product: "quorate", members: 3, tls: pki, flags });
  await cluster.use(async ({ members }) => {
    const urls = members.map(({ clientUrl }) => clientUrl);
    const plane = await ControlPlane.start(urls, {
      controllers: false,
      flags: [
        `--etcd-cafile=${pki.path("ca.pem")}`,
        `--etcd-certfile=${pki.path("apiserver.pem")}`,
        `--etcd-keyfile=${pki.path("apiserver.key")}`,
        "--disable-admission-plugins=ServiceAccount",
      ],
    });
    const ctlFlags = [`--endpoints=${urls.join()}`, ...pki.clientFlags];
    await contain(context, plane, ctlFlags).finally(() => plane.stop());
  });
});
