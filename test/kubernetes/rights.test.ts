/** The operator with permissions in a single namespace, and its replacement by one with more, which restarts no member. */
import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { POD } from "../../operator/kube/resources.ts";
import { api, askPod } from "./support/api.ts";
import { ClusterUnderTest } from "./support/cluster.ts";
import {
  OPERATOR_NAMESPACE,
  createNamespace,
  installOperator,
  operatorPods,
} from "./support/operator.ts";

const SEEN = "e2e-seen";
const UNSEEN = "e2e-unseen";

describe("an operator with permissions in one namespace", () => {
  let seen: ClusterUnderTest;
  let unseen: ClusterUnderTest;

  before(async () => {
    for (const name of [SEEN, UNSEEN]) await createNamespace(name);
    await installOperator(`watchNamespaces[0]=${SEEN}`, "rbac.clusterReads=false");
  });
  after(async () => {
    await seen.remove();
    await unseen.remove();
    await installOperator();
  });

  it("runs a cluster there, and ignores other namespaces", async () => {
    unseen = await ClusterUnderTest.create(UNSEEN, { replicas: 1 });
    seen = await ClusterUnderTest.create(SEEN, { replicas: 1 });
    await seen.ready(120_000);
    // The API server itself adds this to every new cluster, so that tools wait for an operator.
    assert.deepEqual((await unseen.get()).status, { observedGeneration: 0 });
  });

  it("is replaced by an operator with other permissions, and no member restarts", async () => {
    const before = await api.get(POD, seen.pod(0));
    await installOperator("podAnnotations.again=yes");
    await unseen.ready(120_000);
    await seen.ready(120_000);
    const now = await api.get(POD, seen.pod(0));
    assert.equal(now?.metadata.uid, before?.metadata.uid);
  });

  it("exports metrics, and so do its members", async () => {
    const members = await askPod(seen.pod(0), 2381, "/metrics");
    assert.match(String(members), /^etcd_server_has_leader 1$/m);
    const texts = await Promise.all(
      (await operatorPods()).map(async ({ metadata: { name } }) =>
        String(await askPod({ namespace: OPERATOR_NAMESPACE, name }, 8080, "/metrics")),
      ),
    );
    const leaders = texts.filter((text) => /^quorate_operator_leader 1$/m.test(text));
    assert.equal(leaders.length, 1, "one of them is at work");
  });
});
