/** A restore in place continues above every revision that the cluster has had. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { JOB } from "../../../operator/kube/resources.ts";
import { flagOf, purposeOf } from "./jobs.ts";
import { MINUTE, settled } from "./settled.ts";
import { backUp, restoreBackup } from "./users.ts";

const BILLION = 1_000_000_000;
const ONE = { replicas: 1 };

/** Resolves to the flags --min-revision and --bump-revision of the Job that builds the data. */
async function restore(sandbox, task) {
  const { api } = sandbox;
  let flags = [];
  sandbox.onAction = () => {
    const job = api.store.all(JOB).find((each) => purposeOf(each) === "restore");
    if (job !== undefined) flags = [flagOf(job, "min-revision"), flagOf(job, "bump-revision")];
  };
  await restoreBackup(sandbox, task);
  return flags;
}

async function raiseRevision({ world, time }) {
  world.revisionBump = 2 * BILLION;
  await time.run(MINUTE);
}

function assertAbove(flag) {
  assert.ok(Number(flag) > 2.1 * BILLION && Number(flag) < 3 * BILLION, `the flag is "${flag}"`);
}

describe("a restore in place", () => {
  it("asks for no revision at first, and for a higher one later, even without a record", () =>
    settled(
      1,
      async (sandbox) => {
        backUp(sandbox);
        assert.deepEqual(await restore(sandbox), ["", ""]);
        assert.equal(sandbox.journal.reachedRevision, undefined);
        assert.deepEqual(await restore(sandbox, "again"), [`${1.5 * BILLION}`, ""]);
      },
      ONE,
    ));

  it("asks for a revision above that of the cluster, even if no member reports it any more", () =>
    settled(
      1,
      async (sandbox) => {
        backUp(sandbox);
        await raiseRevision(sandbox);
        sandbox.world.revisionBump = 0;
        const [minimum, bump] = await restore(sandbox);
        assertAbove(minimum);
        assert.equal(bump, "");
      },
      ONE,
    ));

  it("gives that revision as the bump to the program of an earlier release", () =>
    settled(
      1,
      async (sandbox) => {
        backUp(sandbox);
        sandbox.restores.images.set(sandbox.reconciler().defaults.image, "private");
        await raiseRevision(sandbox);
        const [minimum, bump] = await restore(sandbox);
        assertAbove(bump);
        assert.equal(minimum, "");
      },
      { ...ONE, version: "1.3.0" },
    ));
});
