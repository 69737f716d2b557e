import assert from "node:assert/strict";
import { beforeEach, describe, it } from "node:test";
import { QUORATE_CLUSTER } from "../../../../operator/kube/resources.ts";
import { NAMESPACE, Stage } from "./stage.ts";

const REF = { namespace: NAMESPACE, name: "kv" };

describe("kubectl quorate fence", () => {
  let stage: Stage;
  beforeEach(async () => {
    stage = new Stage();
    await stage.addCluster();
  });

  const fenced = async (): Promise<string | undefined> =>
    (await stage.admin.get(QUORATE_CLUSTER, REF))?.metadata.annotations?.[
      "quorate.io/fenced-members"
    ];

  it("adds the member to those that are fenced, and unfence removes it", async () => {
    await stage.run("fence", "kv", "kv-1", "--no-wait");
    await stage.run("fence", "kv", "kv-2", "--no-wait");
    await stage.run("fence", "kv", "kv-1", "--no-wait");
    assert.equal(await fenced(), "kv-2,kv-1");
    await stage.run("unfence", "kv", "kv-2", "--no-wait");
    assert.equal(await fenced(), "kv-1");
    assert.equal(await stage.run("unfence", "kv", "kv-1"), "kv-1 serves again\n");
    assert.equal(await fenced(), undefined);
  });

  it("does not wait for an unfenced member that is gone", async () => {
    await stage.run("fence", "kv", "kv-2", "--no-wait");
    stage.fake.setStatus(QUORATE_CLUSTER, REF, { members: [{ name: "kv-0" }] });
    assert.match(await stage.run("unfence", "kv", "kv-2", "--timeout=1ms"), /no longer listed/);
    assert.equal(await fenced(), undefined);
  });

  it("rejects a member that does not exist", async () => {
    await assert.rejects(stage.run("fence", "kv", "kv-7"), /kv has no member kv-7/);
  });

  it("withdraws the request if the operator refuses it, and says why", async () => {
    const message = "volumes cannot grow; kv-1 cannot be fenced: too few members are healthy";
    const conditions = [{ type: "Stalled", status: "True", reason: "SpecRefused", message }];
    stage.fake.setStatus(QUORATE_CLUSTER, REF, { members: [{ name: "kv-1" }], conditions });
    await assert.rejects(stage.run("fence", "kv", "kv-1"), {
      message: "kv-1 cannot be fenced: too few members are healthy",
    });
    assert.equal(await fenced(), undefined);
  });
});
