// @needs control-plane
/** `quorate ctl history` behind a real kube-apiserver, and against etcd. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { Client } from "../../src/client/client.ts";
import { withArchiver } from "../support/archiver.ts";
import { withLibrary } from "../support/library-clients.ts";
import type { Cluster } from "../support/cluster.ts";
import { HistoryCommand, outline } from "../support/history.ts";
import { succeed, tool, until } from "../support/tools.ts";
import { ControlPlane } from "../support/control-plane.ts";
import { withTwins } from "./support/twins.ts";

const OBJECTS = `
apiVersion: apps/v1
kind: Deployment
metadata: { name: web, namespace: prod, labels: { tier: front } }
spec:
  replicas: 3
  selector: { matchLabels: { app: web } }
  strategy: { rollingUpdate: { maxSurge: 50%, maxUnavailable: 0 } }
  template:
    metadata: { labels: { app: web } }
    spec:
      containers:
        - name: web
          image: web:1
          env: [{ name: DEBUG, value: "no" }]
          resources: { limits: { memory: 64Mi } }
          readinessProbe: { httpGet: { port: 80 } }
---
apiVersion: example.com/v1
kind: Widget
metadata: { name: knob, namespace: prod }
spec: { size: 7, colors: [red, "on"] }
---
apiVersion: v1
kind: Secret
metadata: { name: login, namespace: prod }
stringData: { password: hunter2 }
`;

const DEFINITION = `
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: { name: widgets.example.com }
spec:
  group: example.com
  scope: Namespaced
  names: { plural: widgets, kind: Widget }
  versions:
    - name: v1
      served: true
      storage: true
      schema: { openAPIV3Schema: { type: object, x-kubernetes-preserve-unknown-fields: true } }
`;

const NAMES = ["deployments/web", "widgets/knob", "secrets/login"];

type Kubectl = (args: string, stdin?: string) => Promise<string>;

async function contentOf(kubectl: Kubectl): Promise<unknown> {
  const { items } = JSON.parse(await kubectl(`get ${NAMES.join(" ")} -o json`)) as {
    items: { metadata: { labels?: unknown }; spec?: unknown; data?: unknown }[];
  };
  return items.map(({ metadata, spec, data }) => [metadata.labels, spec, data]);
}

describe("the history of a key", () => {
  it("brings back objects of Kubernetes that were deleted and compacted away", async () => {
    await withArchiver([], async (archiver, client, cluster) => {
      const plane = await ControlPlane.start([cluster.member(0).clientUrl], {
        controllers: false,
        flags: ["--advertise-address=127.0.0.1"],
      });
      const kubectl: Kubectl = (args, stdin = "") => {
        const flags = [`--kubeconfig=${plane.kubeconfig}`, `--cache-dir=${plane.folder}/cache`];
        return succeed([tool("kubectl"), ...flags, "-n", "prod", ...args.split(" ")], { stdin });
      };
      try {
        const { status } = await archiver.open();
        const awaitArchived = async (): Promise<number> => {
          const { revision } = await client.kv.put("mark", "");
          await until("the archive has it", 60_000, () => status().revision >= revision);
          return revision;
        };
        await until("it can be restored", 60_000, () => status().restorableFrom !== null);
        await kubectl("create namespace prod");
        await kubectl("apply -f -", DEFINITION);
        await kubectl("wait --for=condition=Established crd/widgets.example.com");
        await kubectl("apply -f -", OBJECTS);
        await kubectl("scale deployments/web --replicas=5");
        const wanted = await contentOf(kubectl);
        await awaitArchived();
        const at = `--at=${new Date().toISOString()}`;
        await kubectl(`delete ${NAMES.join(" ")}`);
        await client.kv.compact(await awaitArchived(), { physical: true });

        const stored = new HistoryCommand(`--endpoints=${cluster.endpoints}`);
        assert.deepEqual((await stored.report("deployments/prod/web")).versions, []);
        const history = stored.with(...archiver.flags);
        const listed = await history.text("deployments/prod/web");
        assert.match(listed, /deleted by .*changed by .*- {2}replicas: 3\n *\+ {2}replicas: 5\n/s);
        const secret = await history.text("secrets/prod/login", "-w", "json");
        assert.match(secret, /"isHidden":true/);
        assert.doesNotMatch(secret, new RegExp(`hunter2|${btoa("hunter2")}`));
        await history.fails(/--show-secrets/, "secrets/prod/login", at, "--raw");
        for (const name of NAMES) {
          const manifest = await history.text(name.replace("/", "/prod/"), at, "--show-secrets");
          assert.match(await kubectl("apply --validate=strict -f -", manifest), / created\n$/);
        }
        assert.deepEqual(await contentOf(kubectl), wanted);
      } finally {
        await plane.stop();
      }
    });
  });

  it("has the same versions in etcd, without times and users", async () => {
    await withTwins({}, async (etcd, quorate) => {
      const [ofEtcd, ofQuorate] = await Promise.all([observe(etcd), observe(quorate)]);
      assert.deepEqual(ofEtcd, ofQuorate);
      assert.deepEqual(ofEtcd[0], ["deleted", "created c", "deleted", "changed b", "created a"]);
      const history = new HistoryCommand(`--endpoints=${etcd.endpoints}`);
      const { versions, gaps } = await history.report("live");
      assert.deepEqual([versions[0]?.user, versions[0]?.unixMs], [null, null]);
      assert.match(gaps.join(), /times and users of the changes from the member: it runs etcd/);
      await history.fails(/Use --revision/, "live", "--at=1h");
    });
  });
});

/** What the command tells about a deleted key and a live one, while more and more is compacted. */
async function observe({ endpoints }: Cluster): Promise<unknown[]> {
  const history = new HistoryCommand(`--endpoints=${endpoints}`);
  const seen: unknown[] = [];
  await withLibrary({ endpoints: [endpoints] }, async (client) => {
    await writeLives(client);
    for (const compactAt of [0, 5, 6, 7, 12]) {
      if (compactAt > 0) await client.kv.compact(compactAt, { physical: true });
      for (const key of ["gone", "live", "never"]) {
        seen.push(outline(await history.report(key)));
        seen.push(outline(await history.report(key, "--limit=2", "--before-revision=9")));
        seen.push((await history.run(key, "--revision=4")).stdout);
      }
    }
  });
  return seen;
}

/** The two keys take turns from revision 2 on. */
async function writeLives(client: Client): Promise<void> {
  for (const value of ["a", "b", null, "c"])
    for (const key of ["gone", "live"])
      await (value === null ? client.kv.delete(key) : client.kv.put(key, value));
  await client.kv.delete("gone");
  for (let at = 0; at < 3; at++) await client.kv.put("other", "");
}
