/** The objects of a cluster: compared with the files in `golden`, and properties that hold for every spec. */
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { describe, it } from "node:test";
import { parse, stringify } from "yaml";
import { withDefaults } from "../../../../../operator/api/apply-defaults.ts";
import type { QuorateCluster, QuorateClusterSpec } from "../../../../../operator/api/gen/types.ts";
import type { AppliedObject } from "../../../../../operator/cluster/model/action.ts";
import { buildListeners } from "../../../../../operator/cluster/objects/listeners.ts";
import { buildPodMonitor, buildRules } from "../../../../../operator/cluster/objects/monitors.ts";
import { podsToKeep } from "../../../../../operator/cluster/model/budget.ts";
import { buildView, quorumOf } from "../../../../../operator/cluster/model/cluster-view.ts";
import {
  buildBudget,
  buildNetworkPolicy,
  buildServiceAccount,
} from "../../../../../operator/cluster/objects/policies.ts";
import {
  buildClientService,
  buildPeerService,
} from "../../../../../operator/cluster/objects/services.ts";
import { buildStatefulSet } from "../../../../../operator/cluster/objects/stateful-set.ts";
import { type PinnedSettings } from "../../../../../operator/cluster/model/journal.ts";
import { APPLIED_ANNOTATION } from "../../../../../operator/cluster/model/names.ts";
import { observedStateOf } from "../../../../support/fixtures/observed.ts";

/** UPDATE_GOLDEN=1 writes the golden files again. Read the difference: a changed pod template restarts every cluster. */
const UPDATES = process.env["UPDATE_GOLDEN"] === "1";

function clusterOf(spec: Partial<QuorateClusterSpec>): QuorateCluster {
  return {
    apiVersion: "quorate.io/v1alpha1",
    kind: "QuorateCluster",
    metadata: { name: "kv", namespace: "data", uid: "7b1f", generation: 3 },
    spec: { storage: { size: "8Gi" }, ...spec },
  };
}

function pinnedOf({ spec }: QuorateCluster): PinnedSettings {
  return {
    version: spec.version ?? "1.4.2",
    repository: "ghcr.io/quorate/quorate",
    layoutRevision: "v1",
    clusterDomain: "cluster.local",
    transport: spec.unsafe?.plaintext === true ? "Plaintext" : "Tls",
  };
}

function statefulSetOf(spec: Partial<QuorateClusterSpec>, replicas = 3): AppliedObject {
  const cluster = clusterOf(spec);
  const pinned = pinnedOf(cluster);
  return buildStatefulSet({
    cluster,
    spec: withDefaults(cluster.spec),
    pinned,
    replicas,
    claimSize: cluster.spec.storage.size,
  });
}

function objectsOf(spec: Partial<QuorateClusterSpec>): AppliedObject[] {
  const cluster = clusterOf(spec);
  const whole = withDefaults(cluster.spec);
  return [
    buildServiceAccount(cluster),
    buildPeerService(cluster),
    buildClientService(cluster, whole),
    buildNetworkPolicy(cluster, whole, "quorate-system"),
    buildBudget(cluster, quorumOf(Math.max(3, whole.replicas))),
    buildPodMonitor(cluster, whole),
    buildRules(cluster, whole),
    statefulSetOf(spec),
  ];
}

interface PodParts {
  readonly metadata: { readonly labels: Record<string, string>; readonly annotations: object };
  readonly spec: {
    readonly [field: string]: unknown;
    readonly securityContext: Record<string, unknown>;
    readonly containers: readonly Record<string, unknown>[];
    readonly volumes: readonly { readonly name: string }[];
  };
}

function templateOf({ object }: AppliedObject): PodParts {
  return (object as unknown as { spec: { template: PodParts } }).spec.template;
}

const SPECS: Readonly<Record<string, Partial<QuorateClusterSpec>>> = {
  smallest: {},
  plaintext: { replicas: 1, unsafe: { plaintext: true } },
  production: {
    replicas: 5,
    version: "1.5.0",
    image: { repository: "registry.example.org/quorate", pullSecrets: [{ name: "pull" }] },
    storage: { size: "100Gi", storageClassName: "fast", accessMode: "ReadWriteOnce" },
    server: { quotaBackend: "16Gi", extraArgs: { "log-level": "warn" } },
    tls: { client: { mode: "Server", extraNames: ["kv.example.org"] } },
    scheduling: { hosts: "Required", zones: "Required" },
    clientService: { type: "LoadBalancer", annotations: { "example.org/lb": "internal" } },
    monitoring: { labels: { release: "prometheus" } },
    podTemplate: {
      metadata: { labels: { team: "storage" }, annotations: { "example.org/scrape": "no" } },
      spec: {
        priorityClassName: "high",
        tolerations: [{ key: "db", operator: "Exists" }],
        containers: [{ name: "quorate", resources: { limits: { memory: "4Gi" } } }],
      },
    },
  },
};

describe("the objects of a cluster", () => {
  for (const [name, spec] of Object.entries(SPECS)) {
    it(`match the golden file ${name}`, () => {
      const file = new URL(`../golden/${name}.yaml`, import.meta.url);
      const objects = objectsOf(spec).map(({ object }) => object);
      if (UPDATES)
        writeFileSync(
          file,
          objects.map((each) => stringify(each, { aliasDuplicateObjects: false })).join("---\n"),
        );
      const golden = readFileSync(file, "utf8")
        .split("\n---\n")
        .map((text) => parse(text) as unknown);
      assert.deepEqual(JSON.parse(JSON.stringify(objects)), golden);
    });
  }

  it("have the cluster as their owner, and its labels", () => {
    for (const { object } of objectsOf(SPECS["production"] ?? {})) {
      const [owner] = object.metadata.ownerReferences ?? [];
      assert.equal(owner?.uid, "7b1f");
      assert.equal(object.metadata.labels?.["quorate.io/cluster"], "kv");
    }
  });
});

describe("the StatefulSet", () => {
  it("has a template that depends only on the spec and the pinned settings", () => {
    const one = statefulSetOf({ replicas: 1 }, 1).object.metadata;
    const seven = statefulSetOf({ replicas: 7 }, 7).object.metadata;
    assert.equal(one.annotations?.[APPLIED_ANNOTATION], seven.annotations?.[APPLIED_ANNOTATION]);
    const template = (replicas: number): PodParts =>
      templateOf(statefulSetOf({ replicas }, replicas));
    assert.deepEqual(template(1), template(7));
    assert.doesNotMatch(JSON.stringify(template(3)), /kv-[0-9]/, "no member is named");
  });

  it("has pods that the Pod Security profile restricted admits", () => {
    for (const spec of Object.values(SPECS)) {
      const { spec: pod } = templateOf(statefulSetOf(spec));
      assert.equal(pod.securityContext["runAsNonRoot"], true);
      assert.deepEqual(pod.securityContext["seccompProfile"], { type: "RuntimeDefault" });
      assert.equal(pod["automountServiceAccountToken"], false);
      for (const container of pod.containers) {
        const context = container["securityContext"] as Record<string, unknown>;
        assert.equal(context["allowPrivilegeEscalation"], false);
        assert.deepEqual(context["capabilities"], { drop: ["ALL"] });
      }
    }
  });

  it("includes spec.podTemplate, except for fields that the operator needs", () => {
    const { spec, metadata } = templateOf(
      statefulSetOf({
        podTemplate: {
          metadata: { labels: { "quorate.io/cluster": "other", tier: "one" } },
          spec: {
            hostname: "elsewhere",
            nodeSelector: { disk: "ssd" },
            containers: [
              {
                name: "quorate",
                args: ["--force"],
                image: "example.org/debug:1",
                readinessProbe: null,
                env: [
                  { name: "POD_NAME", value: "kv-7" },
                  { name: "NODE_OPTIONS", value: "--max-old-space-size=512" },
                ],
                volumeMounts: [{ name: "mine", mountPath: "/var/lib/quorate" }],
              },
              { name: "sidecar", image: "example.org/sidecar:1" },
            ],
            volumes: [
              { name: "boot", emptyDir: {} },
              { name: "mine", emptyDir: {} },
            ],
          },
        },
      }),
    );
    const plain = templateOf(statefulSetOf({}));
    const [own, sidecar] = spec.containers;
    assert.equal(metadata.labels["quorate.io/cluster"], "kv");
    assert.equal(metadata.labels["tier"], "one");
    assert.equal(spec["hostname"], undefined);
    assert.deepEqual(spec["nodeSelector"], { disk: "ssd" });
    assert.deepEqual(own?.["args"], plain.spec.containers[0]?.["args"]);
    assert.deepEqual(own?.["readinessProbe"], plain.spec.containers[0]?.["readinessProbe"]);
    assert.equal(own?.["image"], "example.org/debug:1");
    assert.deepEqual(own?.["env"], [
      { name: "POD_NAME", valueFrom: { fieldRef: { fieldPath: "metadata.name" } } },
      { name: "NODE_OPTIONS", value: "--max-old-space-size=512" },
    ]);
    assert.deepEqual(own?.["volumeMounts"], plain.spec.containers[0]?.["volumeMounts"]);
    assert.equal(sidecar?.["name"], "sidecar");
    assert.deepEqual(spec.volumes.slice(0, plain.spec.volumes.length), plain.spec.volumes);
    assert.equal(spec.volumes.at(-1)?.name, "mine");
  });

  it("requires client certificates only with mutual TLS", () => {
    const args = (spec: Partial<QuorateClusterSpec>): string =>
      JSON.stringify(templateOf(statefulSetOf(spec)).spec.containers[0]?.["args"]);
    assert.match(args({}), /--client-cert-auth=true/);
    assert.doesNotMatch(args({ tls: { client: { mode: "Server" } } }), /"--client-cert-auth/);
    assert.match(args({ tls: { client: { mode: "Server" } } }), /--peer-client-cert-auth=true/);
    assert.doesNotMatch(args({ unsafe: { plaintext: true } }), /cert|https/);
  });
});

describe("the Services", () => {
  const specOf = ({ object }: AppliedObject): Record<string, unknown> =>
    (object as unknown as { spec: Record<string, unknown> }).spec;

  it("include what the spec adds, and go on reaching the members", () => {
    const added = {
      ipFamilyPolicy: "PreferDualStack",
      selector: { app: "other" },
      ports: [
        { name: "client", port: 443, nodePort: 30_079, targetPort: "probe" },
        { name: "proxy", port: 8080 },
      ],
    };
    const metadata = { labels: { lb: "internal" }, annotations: { "example.org/lb": "a" } };
    const service = { ...metadata, spec: added };
    const cluster = clusterOf({ clientService: service, peerService: service });
    const whole = withDefaults(cluster.spec);
    const client = buildClientService(cluster, whole);
    const plain = buildClientService(cluster, withDefaults(clusterOf({}).spec));
    assert.equal(client.object.metadata.labels?.["lb"], "internal");
    assert.equal(specOf(client)["ipFamilyPolicy"], "PreferDualStack");
    assert.deepEqual(specOf(client)["selector"], specOf(plain)["selector"]);
    assert.deepEqual(specOf(client)["ports"], [
      { name: "client", port: 443, nodePort: 30_079, targetPort: "client", protocol: "TCP" },
      { name: "proxy", port: 8080 },
    ]);
    const peers = buildPeerService(cluster, whole);
    assert.equal(peers.object.metadata.annotations?.["example.org/lb"], "a");
    assert.deepEqual(specOf(peers), {
      ...specOf(buildPeerService(cluster)),
      ipFamilyPolicy: "PreferDualStack",
    });
  });
});

describe("a listener", () => {
  const gateways = [{ name: "edge", namespace: "infra", sectionName: "tls" }];
  const listeners = [
    { name: "edge", type: "ClusterIP", hostNames: ["kv.example.org"], gateways },
  ] as const;
  const build = (routes: boolean): AppliedObject[] => {
    const cluster = clusterOf({ listeners });
    return buildListeners(cluster, withDefaults(cluster.spec), 3, routes);
  };

  it("has only DNS names in lowercase in its route, and no route without one", () => {
    const namesOf = (hostNames: string[]): unknown[] => {
      const cluster = clusterOf({ listeners: [{ name: "edge", hostNames, gateways }] });
      const [, ...routes] = buildListeners(cluster, withDefaults(cluster.spec), 3, true);
      return routes.map(
        ({ object }) => (object as { spec?: { hostnames: unknown } }).spec?.hostnames,
      );
    };
    assert.deepEqual(namesOf(["KV.example.org", "10.0.0.7", "fd00::7"]), [["kv.example.org"]]);
    assert.deepEqual(namesOf(["10.0.0.7"]), []);
  });

  it("has a route from its gateways, if the API server knows TLSRoute", () => {
    assert.deepEqual(
      build(false).map(({ object }) => object.kind),
      ["Service"],
    );
    const [, route] = build(true).map(({ object }) => object as { readonly spec?: unknown });
    assert.deepEqual(route?.spec, {
      parentRefs: gateways,
      hostnames: ["kv.example.org"],
      rules: [{ backendRefs: [{ name: "kv-edge", port: 2379 }] }],
    });
  });
});

describe("the disruption budget", () => {
  const minimum = (voters: number, wanted: number): unknown => {
    const members = Array.from({ length: voters }, () => ({}));
    const observed = observedStateOf({ members, spec: { replicas: wanted } });
    assert.ok(observed.journal !== null);
    return podsToKeep(buildView(observed, observed.journal.document));
  };

  it("keeps a quorum of the existing and the planned voters", () => {
    assert.equal(minimum(3, 3), 2);
    assert.equal(minimum(5, 5), 3);
    assert.equal(minimum(3, 5), 3, "growing");
    assert.equal(minimum(5, 3), 3, "shrinking");
    assert.equal(minimum(1, 3), 2, "beginning");
    assert.equal(minimum(2, 2), 2);
  });

  it("does not exist for a single member, whose node could never be drained", () => {
    assert.equal(minimum(1, 1), null);
  });
});
