import assert from "node:assert/strict";
import { it } from "node:test";
import { runQuorate } from "../../../../src/backup/transfer/quorate.ts";

function run(script: string): Promise<string> {
  return runQuorate(["sh", "-c", script], ["snapshot", "restore"], new AbortController().signal);
}

it("a restore that fails is blamed on the snapshot", async () => {
  await assert.rejects(run("echo bad checksum >&2; exit 1"), {
    reason: "SnapshotDamaged",
    message: "quorate snapshot restore: bad checksum",
  });
});

it("a restore that is killed is not blamed on the snapshot", async () => {
  await assert.rejects(run("kill -KILL $$"), {
    reason: "Failed",
    message: "quorate snapshot restore was ended by SIGKILL.",
  });
});
