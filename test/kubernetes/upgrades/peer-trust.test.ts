/** The operator leaves a cluster of 0.4.0 running under a writer, gives it a CA for peers, and can be rolled back. */
import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { until } from "../../support/tools.ts";
import { NO_BUILDS, releasedBuild } from "../support/builds.ts";
import { textsOf } from "../support/certificates.ts";
import { ClusterUnderTest } from "../support/cluster.ts";
import { IMAGE, type ImageName } from "../support/image.ts";
import { kubectl } from "../support/kubectl.ts";
import { createNamespace, runOperator, uninstallOperator } from "../support/operator.ts";
import { Toolbox } from "../support/toolbox.ts";
import { STEP_MS_MAX } from "../support/upgrade.ts";
import { Witness } from "../support/witness.ts";

/** Each of the three steps waits for the kubelets. */
const MOVE_MS_MAX = 2 * STEP_MS_MAX;

interface Running {
  readonly cluster: ClusterUnderTest;
  readonly witness: Witness;
  readonly box: Toolbox;
  /** What must stay the same: the pods, and the Secret of the application. */
  readonly state: () => Promise<unknown>;
}

/** Starts a cluster with authentication, and an application that writes as a QuorateUser. */
async function start(namespace: string, { repository, tag }: ImageName): Promise<Running> {
  await createNamespace(namespace);
  await kubectl([
    "-n",
    namespace,
    "create",
    "secret",
    "generic",
    "root",
    "--from-literal=password=word",
  ]);
  const cluster = await ClusterUnderTest.create(namespace, {
    version: tag,
    image: { repository },
    auth: { rootSecretRef: { name: "root" } },
  });
  await cluster.ready(STEP_MS_MAX);
  const spec = {
    clusterRef: { name: "kv" },
    permissions: [{ prefix: "witness/" }],
    deletionPolicy: "Retain",
  };
  await kubectl(["-n", namespace, "create", "-f", "-"], {
    apiVersion: "quorate.io/v1alpha1",
    kind: "QuorateUser",
    metadata: { name: "web" },
    spec,
  });
  await kubectl([
    "-n",
    namespace,
    "wait",
    "quorateuser/web",
    "--for=condition=Ready",
    "--timeout=2m",
  ]);
  return {
    cluster,
    box: await Toolbox.start(cluster.ref, { secrets: ["web"] }),
    witness: await Witness.start(cluster.ref, { members: 3, secret: { namespace, name: "web" } }),
    state: async () => [await cluster.lives(), await textsOf(cluster, "web")],
  };
}

/** How many members accept the application's certificate at their peer port. */
async function openPeerPorts({ cluster, box }: Running): Promise<number> {
  const hosts = [0, 1, 2].map((ordinal) => `kv-${ordinal}.kv-peers.${cluster.namespace}.svc`);
  return (await Promise.all(hosts.map((host) => box.isAccepted(host, 2380, "/web")))).filter(
    Boolean,
  ).length;
}

describe("clusters of 0.4.0", { skip: NO_BUILDS }, () => {
  const fourth = releasedBuild("64cfac89");
  let all: Running[] = [];

  /** Asserts that `change` restarts no member, and that the applications notice nothing. */
  async function unnoticed(step: string, change: () => Promise<void>): Promise<void> {
    const snapshot = () =>
      Promise.all(
        all.map(async ({ state, witness }) => [await state(), (await witness.report()).failed]),
      );
    const expected = await snapshot();
    await change();
    assert.deepEqual(await snapshot(), expected);
    for (const { witness } of all) {
      await witness.assertServed(step);
      await witness.assertTrue();
    }
  }

  before(async () => {
    await uninstallOperator();
    await runOperator(fourth.source, fourth.image);
    all = [await start("e2e-peers-fourth", fourth.image)];
    for (const each of all) assert.equal(await openPeerPorts(each), 3);
  });
  after(async () => {
    for (const { cluster } of all) await cluster.remove();
    await uninstallOperator();
  });

  it("reject a QuorateUser at the peer port after an upgrade of the operator", () =>
    unnoticed("the operator is upgraded", async () => {
      await runOperator(".", IMAGE);
      for (const each of all) {
        await each.cluster.untilCondition("AccessAtRisk", "False", MOVE_MS_MAX);
        assert.equal(await openPeerPorts(each), 0);
        await each.cluster.says(/^UnsupportedVersion: the members run 0\.4\.0/);
      }
    }));

  it("return to one CA with the operator of 0.4.0", () =>
    unnoticed("the operator of 0.4.0 is back", async () => {
      await runOperator(fourth.source, fourth.image);
      for (const each of all) {
        const isAsBefore = async (): Promise<boolean> =>
          (await textsOf(each.cluster, "kv-peer-tls"))["ca.crt"] ===
          (await textsOf(each.cluster, "kv-ca"))["tls.crt"];
        await until("the peers have the cluster's CA alone", MOVE_MS_MAX, isAsBefore, 2_000);
        assert.equal(await openPeerPorts(each), 3);
      }
    }));
});
