/** The operator exports exactly the conditions that its resources have. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { Condition } from "../../../operator/api/gen/types.ts";
import {
  QUORATE_BACKUP,
  QUORATE_BACKUP_SCHEDULE,
  QUORATE_BACKUP_STORE,
  QUORATE_CLUSTER,
  QUORATE_TASK,
  QUORATE_USER,
} from "../../../operator/kube/resources.ts";
import { parseMetrics, valueOf } from "../../support/scrape.ts";
import { at } from "./problems.ts";
import { Replicas } from "./replicas.ts";
import type { Sandbox } from "./sandbox.ts";
import { MINUTE } from "./settled.ts";
import { createStore } from "./theme-differences.ts";

const KINDS = [
  QUORATE_TASK,
  QUORATE_USER,
  QUORATE_BACKUP,
  QUORATE_BACKUP_SCHEDULE,
  QUORATE_BACKUP_STORE,
  QUORATE_CLUSTER,
];

function stored({ api }: Sandbox): string[] {
  const lines = KINDS.flatMap((resource) =>
    api.store.all(resource).flatMap(({ metadata, status }) => {
      const cluster = resource === QUORATE_BACKUP_STORE ? "" : "kv";
      const object = `${resource.kind} ${metadata.namespace} ${metadata.name} ${cluster}`;
      const conditions = (status?.["conditions"] ?? []) as readonly Condition[];
      return conditions.map((each) => `${object} ${each.type} ${each.status} ${each.reason}`);
    }),
  );
  return lines.toSorted();
}

/** The conditions that each replica exports. */
async function exported(operators: Replicas): Promise<string[][]> {
  const names = [
    "kind",
    "namespace",
    "name",
    "quorate_io_cluster",
    "condition",
    "status",
    "reason",
  ];
  return (await operators.scrape()).map((text) =>
    (parseMetrics(text).get("quorate_operator_condition")?.samples ?? [])
      .map(({ labels }) => names.map((name) => labels.get(name)).join(" "))
      .toSorted(),
  );
}

describe("the operator's metrics", () => {
  it("follow the conditions of all kinds through changes, a new leader, and deletions", async () => {
    await using operators = await Replicas.start();
    const { sandbox } = operators;
    const clusterRef = { name: "kv" };
    const backup = { clusterRef, destination: { storeRef: { name: "missing" } } };
    sandbox.create();
    sandbox.task("tidy", { defragment: {} });
    createStore(sandbox);
    operators.create(QUORATE_USER, "app", { clusterRef });
    operators.create(QUORATE_BACKUP, "once", backup);
    operators.create(QUORATE_BACKUP_SCHEDULE, "yearly", {
      schedule: "0 0 1 7 *",
      backupTemplate: { spec: backup },
    });
    await sandbox.time.run(3 * MINUTE);
    const first = stored(sandbox);
    assert.equal(new Set(first.map((line) => line.split(" ")[0])).size, KINDS.length);
    assert.deepEqual(await exported(operators), [first, []]);

    sandbox.edit({ replicas: 0 });
    await sandbox.time.run(3 * MINUTE);
    assert.ok(stored(sandbox).some((line) => line.endsWith("Ready True Hibernating")));
    assert.deepEqual(await exported(operators), [stored(sandbox), []]);

    await operators.stopLeader();
    assert.deepEqual(await exported(operators), [[], stored(sandbox)]);

    for (const resource of KINDS) {
      for (const { metadata } of sandbox.api.store.all(resource))
        sandbox.api.store.delete(resource, at(metadata.name));
      await sandbox.time.run(MINUTE);
      assert.deepEqual(await exported(operators), [[], stored(sandbox)]);
    }
    assert.deepEqual(stored(sandbox), []);
  });

  it("have the time of the last comparison of the members", async () => {
    await using operators = await Replicas.start();
    operators.sandbox.create();
    await operators.sandbox.time.run(3 * MINUTE);
    const metrics = parseMetrics((await operators.scrape())[0] ?? "");
    assert.deepEqual(
      ["last_comparison_timestamp_seconds", "members_differ"].map((name) =>
        valueOf(metrics.get(`quorate_operator_cluster_${name}`)),
      ),
      [Math.floor(Date.parse(operators.sandbox.journal?.comparison?.at ?? "") / 1000), 0],
    );
  });
});
