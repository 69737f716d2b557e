// @needs control-plane
/** A real kube-apiserver on three clusters, with the sample's flags and the certificates of docs/kubernetes-applications.md. */
import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { mkdtempSync, readFileSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { parseAllDocuments } from "yaml";
import type { QuorateCluster } from "../../operator/api/gen/types.ts";
import { bundleOf, pairOf } from "../../operator/cluster/model/certificates.ts";
import { managedCertificatesOf } from "../../operator/cluster/model/managed-certificates.ts";
import { buildView, type ClusterView } from "../../operator/cluster/model/cluster-view.ts";
import { suppliedCertificateProblem } from "../../operator/cluster/model/external-certificate.ts";
import type { Secret } from "../../operator/cluster/model/kube-types.ts";
import { CLIENT_PORT, clusterNames } from "../../operator/cluster/model/names.ts";
import { buildArguments } from "../../operator/cluster/objects/arguments.ts";
import { ROOT } from "../support/scan.ts";
import { Cluster } from "../support/cluster.ts";
import { codeBlocks, sectionOf } from "../support/markdown.ts";
import { Pki } from "../support/tls.ts";
import { succeed, tool, until } from "../support/tools.ts";
import { observedStateOf, PINNED } from "../support/fixtures/observed.ts";
import { apiServerFlags, ControlPlane } from "../support/control-plane.ts";

interface Pod {
  readonly containers: readonly [
    {
      readonly command: readonly string[];
      readonly readinessProbe: { readonly httpGet: { readonly path: string } };
      readonly livenessProbe: { readonly httpGet: { readonly path: string } };
      readonly volumeMounts: readonly [{ readonly mountPath: string }];
    },
  ];
  readonly volumes: readonly [{ readonly secret: { readonly secretName: string } }];
}

interface List {
  readonly metadata: { readonly resourceVersion: string };
  readonly items: readonly { readonly metadata: { readonly name: string } }[];
}

const read = (...path: string[]): string => readFileSync(join(...path), "utf8");
const OBJECTS = parseAllDocuments(
  read(ROOT, "manifests/samples/kube-apiserver-three-clusters.yaml"),
).map((document) => document.toJS() as unknown);
const CLUSTERS = OBJECTS.slice(0, -1) as QuorateCluster[];
const POD = (OBJECTS.at(-1) as { spec: { template: { spec: Pod } } }).spec.template.spec;
const [CONTAINER] = POD.containers;

const NAMESPACE = "kube-system";
const CONFIG_MAPS = `/api/v1/namespaces/${NAMESPACE}/configmaps`;
const LEASES = `/apis/coordination.k8s.io/v1/namespaces/${NAMESPACE}/leases`;
const EVENTS = `/api/v1/namespaces/${NAMESPACE}/events`;
const ABOUT = { kind: "Pod", namespace: NAMESPACE, name: "web" };
const RESOURCES: readonly (readonly [path: string, store: string, fields: object])[] = [
  [CONFIG_MAPS, "kube-main", {}],
  [LEASES, "kube-leases", {}],
  [EVENTS, "kube-events", { involvedObject: ABOUT }],
  [
    `/apis/events.k8s.io/v1/namespaces/${NAMESPACE}/events`,
    "kube-events",
    {
      regarding: ABOUT,
      eventTime: "2026-01-01T00:00:00.000000Z",
      type: "Normal",
      reason: "Tested",
      action: "Test",
      reportingController: "example.org/test",
      reportingInstance: "test",
    },
  ],
];

const home = mkdtempSync(join(tmpdir(), "conformance-overrides-"));
const stores = new Map<string, Cluster>();
let plane: ControlPlane;

/** Runs the page's commands. Each Secret becomes a folder, as in a pod that mounts it. */
async function createSecrets(): Promise<void> {
  const page = read(ROOT, "docs/kubernetes-applications.md");
  const [block] = codeBlocks(sectionOf(page, "kube-apiserver on three clusters"));
  const kubectl = `kubectl() {
    [ "$1" = create ] || return 0
    mkdir "$4"
    for flag in "\${@:5}"; do IFS== read -r _ key file <<<"$flag"; cp "$file" "$4/$key"; done
  }`;
  await succeed(["bash", "-ec", `${kubectl}\n${block?.code}`], { cwd: home });
}

function secretOf(name: string, texts: readonly (readonly [string, string])[]): [string, Secret] {
  const data = Object.fromEntries(texts.map(([key, text]) => [key, btoa(text)]));
  return [name, { apiVersion: "v1", kind: "Secret", metadata: { name }, data }];
}

/** What the operator sees once it has created the cluster's own CA, for which `pki` stands. */
function viewOf({ metadata: { name }, spec }: QuorateCluster, pki: Pki): ClusterView {
  const shared = spec.tls?.client?.issuer?.secretRef?.name ?? assert.fail("no shared Secret");
  const files = readdirSync(join(home, shared)).map(
    (key) => [key, read(home, shared, key)] as const,
  );
  const secrets = new Map([
    secretOf(shared, files),
    secretOf(clusterNames(name).authority, [["tls.crt", pki.authority.certificate]]),
  ]);
  const observed = observedStateOf({
    cluster: { name, namespace: "default" },
    spec: { unsafe: {}, ...spec },
    members: [],
    journal: { pinned: { ...PINNED, transport: "Tls" } },
    observed: { secrets, now: Date.now() },
  });
  const journal = observed.journal?.document ?? assert.fail();
  return buildView(observed, journal);
}

/** Starts a member with the certificate, the CAs, and the compaction that the operator gives it. */
async function startStore(cluster: QuorateCluster): Promise<void> {
  const { name } = cluster.metadata;
  const pki = new Pki(join(home, name));
  const view = viewOf(cluster, pki);
  assert.equal(suppliedCertificateProblem(view), null);
  const server = managedCertificatesOf(view)[0] ?? assert.fail();
  const pair = pairOf(view.observed, server) ?? assert.fail();
  pki.replace("server.pem", pair.certificate);
  pki.replace("server.key", pair.key);
  pki.writeTrusted(bundleOf(view.observed, server) ?? "");
  assert.ok(new X509Certificate(pair.certificate).checkHost(hostOf(name)));
  const all = buildArguments({ name, namespace: "default" }, view.spec, view.journal.pinned);
  assert.ok(all.includes("--client-cert-auth=true"));
  // kube-apiserver does not compact in the sample.
  assert.ok(all.includes("--auto-compaction-retention=5m"), all.join(" "));
  const flags = all.filter((flag) => /^--(auto-compaction|quota)/.test(flag));
  stores.set(name, await Cluster.start({ product: "quorate", members: 1, tls: pki, flags }));
}

function hostOf(name: string): string {
  return `${clusterNames(name).clientService}.default.svc`;
}

/** The sample's flag with the addresses and files of this machine. */
function localized(flag: string): string {
  let local = flag.replace(
    CONTAINER.volumeMounts[0].mountPath,
    join(home, POD.volumes[0].secret.secretName),
  );
  for (const [name, cluster] of stores)
    local = local.replace(`${hostOf(name)}:${CLIENT_PORT}`, cluster.endpoints);
  assert.doesNotMatch(local, /^--etcd.*\.svc/);
  return local;
}

async function storesWith(key: string): Promise<string[]> {
  const found: string[] = [];
  for (const [name, cluster] of stores) {
    const flags = [
      `--endpoints=${cluster.member(0).clientUrl}`,
      ...(cluster.tls?.clientFlags ?? []),
    ];
    if ((await succeed([tool("etcdctl"), ...flags, "get", "--keys-only", key])) !== "")
      found.push(name);
  }
  return found;
}

/** Creates an object, and finds it in a list and in a watch that starts before it. */
async function assertServed(path: string, name: string, fields: object = {}): Promise<void> {
  const list = async (): Promise<List> => (await plane.call("GET", path)).body as List;
  const { resourceVersion } = (await list()).metadata;
  const created = await plane.call("POST", path, { metadata: { name }, ...fields });
  assert.equal(created.status, 201, JSON.stringify(created.body));
  assert.ok((await list()).items.some(({ metadata }) => metadata.name === name));
  const query = `resourceVersion=${resourceVersion}&fieldSelector=metadata.name=${name}`;
  let event: unknown;
  await until("the watch has an event", 30_000, async () => {
    event = (await plane.call("GET", `${path}?watch=1&timeoutSeconds=1&${query}`)).body;
    return event !== "";
  });
  assert.deepEqual(event, { type: "ADDED", object: created.body });
}

describe("kube-apiserver on three clusters", () => {
  before(async () => {
    await createSecrets();
    for (const cluster of CLUSTERS) await startStore(cluster);
    // kube-apiserver rejects some flags if they are repeated.
    const usual = apiServerFlags({ files: "", data: "" }, 0);
    const flags = CONTAINER.command
      .slice(1)
      .filter((flag) => !usual.includes(flag))
      .map(localized);
    plane = await ControlPlane.start([], { controllers: false, flags });
  });
  after(async () => {
    await Promise.all([...stores.values()].map((cluster) => cluster.stop()));
    await (plane as ControlPlane | undefined)?.stop();
    rmSync(home, { recursive: true });
  });

  it("keeps each resource in its own cluster only, and lists and watches it", async () => {
    await Promise.all(
      RESOURCES.map(async ([path, store, fields], at) => {
        await assertServed(path, `object-${at}`, fields);
        const key = `/registry/${path.split("/").at(-1)}/${NAMESPACE}/object-${at}`;
        assert.deepEqual(await storesWith(key), [store], path);
      }),
    );
  });

  it("serves the rest and passes its probes while the events are down, and serves them again afterwards", async () => {
    const events = stores.get("kube-events") ?? assert.fail();
    await events.member(0).stop("SIGKILL");
    await until("kube-apiserver notices", 30_000, async () => {
      const { body } = await plane.call("GET", "/readyz/etcd-override-0");
      return body !== "ok";
    });
    await Promise.all([assertServed(CONFIG_MAPS, "later"), assertServed(LEASES, "later")]);
    for (const { httpGet } of [CONTAINER.readinessProbe, CONTAINER.livenessProbe])
      assert.deepEqual(await plane.call("GET", httpGet.path), { status: 200, body: "ok" });

    events.restart(events.member(0));
    await until("the events are back", 60_000, () =>
      plane.call("GET", `${EVENTS}/object-2`).then(
        ({ status }) => status === 200,
        () => false,
      ),
    );
  });
});
