/** `spec.bootstrap` on the first day, after a disaster, and when it changes. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { QuorateClusterSpec } from "../../../../operator/api/gen/types.ts";
import { JOB, QUORATE_CLUSTER } from "../../../../operator/kube/resources.ts";
import { CLUSTER, type Sandbox } from "../sandbox.ts";
import { MINUTE, lineageOf, started } from "../settled.ts";
import { NAMESPACE } from "../world.ts";
import { Bucket } from "./bucket.ts";
import { ARCHIVE, applyStore, conditionOf } from "./manifests.ts";

const NEWEST = { archive: ARCHIVE, bootstrap: { restoreNewest: {} } };
const WRITES = [7, 8, 9];

/** Runs `act` on a cluster of one member that was only just created. The archive has `WRITES`, unless it is the first day. */
function created(
  spec: Partial<QuorateClusterSpec>,
  act: (sandbox: Sandbox, bucket: Bucket) => Promise<void>,
  day: "first" | "worst" = "worst",
): Promise<void> {
  const withBucket = async (sandbox: Sandbox): Promise<void> => {
    applyStore(sandbox);
    const bucket = new Bucket(sandbox);
    if (day === "worst") bucket.addHistory("abc", WRITES);
    await act(sandbox, bucket);
  };
  return started(3, withBucket, { replicas: 1, ...spec });
}

async function serves(
  sandbox: Sandbox,
  reason: string | undefined,
  writes: readonly number[],
): Promise<void> {
  await sandbox.time.until("it serves", 10 * MINUTE, () => sandbox.isSettled(1));
  assert.equal(conditionOf(sandbox, "BootstrapApplied")?.reason, reason);
  assert.deepEqual(lineageOf(sandbox).writes, writes);
}

async function stalls(sandbox: Sandbox, reason: string): Promise<void> {
  const isStalled = (): boolean => conditionOf(sandbox, "Stalled")?.reason === reason;
  await sandbox.time.until(reason, 5 * MINUTE, isStalled);
}

describe("restoreNewest", () => {
  it("starts empty on the first day, and leaves no Job", async () => {
    const act = async (sandbox: Sandbox): Promise<void> => {
      await serves(sandbox, "NothingToRestore", []);
      assert.deepEqual(sandbox.api.store.all(JOB), []);
    };
    await created(NEWEST, act, "first");
  });

  it("waits and says why for as long as the store does not answer", async () => {
    await created(NEWEST, async (sandbox, bucket) => {
      bucket.setReachable(false);
      await stalls(sandbox, "StoreUnreachable");
      for (let seconds = 0; seconds < 200; seconds++) {
        await sandbox.time.run(1_000);
        assert.match(conditionOf(sandbox, "Stalled")?.message ?? "", /the store does not answer/);
      }
      assert.equal(sandbox.world.lineages.size, 0);
      bucket.setReachable(true);
      await serves(sandbox, "Restored", WRITES);
      await sandbox.time.run(MINUTE);
      assert.equal(conditionOf(sandbox, "HistoryLeftBehind"), null);
    });
  });

  it("warns of what the search has skipped, whether or not it finds anything", async () => {
    const act =
      (reason: string, writes: readonly number[]) => async (sandbox: Sandbox, bucket: Bucket) => {
        bucket.skipped = ["kv/last has no manifest"];
        await serves(sandbox, reason, writes);
        const { message = "" } = conditionOf(sandbox, "BootstrapApplied") ?? {};
        assert.match(message, /skipped .*: kv\/last has no manifest$/);
        assert.equal(sandbox.events.find(({ note }) => note === message)?.type, "Warning");
      };
    await created(NEWEST, act("Restored", WRITES));
    await created(NEWEST, act("NothingToRestore", []), "first");
  });

  it("needs no choice between a cluster with data and a later one that stayed empty", async () => {
    await created(NEWEST, async (sandbox, bucket) => {
      bucket.addHistory("def", []);
      await serves(sandbox, "Restored", WRITES);
      assert.match(conditionOf(sandbox, "BootstrapApplied")?.message ?? "", /def .* has no keys/);
    });
  });

  describe("without the operator's image", () => {
    const [OPERATOR, MEMBERS] = ["example.org/quorate:1.4.2", "example.org/quorate:1.3.0"];
    const spec = { ...NEWEST, version: "1.3.0" };

    it("searches with the members' image", async () => {
      await created(spec, async (sandbox) => {
        sandbox.restores.images.set(OPERATOR, "private");
        await serves(sandbox, "Restored", WRITES);
      });
    });

    it("tries that image again if the members' program cannot search", async () => {
      await created(spec, async (sandbox) => {
        sandbox.restores.images.set(OPERATOR, "private").set(MEMBERS, "released");
        await stalls(sandbox, "Misconfigured");
        sandbox.restores.images.delete(OPERATOR);
        await serves(sandbox, "Restored", WRITES);
      });
    });
  });

  it("is ignored if the claims of a deleted cluster have data", async () => {
    await created({ archive: ARCHIVE }, async (sandbox) => {
      await serves(sandbox, undefined, []);
      sandbox.api.store.delete(QUORATE_CLUSTER, { namespace: NAMESPACE, name: CLUSTER });
      await sandbox.time.run(MINUTE);
      sandbox.create({ replicas: 1, ...NEWEST });
      await serves(sandbox, "Ignored", []);
    });
  });
});

describe("bootstrap", () => {
  const wrong = { archive: { ...ARCHIVE, clusterID: "123" } };

  it("can be added to a running cluster, and removed again", async () => {
    await created({ archive: ARCHIVE }, async (sandbox) => {
      await serves(sandbox, undefined, []);
      sandbox.edit(NEWEST);
      await serves(sandbox, "Ignored", []);
      assert.ok(sandbox.events.some(({ reason }) => reason === "Ignored"));
      sandbox.edit({ bootstrap: null as never });
      await serves(sandbox, undefined, []);
    });
  });

  it("can be corrected after its restore has failed", async () => {
    await created({ archive: ARCHIVE, bootstrap: { restoreFrom: wrong } }, async (sandbox) => {
      await stalls(sandbox, "NotFound");
      sandbox.edit({ bootstrap: { restoreFrom: null as never, restoreNewest: {} } });
      await serves(sandbox, "Restored", WRITES);
    });
  });

  it("can be removed after its restore has failed", async () => {
    await created({ bootstrap: { restoreFrom: wrong } }, async (sandbox) => {
      await stalls(sandbox, "NotFound");
      sandbox.edit({ bootstrap: null as never });
      await serves(sandbox, undefined, []);
    });
  });

  it("leaves the data that a killed Job has written, if it changes at that moment", async () => {
    await created(NEWEST, async (sandbox) => {
      sandbox.restores.kills = 1;
      sandbox.restores.onRestore = () =>
        sandbox.edit({ bootstrap: { restoreNewest: null as never, restoreFrom: wrong } });
      await serves(sandbox, "Ignored", WRITES);
    });
  });
});

describe("an empty start beside an earlier history", () => {
  it("gets a warning, and no restore chooses between the two by itself", async () => {
    await created({ archive: ARCHIVE }, async (sandbox) => {
      const warning = (): boolean =>
        sandbox.events.some(
          ({ type, reason }) => type === "Warning" && reason === "HistoryLeftBehind",
        );
      await sandbox.time.until("the warning", 5 * MINUTE, warning);
      assert.match(await sandbox.registry.metrics(), /cluster_history_left_behind\{.*\} 1/);
      sandbox.task("back", { restore: { from: { archive: ARCHIVE }, acknowledgeDataLoss: true } });
      const hasFailed = (): boolean => sandbox.taskStatus("back")?.phase === "Failed";
      await sandbox.time.until("the task fails", 5 * MINUTE, hasFailed);
      assert.match(sandbox.taskStatus("back")?.message ?? "", /abc and \w+ are unrelated/);
    });
  });
});
