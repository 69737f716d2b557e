/** The pod template: which fields a user can change, and which ones not. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { withDefaults } from "../../../../../operator/api/apply-defaults.ts";
import type { PodTemplateSpec, QuorateCluster } from "../../../../../operator/api/gen/types.ts";
import {
  buildStatefulSet,
  layoutOf,
} from "../../../../../operator/cluster/objects/stateful-set.ts";
import { digestOf } from "../../../../../operator/base/digest.ts";

interface Probe {
  readonly httpGet: { readonly path: string };
  readonly periodSeconds: number;
  readonly failureThreshold: number;
}

interface Container {
  readonly name: string;
  readonly image: string;
  readonly args: readonly string[];
  readonly startupProbe: Probe;
  readonly livenessProbe: Probe;
  readonly readinessProbe: Probe;
  readonly [field: string]: unknown;
}

interface Template {
  readonly metadata: { readonly labels: Readonly<Record<string, string>> };
  readonly spec: {
    readonly containers: readonly Container[];
    readonly [field: string]: unknown;
  };
}

const DOMAIN = "k8s.example.test";

function template(podTemplate?: PodTemplateSpec, replicas = 3, layoutRevision = "v1"): Template {
  const cluster: QuorateCluster = {
    apiVersion: "quorate.io/v1alpha1",
    kind: "QuorateCluster",
    metadata: { name: "kv", namespace: "data", uid: "1" },
    spec: {
      replicas,
      storage: { size: "8Gi" },
      ...(podTemplate === undefined ? {} : { podTemplate }),
    },
  };
  const { object } = buildStatefulSet({
    cluster,
    spec: withDefaults(cluster.spec),
    pinned: {
      version: "1.4.2",
      repository: "example.org/quorate",
      layoutRevision,
      clusterDomain: DOMAIN,
      transport: "Tls",
    },
    replicas,
    claimSize: "8Gi",
  });
  return (object as unknown as { spec: { template: Template } }).spec.template;
}

function memberOf({ spec }: Template): Container {
  const [member] = spec.containers;
  assert.equal(member?.name, "quorate");
  return member;
}

describe("a member's pod", () => {
  it("has no hook, no token and no member list, so that nothing in it changes the membership", () => {
    const made = template();
    assert.equal(memberOf(made)["lifecycle"], undefined);
    assert.equal(made.spec["automountServiceAccountToken"], false);
    assert.equal(made.spec["initContainers"], undefined);
    const flags = memberOf(made).args.map((arg) => arg.replace(/=.*/, ""));
    const initial = flags.filter((flag) => flag.startsWith("--initial-cluster"));
    assert.deepEqual(initial, []);
    assert.deepEqual(template(undefined, 7), made);
  });

  it("has a liveness probe that does not depend on a quorum", () => {
    const { startupProbe, livenessProbe, readinessProbe } = memberOf(template());
    assert.equal(startupProbe.httpGet.path, "/livez");
    assert.equal(livenessProbe.httpGet.path, "/livez");
    assert.equal(readinessProbe.httpGet.path, "/ready");
    const seconds = ({ periodSeconds, failureThreshold }: Probe): number =>
      periodSeconds * failureThreshold;
    assert.ok(seconds(livenessProbe) >= 60);
    assert.ok(seconds(startupProbe) >= 600);
  });

  it("is always the same for layout v1, since a change would restart every member", () => {
    assert.equal(digestOf(template()), "c9e4bf278da30a07", "another template is another layout");
  });

  it("is always the same for layout v3, and shows its layout", () => {
    const made = template(undefined, 3, "v3");
    assert.equal(digestOf(made), "5cf4ef967ae1ea3f", "another template is another layout");
    assert.deepEqual(
      ["v1", "v2", "v3"].map((layout) => layoutOf(template(undefined, 3, layout))),
      ["v1", "v2", "v3"],
    );
  });

  it("leaves the rule for the names of peers to a user who has set one", () => {
    const env = [{ name: "QUORATE_PEER_CERT_ALLOWED_CN", value: "members" }];
    const made = template({ spec: { containers: [{ name: "quorate", env }] } }, 3, "v3");
    assert.doesNotMatch(JSON.stringify(made), /--peer-cert-allowed-hostname/);
  });

  it("is always the same for layout v2", () => {
    const made = template(undefined, 3, "v2");
    assert.equal(digestOf(made), "10840de62a3ca2e4", "another template is another layout");
  });

  it("advertises names in the cluster's DNS domain", () => {
    const { args } = memberOf(template());
    assert.ok(
      args.includes(
        `--initial-advertise-peer-urls=https://$(POD_NAME).kv-peers.data.svc.${DOMAIN}:2380`,
      ),
    );
    assert.ok(args.includes("--peer-skip-client-san-verification=true"), "no reverse look-ups");
  });
});

describe("spec.podTemplate", () => {
  it("sets resources, scheduling, priority, labels, variables and sidecars", () => {
    const spread = { maxSkew: 2, topologyKey: "rack", whenUnsatisfiable: "DoNotSchedule" };
    const resources = { requests: { cpu: "2", memory: "4Gi" }, limits: { memory: "4Gi" } };
    const sidecar = { name: "shipper", image: "example.org/shipper:1" };
    const own = template();
    const made = template({
      metadata: { labels: { team: "orders" } },
      spec: {
        priorityClassName: "system-cluster-critical",
        nodeSelector: { disk: "nvme" },
        tolerations: [{ key: "dedicated", operator: "Exists" }],
        topologySpreadConstraints: [spread],
        containers: [{ name: "quorate", resources, env: [{ name: "TZ", value: "UTC" }] }, sidecar],
      },
    });
    assert.equal(made.metadata.labels["team"], "orders");
    assert.equal(made.spec["priorityClassName"], "system-cluster-critical");
    assert.deepEqual(made.spec["nodeSelector"], { disk: "nvme" });
    assert.deepEqual(made.spec["tolerations"], [{ key: "dedicated", operator: "Exists" }]);
    assert.deepEqual(made.spec["topologySpreadConstraints"], [spread]);
    assert.deepEqual(memberOf(made)["resources"], resources);
    assert.deepEqual(memberOf(made)["env"], [
      ...(memberOf(own)["env"] as readonly object[]),
      { name: "TZ", value: "UTC" },
    ]);
    assert.deepEqual(made.spec.containers[1], sidecar);
  });

  it("cannot change fields that the operator needs", () => {
    const own = template();
    const made = template({
      metadata: { labels: { "quorate.io/cluster": "other", "app.kubernetes.io/name": "other" } },
      spec: {
        hostname: "other",
        restartPolicy: "Never",
        volumes: [{ name: "data", emptyDir: {} }],
        containers: [
          {
            name: "quorate",
            args: ["--force-new-cluster"],
            command: ["sh"],
            ports: [],
            livenessProbe: null,
            readinessProbe: { exec: { command: ["true"] } },
            lifecycle: { preStop: { exec: { command: ["leave"] } } },
            env: [{ name: "POD_NAME", value: "kv-0" }],
            volumeMounts: [{ name: "other", mountPath: "/var/lib/quorate" }],
          },
        ],
      },
    });
    assert.deepEqual(made, own);
  });
});
