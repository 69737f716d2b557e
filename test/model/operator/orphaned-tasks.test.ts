/** A QuorateTask whose cluster does not exist. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { Replicas } from "./replicas.ts";
import { MINUTE } from "./settled.ts";

it("a task is stalled and has no phase until its cluster exists", async () => {
  await using operators = await Replicas.start();
  const { sandbox } = operators;
  const stalled = /name="tidy".*condition="Stalled",status="True",reason="ClusterNotFound"/;
  sandbox.task("tidy", { defragment: {} });
  await sandbox.time.run(MINUTE);
  assert.match((await operators.scrape())[0] ?? "", stalled);
  assert.match(sandbox.taskStatus("tidy")?.message ?? "", /no QuorateCluster kv/);
  assert.equal(sandbox.taskStatus("tidy")?.phase, undefined);

  sandbox.create();
  const isComplete = (): boolean => sandbox.taskStatus("tidy")?.phase === "Complete";
  await sandbox.time.until("the task completes", 5 * MINUTE, isComplete);
  await sandbox.time.run(1_000);
  assert.doesNotMatch((await operators.scrape())[0] ?? "", stalled);
});
