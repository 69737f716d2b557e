/** A restore continues above every revision that the cluster has had. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { minRevisionOf } from "../../../operator/cluster/plan/restore/reached-revision.ts";
import { JOB, PERSISTENT_VOLUME_CLAIM } from "../../../operator/kube/resources.ts";
import { minRevisionAt } from "../../../src/api/bump-revision.ts";
import { REVISION_LIMIT } from "../../../src/base/revision-limit.ts";
import { flagOf, purposeOf } from "./jobs.ts";
import { MINUTE, settled, started } from "./settled.ts";
import { backUp, restoreBackup } from "./users.ts";
import { NAMESPACE } from "./world.ts";

const BILLION = 1_000_000_000;
/** Higher than the time's minimum in the model. */
const HIGH = 50_000 * BILLION;
const ONE = { replicas: 1 };

/** Resolves to the minimum that the Job which builds the data gets: in its flag, and in the variable for earlier releases. */
async function minimumDuring(sandbox, act) {
  let minimum = [];
  sandbox.onAction = () => {
    const job = sandbox.api.store.all(JOB).find((each) => purposeOf(each) === "restore");
    if (job === undefined) return;
    const { env = [] } = job.spec.template.spec.containers[0];
    const variable = env.find(({ name }) => name === "MIN_REVISION")?.value ?? "";
    minimum = [flagOf(job, "raise-to"), variable].map(Number);
    assert.equal(flagOf(job, "bump-revision"), "");
  };
  await act();
  return minimum;
}

const restore = (sandbox) => minimumDuring(sandbox, () => restoreBackup(sandbox));

async function raiseRevision({ world, time }) {
  world.revisionBump = HIGH;
  await time.run(MINUTE);
}

function assertAbove(minimum) {
  assert.ok(minimum > HIGH + 0.1 * BILLION && minimum < HIGH + 2 * BILLION, `it is ${minimum}`);
}

describe("a restore", () => {
  it("in place asks for the time's minimum, which covers what the journal has missed", () =>
    settled(
      1,
      async (sandbox) => {
        backUp(sandbox);
        const lowest = minRevisionAt(sandbox.time.wall());
        const [minimum] = await restore(sandbox);
        const highest = minRevisionAt(sandbox.time.wall());
        assert.ok(minimum >= lowest && minimum <= highest, `it is ${minimum}`);
      },
      ONE,
    ));

  it("into a new cluster ends above a lost cluster that has just been restored five times", () =>
    started(
      1,
      async (sandbox) => {
        const metadata = { name: "backups", namespace: NAMESPACE };
        sandbox.api.store.create(PERSISTENT_VOLUME_CLAIM, {
          apiVersion: "v1",
          kind: "PersistentVolumeClaim",
          metadata,
          spec: {},
        });
        const settle = () => sandbox.time.until("ready", 5 * MINUTE, () => sandbox.isSettled(1));
        const [minimum] = await minimumDuring(sandbox, settle);
        let reachedRevision = 0;
        for (let incarnation = 1; incarnation <= 5; incarnation++)
          reachedRevision = minRevisionOf({ incarnation, reachedRevision }, sandbox.time.wall());
        const lead = minimum - reachedRevision;
        assert.ok(lead > BILLION && lead < 10 * BILLION, `it is ${lead} above`);
      },
      { ...ONE, bootstrap: { restoreFrom: { pvc: { claimName: "backups", path: "old.db" } } } },
    ));

  it("asks for a revision above that of the cluster, even if no member reports it any more", () =>
    settled(
      1,
      async (sandbox) => {
        backUp(sandbox);
        await raiseRevision(sandbox);
        sandbox.world.revisionBump = 0;
        assertAbove((await restore(sandbox))[0]);
      },
      ONE,
    ));

  it("gives that revision to the program of an earlier release, but not as its bump", () =>
    settled(
      1,
      async (sandbox) => {
        backUp(sandbox);
        sandbox.restores.images.set(sandbox.reconciler().defaults.image, "private");
        await raiseRevision(sandbox);
        const [flag, variable] = await restore(sandbox);
        assertAbove(variable);
        assert.equal(flag, 0);
      },
      { ...ONE, version: "1.3.0" },
    ));

  it("ends no lower than in earlier releases if the clock is behind, and below the limit if it is ahead", () => {
    // Without a record, 0.3.0 took the first multiple of a billion above 1.5 billion after one recovery.
    assert.equal(minRevisionOf({ incarnation: 2 }, 0), 2.5 * BILLION);
    assert.ok(minRevisionOf({ incarnation: 2 }, Date.UTC(9999, 0)) < REVISION_LIMIT);
  });
});
