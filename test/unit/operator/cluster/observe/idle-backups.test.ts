/** Backups that have started, but hold up no operation. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { findIdleBackups } from "../../../../../operator/cluster/observe/idle-backups.ts";
import { NAMESPACED_RULES } from "../../../../../operator/deploy/rbac.ts";
import { JOB } from "../../../../../operator/kube/resources.ts";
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
