// @slow
/** `spec.server.prefixLimits` becomes a flag that the members understand. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { loadConfig } from "../../../../../node/base/config/config.ts";
import { specOf } from "../../../../../operator/cluster/model/observed-state.ts";
import { buildArguments } from "../../../../../operator/cluster/objects/arguments.ts";
import { acceptSpec } from "../../../../../operator/cluster/plan/spec-acceptance.ts";
import { Sandbox } from "../../../../model/operator/sandbox.ts";

const prefixLimits = [
  { prefix: "/registry/events/", size: "0.5Gi" },
  { prefix: "/a=b/", size: "7Ei" },
];

async function acceptedWith(
  more: typeof prefixLimits = [],
): Promise<{ flags: string[]; refusal: string | null }> {
  const sandbox = new Sandbox(3);
  const stop = new AbortController();
  sandbox.create({ server: { prefixLimits } });
  const operating = sandbox.operate(sandbox.reconciler(), stop.signal);
  await sandbox.time.until("the cluster is ready", 600_000, () => sandbox.isSettled(3));
  stop.abort();
  await sandbox.time.run(10);
  await operating;
  assert.ok(sandbox.journal !== null);
  const stored = specOf(sandbox.cluster);
  const spec = {
    ...stored,
    server: { ...stored.server, prefixLimits: [...prefixLimits, ...more] },
  };
  const { pinned, accepted } = acceptSpec(spec, 1, sandbox.journal.pinned, null);
  const args = buildArguments({ namespace: "default", name: "store" }, spec, pinned);
  return { flags: args.filter((arg) => arg.includes("prefix-limits")), refusal: accepted.refusal };
}

describe("spec.server.prefixLimits", () => {
  it("reaches the members, even with a size that no disk has", async () => {
    const { flags, refusal } = await acceptedWith();
    assert.equal(refusal, null);
    assert.deepEqual(loadConfig(flags, {}).prefixLimits, [
      { prefix: "/a=b/", limitBytes: Number.MAX_SAFE_INTEGER },
      { prefix: "/registry/events/", limitBytes: 2 ** 29 },
    ]);
  });

  it("leaves out and reports a size below 1Ki, which the API server cannot reject", async () => {
    const { flags, refusal } = await acceptedWith([{ prefix: "/b/", size: "100m" }]);
    assert.equal(loadConfig(flags, {}).prefixLimits.length, 2);
    assert.match(refusal ?? "", /gives \/b\/ the size 100m, which is less than 1Ki/);
  });
});
