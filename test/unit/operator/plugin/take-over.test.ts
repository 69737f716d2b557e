import assert from "node:assert/strict";
import { it } from "node:test";
import { Stage } from "./stage.ts";

it("kubectl quorate promote rejects a standby whose spec no longer names the cluster that it would freeze", async () => {
  const stage = new Stage();
  await stage.addCluster("kv", {}, { follow: { phase: "Following" } });
  await assert.rejects(stage.run("promote", "kv", "--acknowledge-data-loss"), /would freeze/);
});
