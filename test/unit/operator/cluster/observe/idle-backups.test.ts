/** Backups that have started, but hold up no operation. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import {
  JOB_NAME_LABEL,
  TRANSFER_CONTAINER,
} from "../../../../../operator/cluster/model/transfer-pod.ts";
import { findIdleBackups } from "../../../../../operator/cluster/observe/idle-backups.ts";
import { NAMESPACED_RULES } from "../../../../../operator/api/rbac.ts";
import { JOB, POD } from "../../../../../operator/kube/resources.ts";
import { FakeApi } from "../../../../model/operator/fake-api/fake-api.ts";
import { VirtualTime } from "../../../../model/operator/virtual-time.ts";

it("a backup without a running pod is idle a minute after its start, and after the creation of its Job", async () => {
  const time = new VirtualTime();
  const api = new FakeApi({ time, kinds: [], namespaces: ["data"], rules: NAMESPACED_RULES });
  const metadata = { namespace: "data", name: "nightly" };
  const startedAt = new Date(time.wall()).toISOString();
  const backup = { metadata, status: { phase: "Running", jobName: metadata.name, startedAt } };
  const isIdle = async () => (await findIdleBackups(api.operator, [backup], time.wall())).size > 0;
  assert.equal(await isIdle(), false);
  time.skip(60_000);
  assert.equal(await isIdle(), true);
  api.store.create(JOB, { apiVersion: "batch/v1", kind: "Job", metadata }, "operator");
  assert.equal(await isIdle(), false);
  time.skip(60_000);
  assert.equal(await isIdle(), true);
});

/** Whether a backup with a running pod is idle, after earlier attempts have failed for these reasons. */
async function isIdleAfter(...reasons) {
  const api = new FakeApi({ time: new VirtualTime(), kinds: [], namespaces: ["data"] });
  const kube = api.as("admin");
  const failures = reasons.map((reason, at) => {
    const message = JSON.stringify({ kind: "failure", reason, message: "" });
    const terminated = { exitCode: 1, message, finishedAt: `2026-01-05T12:0${at}:00Z` };
    return {
      phase: "Failed",
      containerStatuses: [{ name: TRANSFER_CONTAINER, state: { terminated } }],
    };
  });
  for (const [at, status] of [...failures, { phase: "Running" }].entries()) {
    const metadata = { namespace: "data", name: `b-${at}`, labels: { [JOB_NAME_LABEL]: "b" } };
    await kube.create(POD, { apiVersion: "v1", kind: "Pod", metadata });
    api.setStatus(POD, metadata, status);
  }
  const status = { phase: "Running", jobName: "b", startedAt: "2026-01-05T12:00:00Z" };
  const backup = { metadata: { namespace: "data", name: "b" }, status };
  return (await findIdleBackups(kube, [backup], Date.parse("2026-01-05T12:05:00Z"))).has("b");
}

describe("a backup with a running pod", () => {
  it("holds up no operation while its attempts cannot reach the store", async () => {
    assert.equal(await isIdleAfter("StoreUnreachable"), true);
  });

  it("counts as reading in its first attempt, and after any other failure", async () => {
    assert.equal(await isIdleAfter(), false);
    assert.equal(await isIdleAfter("StoreUnreachable", "ClusterUnavailable"), false);
  });
});
