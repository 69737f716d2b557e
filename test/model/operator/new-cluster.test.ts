/** What a user sees while a cluster is created, if pods become ready only with the kubelet's next probe. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { Sandbox } from "./sandbox.ts";
import { MINUTE, conditionOf, started, voters } from "./settled.ts";

function warnings({ events }: Sandbox): string[] {
  return events.filter(({ type }) => type === "Warning").map((e) => `${e.reason}: ${e.note}`);
}

async function secondMemberVotes(sandbox: Sandbox): Promise<void> {
  const hasJoined = (): boolean =>
    sandbox.journal?.history.some(({ type }) => type === "AddMember") === true;
  await sandbox.time.until("kv-1 has joined", 5 * MINUTE, hasJoined);
  assert.equal(voters(sandbox), 2);
}

describe("a new cluster", () => {
  for (const [what, spec] of [
    ["of three members with TLS", { replicas: 3, unsafe: {} }],
    ["of two members", { replicas: 2 }],
    ["of five members", { replicas: 5 }],
  ] as const)
    it(`${what} causes no warning, and stays available`, async () => {
      for (let seed = 1; seed <= 8; seed++) {
        const create = async (sandbox: Sandbox): Promise<void> => {
          sandbox.world.probeLagMs = sandbox.random.between(0, 8_000);
          let wasAvailable = false;
          await sandbox.time.until("the cluster settles", 10 * MINUTE, () => {
            const isAvailable = sandbox.condition("Available") === "True";
            assert.ok(isAvailable || !wasAvailable, conditionOf(sandbox, "Available"));
            wasAvailable = isAvailable;
            return sandbox.isSettled(spec.replicas);
          });
          assert.deepEqual(warnings(sandbox), [], `seed ${seed}`);
        };
        await started(seed, create, spec);
      }
    });

  for (const pod of ["kv-0", "kv-1"])
    it(`reports at once that it loses ${pod} right after the second member has joined`, async () => {
      await started(1, async (sandbox) => {
        sandbox.world.probeLagMs = 8_000;
        await secondMemberVotes(sandbox);
        sandbox.world.cut.add(pod);
        const isReported = (): boolean => sandbox.condition("Available") === "False";
        await sandbox.time.until("the loss is reported", 7_000, isReported);
        assert.match(warnings(sandbox).join("\n"), /^(NoQuorum|AwaitMemberList): /m);
      });
    });

  it("reports a second member whose pod never becomes ready", async () => {
    await started(1, async (sandbox) => {
      await sandbox.time.until(
        "kv-0 serves",
        MINUTE,
        () => sandbox.cluster.status?.readyReplicas === 1,
      );
      sandbox.world.probeLagMs = Infinity;
      await secondMemberVotes(sandbox);
      await sandbox.time.run(MINUTE);
      assert.match(conditionOf(sandbox, "Available"), /^NoQuorum: 1 of 2 voters are healthy/);
    });
  });
});
