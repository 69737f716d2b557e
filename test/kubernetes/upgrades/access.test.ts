/** A cluster of 0.5.0 with authentication and users gets the new operator, and then new members, under a writer. */
import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { findCondition } from "../../../operator/api/conditions.ts";
import type { QuorateUser } from "../../../operator/api/gen/types.ts";
import { QUORATE_USER } from "../../../operator/kube/resources.ts";
import { versionInTag } from "../../../src/base/version.ts";
import { eventually } from "../support/api.ts";
import { NO_BUILDS, releasedBuild } from "../support/builds.ts";
import { putSecret, textsOf } from "../support/certificates.ts";
import { ClusterUnderTest } from "../support/cluster.ts";
import { IMAGE } from "../support/image.ts";
import { kubectl } from "../support/kubectl.ts";
import { createNamespace, runOperator, uninstallOperator } from "../support/operator.ts";
import { Toolbox } from "../support/toolbox.ts";
import { STEP_MS_MAX } from "../support/upgrade.ts";
import { Witness } from "../support/witness.ts";

const NAMESPACE = "e2e-upgrade-access";
const PAUSE_MS_MAX = 1_000;
const USERS = { web: "witness/", leaky: "leaky/" };

const inNamespace = (words: string, input?: object): Promise<string> =>
  kubectl(["-n", NAMESPACE, ...words.split(" ")], input);

async function untilUser(name: string, reason: string, timeoutMs: number): Promise<void> {
  await eventually<QuorateUser>(
    `the user ${name} has the reason ${reason}`,
    QUORATE_USER,
    { namespace: NAMESPACE, name },
    (user) => findCondition(user?.status?.conditions, "Ready")?.reason === reason,
    timeoutMs,
  );
}

describe("a cluster of 0.5.0 with authentication and users", { skip: NO_BUILDS }, () => {
  const cluster = new ClusterUnderTest({ namespace: NAMESPACE, name: "kv" });
  let witness: Witness;
  let box: Toolbox;

  /** Whether each member accepts the certificate in this Secret. */
  function acceptances(secret: string): Promise<boolean[]> {
    const hosts = [0, 1, 2].map((ordinal) => `kv-${ordinal}.kv-peers.${NAMESPACE}.svc`);
    return Promise.all(hosts.map((host) => box.isAccepted(host, 2379, `/${secret}`)));
  }

  /** Asserts that the writer neither pauses during `change` nor loses a write, and that users keep their permissions. */
  async function served(step: string, change: () => Promise<void>): Promise<void> {
    await change();
    await witness.writes(10);
    await witness.assertServed(step, PAUSE_MS_MAX);
    await witness.assertTrue();
    const asWeb = box.ctlAs({ ca: "/web", own: "/web" }, "get", "leaky/key");
    await assert.rejects(asWeb, /permission denied/);
  }

  before(async () => {
    const { source, image } = releasedBuild("f4af8784");
    await uninstallOperator();
    await runOperator(source, image);
    await createNamespace(NAMESPACE);
    await putSecret(cluster, "root", { password: "word of root" });
    await cluster.make({
      version: image.tag,
      image: { repository: image.repository },
      auth: { rootSecretRef: { name: "root" } },
    });
    await cluster.ready(STEP_MS_MAX);
    for (const [name, prefix] of Object.entries(USERS)) {
      await inNamespace("create -f -", {
        apiVersion: "quorate.io/v1alpha1",
        kind: "QuorateUser",
        metadata: { name },
        spec: { clusterRef: { name: "kv" }, permissions: [{ prefix }] },
      });
      await untilUser(name, "CanLogIn", STEP_MS_MAX);
    }
    await putSecret(cluster, "leaked", await textsOf(cluster, "leaky"));
    box = await Toolbox.start(cluster.ref, { secrets: ["web", "leaky", "leaked"] });
    const secret = { namespace: NAMESPACE, name: "web" };
    witness = await Witness.start(cluster.ref, { members: 3, secret });
    await witness.assertServed("the writer starts");
  });
  after(async () => {
    // The users go first, while the cluster and the operator can still finalize them.
    await inNamespace("delete quorateusers --all")
      .finally(() => cluster.remove())
      .finally(uninstallOperator);
  });

  it("gets the new operator without a restart, and its users keep their Secrets", () =>
    served("the operator is upgraded", async () => {
      const state = (): Promise<unknown> =>
        Promise.all([cluster.lives(), textsOf(cluster, "web"), textsOf(cluster, "kv-server-tls")]);
      const expected = await state();
      await runOperator(".", IMAGE);
      // Only the new operator can report on this generation.
      await cluster.patch({ clientService: { annotations: { operator: "new" } } });
      await cluster.ready(STEP_MS_MAX);
      await cluster.untilCondition("AccessAtRisk", "False", STEP_MS_MAX);
      await untilUser("web", "CanLogIn", STEP_MS_MAX);
      assert.deepEqual(await state(), expected);
    }));

  it("gets new members", () =>
    served("the members are upgraded", async () => {
      await cluster.patch({ version: IMAGE.tag, image: { repository: IMAGE.repository } });
      const { status } = await cluster.ready(STEP_MS_MAX);
      const version = versionInTag(IMAGE.tag);
      assert.deepEqual(
        status?.members?.map((member) => member.version),
        [version, version, version],
      );
    }));

  it("rejects a certificate of the old operator once its user reports the revocation as done", () =>
    served("a user is revoked", async () => {
      assert.deepEqual(await acceptances("leaked"), [true, true, true]);
      await inNamespace("annotate quorateuser leaky quorate.io/revoke-credentials=1");
      await untilUser("leaky", "Revoking", STEP_MS_MAX);
      await untilUser("leaky", "CanLogIn", 2 * STEP_MS_MAX);
      assert.deepEqual(await acceptances("leaked"), [false, false, false]);
      assert.equal(await box.ctlAs({ ca: "/leaky", own: "/leaky" }, "put", "leaky/key", "1"), "OK");
    }));
});
