// @always
// @needs helm
/** Checks the chart with helm, and compares its output with files. `UPDATE_GOLDEN=1` rewrites them. */
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import {
  INSTALL_PATH,
  installManifest,
  templateArguments,
} from "../../node/tooling/install-manifest.ts";
import { RESOURCE_SCHEMAS } from "../../operator/api/schema/catalog.ts";
import { ROOT } from "../support/scan.ts";
import { refusalsOf } from "../support/openshift.ts";
import { CHART, type Rendered, helm, objectsOf, render, renderRelease } from "./support/helm.ts";

const NO_CRDS = "crds.enabled=false";
const NAMESPACED = ['watchNamespaces=["blue","green"]', "rbac.clusterReads=false"];
const EVERYTHING = [
  "metrics.podMonitor.enabled=true",
  'metrics.podMonitor.labels={"team":"data"}',
  "metrics.rules.enabled=true",
  "networkPolicy.enabled=true",
  'networkPolicy.metricsFrom=[{"namespaceSelector":{"matchLabels":{"name":"monitoring"}}}]',
  'pullSecrets=["registry"]',
  `image.digest="sha256:${"0".repeat(64)}"`,
  'nodeSelector={"disk":"ssd"}',
  'tolerations=[{"key":"infra","operator":"Exists"}]',
  'affinity={"nodeAffinity":{}}',
  'topologySpreadConstraints=[{"maxSkew":2,"topologyKey":"zone","whenUnsatisfiable":"DoNotSchedule"}]',
  'priorityClassName="high"',
  'extraArgs=["--log-level=debug"]',
  'env=[{"name":"TZ","value":"UTC"}]',
  'imagePullSecrets=[{"name":"registry"},"mirror"]',
  'extraEnv=[{"name":"NO_PROXY","value":".svc"}]',
  'extraEnvFrom=[{"configMapRef":{"name":"proxy"}}]',
  'extraVolumes=[{"name":"ca","configMap":{"name":"ca"}}]',
  'extraVolumeMounts=[{"name":"ca","mountPath":"/ca"}]',
  'extraContainers=[{"name":"proxy","image":"proxy"}]',
  'podSpec={"hostAliases":[{"ip":"10.0.0.1","hostnames":["registry"]}]}',
  'commonLabels={"cost":"42","c":"e","app.kubernetes.io/name":"x"}',
  'commonAnnotations={"owner":"data"}',
  'extraObjects=[{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"{{ .Release.Name }}-ca"}}]',
  'podAnnotations={"a":"b"}',
  'podLabels={"c":"d"}',
  'clusterDomain="example.test"',
  'serviceAccount.name="runner"',
  'serviceAccount.annotations={"role":"x"}',
];

const ofKind = (objects: readonly Rendered[], kind: string): Rendered[] =>
  objects.filter((object) => object.kind === kind);

interface PodSpec {
  readonly securityContext: { readonly runAsNonRoot: boolean; readonly seccompProfile: object };
  readonly containers: readonly {
    readonly securityContext?: object;
    readonly args?: readonly string[];
  }[];
}

interface Deployment extends Rendered {
  readonly spec: { readonly selector: object; readonly template: { readonly spec: PodSpec } };
}

function deploymentOf(objects: readonly Rendered[]): Deployment {
  const [deployment] = ofKind(objects, "Deployment");
  assert.ok(deployment !== undefined);
  return deployment as Deployment;
}

const podOf = (objects: readonly Rendered[]): PodSpec => deploymentOf(objects).spec.template.spec;

const idOf = ({ kind, metadata: { namespace = "", name } }: Rendered): string =>
  `${kind} ${namespace}/${name}`;

describe("helm", () => {
  it("finds no fault in the chart", async () => {
    const { code, stdout } = await helm("lint", CHART, "--strict");
    assert.equal(code, 0, stdout);
  });

  const goldens: Readonly<Record<string, readonly string[]>> = {
    default: [NO_CRDS],
    namespaced: [NO_CRDS, ...NAMESPACED],
    everything: [NO_CRDS, ...EVERYTHING],
  };
  for (const [name, values] of Object.entries(goldens)) {
    it(`renders the same as test/support/fixtures/chart/${name}.yaml`, async () => {
      const path = join(ROOT, "test/support/fixtures/chart", `${name}.yaml`);
      const rendered = await render(...values);
      if (process.env["UPDATE_GOLDEN"] === "1") writeFileSync(path, rendered);
      assert.equal(rendered, readFileSync(path, "utf8"));
    });
  }

  it("takes the durations that the operator takes", async () => {
    const text = await render('leaderElection.leaseDuration="1h1m30s"');
    assert.match(text, /--leader-election-lease-duration=1h1m30s/);
  });

  it("rejects values that the schema does not have, and values of a wrong type", async () => {
    for (const [value, complaint] of [
      ["replica=3", /replica/],
      ['replicas="two"', /replicas/],
      ["replicas=-1", /replicas/],
      ['image.pullPolicy="Sometimes"', /pullPolicy/],
      ['image.digest="sha256:abc"', /digest/],
      ['watchNamespaces=["Not A Name"]', /watchNamespaces/],
      ['watchNamespaces=["a","a"]', /watchNamespaces/],
      ['extraArgs=["log-level"]', /extraArgs/],
      ['leaderElection.leaseDuration="15"', /leaseDuration/],
      ["metrics.port=80", /port/],
      ['podSpec={"containers":[]}', /podSpec/],
    ] as const)
      await assert.rejects(render(value), complaint, value);
  });
});

describe("the chart", () => {
  it("keeps the CustomResourceDefinitions when the release is uninstalled, unless configured otherwise", async () => {
    const policies = async (...values: string[]): Promise<unknown[]> =>
      ofKind(objectsOf(await render(...values)), "CustomResourceDefinition").map(
        ({ metadata }) => metadata.annotations?.["helm.sh/resource-policy"],
      );
    assert.deepEqual(
      await policies(),
      Array.from({ length: RESOURCE_SCHEMAS.length }, () => "keep"),
    );
    assert.deepEqual(
      await policies("crds.keep=false"),
      Array.from({ length: RESOURCE_SCHEMAS.length }, () => undefined),
    );
    assert.deepEqual(await policies(NO_CRDS), []);
  });

  it("gives no right outside the listed namespaces, and none cluster-wide", async () => {
    const objects = objectsOf(await render(NO_CRDS, ...NAMESPACED, "rbac.aggregate=false"));
    assert.deepEqual(ofKind(objects, "ClusterRole"), []);
    assert.deepEqual(ofKind(objects, "ClusterRoleBinding"), []);
    const places = ofKind(objects, "RoleBinding").map(({ metadata }) => metadata.namespace ?? "");
    assert.deepEqual(places.toSorted(), ["blue", "green", "quorate-system"]);
  });

  it("requests pods that Pod Security `restricted` admits", async () => {
    const objects = objectsOf(await render(NO_CRDS, ...EVERYTHING));
    const specs = [podOf(objects), ...ofKind(objects, "Pod").map(({ spec }) => spec as PodSpec)];
    assert.equal(specs.length, 2);
    for (const { securityContext, containers } of specs) {
      assert.equal(securityContext.runAsNonRoot, true);
      assert.deepEqual(securityContext.seccompProfile, { type: "RuntimeDefault" });
      // The first container is the chart's own, the others are the user's.
      assert.deepEqual(containers[0]?.securityContext, {
        allowPrivilegeEscalation: false,
        readOnlyRootFilesystem: true,
        capabilities: { drop: ["ALL"] },
      });
    }
  });

  it("requests pods that OpenShift admits without further rights", async () => {
    const objects = objectsOf(await render(NO_CRDS));
    const specs = [podOf(objects), ...ofKind(objects, "Pod").map(({ spec }) => spec as PodSpec)];
    assert.equal(specs.length, 2);
    for (const spec of specs) assert.deepEqual(refusalsOf(spec), []);
  });

  it("leaves away the fields of the security contexts that are null", async () => {
    const objects = objectsOf(
      await render(NO_CRDS, "podSecurityContext.runAsNonRoot=null", "securityContext=null"),
    );
    const { securityContext, containers } = podOf(objects);
    assert.deepEqual(Object.keys(securityContext), ["seccompProfile"]);
    assert.deepEqual(Object.keys(containers[0]?.securityContext ?? {}), []);
  });

  it("adds common labels and annotations to every object, and replaces none of its own", async () => {
    const objects = objectsOf(await render(...EVERYTHING, "dashboards.enabled=true"));
    for (const object of objects.filter(({ metadata }) => metadata.name !== "quorate-ca")) {
      const { labels, annotations } = object.metadata;
      assert.deepEqual([labels?.["cost"], annotations?.["owner"]], ["42", "data"], idOf(object));
      assert.notEqual(labels?.["app.kubernetes.io/name"], "x", idOf(object));
    }
  });

  it("can be renamed without another selector, which a Deployment could not take over", async () => {
    const before = deploymentOf(objectsOf(await render(NO_CRDS)));
    for (const [value, name] of [
      ['nameOverride="kv"', "quorate-kv"],
      ['nameOverride="quorate"', "quorate"],
      ['fullnameOverride="kv"', "kv"],
    ] as const) {
      const after = deploymentOf(objectsOf(await render(NO_CRDS, value)));
      assert.equal(after.metadata.name, name);
      assert.deepEqual(after.spec.selector, before.spec.selector);
    }
  });

  it("tests the installation with a valid name of a cluster, however long the name of the release is", async () => {
    // Helm's limit for names of releases.
    const objects = objectsOf(await renderRelease(`system/${"release-".repeat(6)}quora`, NO_CRDS));
    const [cluster] = ofKind(objects, "QuorateCluster");
    assert.match(cluster?.metadata.name ?? "", /^[a-z0-9-]{1,35}-test$/);
  });

  it("shares no name and no lease between operators of different namespaces", async () => {
    const [blue = [], green = []] = await Promise.all(
      ["blue", "green"].map(async (team) =>
        objectsOf(await renderRelease(`${team}/operator`, NO_CRDS, `watchNamespaces=["${team}"]`)),
      ),
    );
    const names = new Set(blue.map(idOf));
    assert.deepEqual(
      green.map(idOf).filter((id) => names.has(id)),
      [],
    );
    const [first, second] = await Promise.all(
      ["one", "two"].map(async (name) => {
        const rendered = await renderRelease(`tools/${name}`, NO_CRDS, 'watchNamespaces=["blue"]');
        const { containers } = podOf(objectsOf(rendered));
        return containers[0]?.args?.find((flag) => flag.startsWith("--leader-election-name="));
      }),
    );
    assert.ok(first !== undefined && first !== second, first);
  });

  it("pulls nothing from the default repository, unless a policy is set", async () => {
    const pulls = async (...values: string[]): Promise<unknown> => {
      const text = await render(NO_CRDS, ...values);
      const policies = new Set(text.match(/(?<=[pP]ullPolicy: )\w+/g));
      return [...policies, text.includes("QUORATE_OPERATOR_PULL_DEFAULT_IMAGE")];
    };
    const own = 'image.repository="registry.example/quorate"';
    assert.deepEqual(await pulls(), ["Never", false]);
    assert.deepEqual(await pulls('image.pullPolicy="IfNotPresent"'), ["IfNotPresent", true]);
    assert.deepEqual(await pulls(own), ["IfNotPresent", false]);
    assert.deepEqual(await pulls(own, 'image.pullPolicy="Always"'), ["Always", false]);
  });

  it("has no disruption budget with one replica", async () => {
    assert.equal(ofKind(objectsOf(await render(NO_CRDS)), "PodDisruptionBudget").length, 1);
    const one = objectsOf(await render(NO_CRDS, "replicas=1"));
    assert.deepEqual(ofKind(one, "PodDisruptionBudget"), []);
  });
});

describe("manifests/install.yaml", () => {
  it("is what helm renders", async () => {
    const { stdout } = await helm(...templateArguments(ROOT));
    assert.equal(readFileSync(join(ROOT, INSTALL_PATH), "utf8"), installManifest(ROOT, stdout));
  });
});
