/** A seed determines its run, so a run that has failed can be repeated. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { simulate } from "./command.ts";

describe("whole members in simulation", () => {
  it("repeat a run exactly with the same seed, after any others, also if no process shares memory", async () => {
    const [after, alone] = await Promise.all([
      simulate("--seed=2", "--seeds=2", "--threads=1", "--hashes"),
      simulate("--seed=3", "--separate", "--hashes"),
    ]);
    const [hash = "none"] = /^seed 3 hash .+$/m.exec(alone.stdout) ?? [];
    assert.ok(after.stdout.includes(hash), `${after.stdout}\n${alone.stdout}`);
  });

  it("restore an archive to random times, and repeat that exactly", async () => {
    const [after, alone] = await Promise.all([
      simulate("--seeds=4", "--threads=1", "--parts=archive", "--hashes"),
      simulate("--seed=4", "--separate", "--parts=archive", "--hashes"),
    ]);
    assert.equal(after.code, 0, after.stdout);
    assert.match(after.stdout, /^archive restored to a time +[1-9]/m);
    const [hash = "none"] = /^seed 4 hash .+$/m.exec(alone.stdout) ?? [];
    assert.ok(after.stdout.includes(hash), `${after.stdout}\n${alone.stdout}`);
  });
});
