import assert from "node:assert/strict";
import { beforeEach, describe, it } from "node:test";
import type { FollowSpec, QuorateCluster } from "../../../../operator/api/gen/types.ts";
import { QUORATE_CLUSTER } from "../../../../operator/kube/resources.ts";
import { deadline } from "../../../support/deadline.ts";
import { NAMESPACE, Stage } from "./stage.ts";

const FROZEN = { type: "Ready", status: "False", reason: "Frozen", message: "not yet" };
const FOLLOWS = { type: "Following", status: "True", reason: "UpToDate", message: "" };

describe("kubectl quorate demote", () => {
  const ref = { namespace: NAMESPACE, name: "kv" };
  let stage: Stage;
  beforeEach(() => (stage = new Stage()));

  const followed = async (): Promise<FollowSpec | undefined> =>
    (await stage.admin.get<QuorateCluster>(QUORATE_CLUSTER, ref))?.spec.follow;

  it("names the other cluster in the spec, and waits until this one follows it", async () => {
    const endpoints = ["http://10.0.0.1:2379"];
    await stage.addCluster("kv", { follow: { etcd: { endpoints } } }, { conditions: [FROZEN] });
    await stage.addCluster("west");
    const running = stage.run("demote", "kv", "--to", "west");
    for (const inTime = deadline(); !stage.noted.includes("not yet"); inTime())
      await new Promise((resolve) => setTimeout(resolve, 5));
    assert.deepEqual(await followed(), {
      cluster: { clusterRef: { name: "west" }, maxStaleness: "0s" },
    });
    stage.fake.setStatus(QUORATE_CLUSTER, ref, { conditions: [FOLLOWS] });
    assert.equal(await running, "kv follows the other cluster\n");
  });

  it("refuses a cluster that takes writes, or that would follow an etcd", async () => {
    await stage.addCluster("kv");
    await assert.rejects(stage.run("demote", "kv", "--to=west"), /kubectl quorate switch/);
    stage.fake.setStatus(QUORATE_CLUSTER, ref, { conditions: [FROZEN] });
    await assert.rejects(
      stage.run("demote", "kv"),
      /specify the cluster that has taken over: --to/,
    );
    assert.equal(await followed(), undefined);
  });
});
