import assert from "node:assert/strict";
import { beforeEach, describe, it } from "node:test";
import type { QuorateCluster, QuorateTask } from "../../../../operator/api/gen/types.ts";
import {
  type FinishedOperation,
  type Journal,
  finished,
} from "../../../../operator/cluster/model/journal.ts";
import { journalText } from "../../../../operator/cluster/model/stored-journal.ts";
import { metadataOf } from "../../../../operator/cluster/objects/owned.ts";
import type { ConfigMap } from "../../../../operator/cluster/model/kube-types.ts";
import { CONFIG_MAP, QUORATE_CLUSTER, QUORATE_TASK } from "../../../../operator/kube/resources.ts";
import { until } from "../../../support/tools.ts";
import { NOW, ROLLING, observedStateOf } from "../../../support/fixtures/observed.ts";
import { NAMESPACE, Stage } from "./stage.ts";

describe("kubectl quorate cancel", () => {
  let stage: Stage;
  beforeEach(async () => {
    stage = new Stage();
    await stage.addCluster();
  });

  const at = (name: string): { namespace: string; name: string } => ({
    namespace: NAMESPACE,
    name,
  });
  const taskNames = (): string[] =>
    stage.fake.store.all(QUORATE_TASK).map(({ metadata }) => metadata.name);

  /** Resolves with its UID. */
  async function addTask(name: string, phase: string, cluster = "kv"): Promise<string> {
    const { metadata } = await stage.admin.create<QuorateTask>(QUORATE_TASK, {
      apiVersion: "quorate.io/v1alpha1",
      kind: "QuorateTask",
      metadata: at(name),
      spec: { clusterRef: { name: cluster }, defragment: {} },
    });
    stage.fake.setStatus(QUORATE_TASK, at(name), { phase, message: "so it is" });
    return metadata.uid ?? "";
  }

  async function writeJournal(journal: Journal): Promise<void> {
    const cluster =
      (await stage.admin.get<QuorateCluster>(QUORATE_CLUSTER, at("kv"))) ??
      assert.fail("no cluster");
    await stage.admin.apply<ConfigMap>(CONFIG_MAP, {
      apiVersion: "v1",
      kind: "ConfigMap",
      metadata: metadataOf(cluster, "kv-journal"),
      data: { journal: journalText(journal) },
    });
  }

  /** Adds a running task, and resolves with the journal. */
  async function addRunning(): Promise<Journal> {
    const operation = { ...ROLLING, task: await addTask("runs", "Running") };
    const journal = observedStateOf({ operation }).journal?.document ?? assert.fail("no journal");
    await writeJournal(journal);
    return journal;
  }

  /** Cancels the running task, whose operation ends like this once the command waits for it. */
  async function cancelWith(
    outcome: FinishedOperation["outcome"],
    message: string,
  ): Promise<string> {
    const journal = await addRunning();
    const canceling = stage.run("cancel", "kv");
    await until("it waits", 10_000, () => stage.noted.some((line) => line.startsWith("waiting")));
    await writeJournal({ ...journal, ...finished(journal, outcome, message, NOW) });
    return await canceling;
  }

  it("deletes the task that runs, and prints how its operation has ended", async () => {
    await addTask("later", "Pending");
    await addTask("elsewhere", "Running", "other");
    assert.equal(
      await cancelWith("Failed", "the old data is back"),
      "runs is canceled: the old data is back\n",
    );
    assert.deepEqual(taskNames().toSorted(), ["elsewhere", "later"]);
  });

  it("fails if the operation is completed all the same", async () => {
    await assert.rejects(
      cancelWith("Done", "restored"),
      /runs could not be canceled, and is complete: restored/,
    );
  });

  it("claims no outcome while the operation goes on", async () => {
    await addRunning();
    await assert.rejects(stage.run("cancel", "kv", "--timeout=20ms"), /not finished after 0.02 s/);
  });

  it("waits for the end of a move, which has no operation of its own", async () => {
    const volumeMove = {
      task: await addTask("moves", "Running"),
      startedAt: "2026-05-04T03:00:00Z",
    };
    await writeJournal({ ...observedStateOf({}).journal.document, volumeMove });
    await assert.rejects(stage.run("cancel", "kv", "--timeout=20ms"), /not finished after 0.02 s/);
  });

  it("cancels a waiting task, and leaves the one that runs", async () => {
    await addRunning();
    await addTask("later", "Pending");
    const printed = await stage.run("cancel", "kv", "later", "--timeout=20ms");
    assert.equal(printed, "later is canceled: its operation had not begun\n");
    assert.deepEqual(taskNames(), ["runs"]);
  });

  it("deletes nothing if the task has ended, belongs to another cluster, or is ambiguous", async () => {
    await addTask("over", "Complete");
    await addTask("elsewhere", "Pending", "other");
    await assert.rejects(stage.run("cancel", "kv"), /kv has no unfinished QuorateTask/);
    await assert.rejects(
      stage.run("cancel", "kv", "over"),
      /ended with the phase Complete: so it is/,
    );
    await assert.rejects(stage.run("cancel", "kv", "elsewhere"), /kv has no QuorateTask elsewhere/);
    for (const name of ["one", "two"]) await addTask(name, "Pending");
    await assert.rejects(stage.run("cancel", "kv"), /specify the task to cancel: one, two/);
    assert.equal(taskNames().length, 4);
  });
});
