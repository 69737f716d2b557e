import assert from "node:assert/strict";
import { mkdtempDisposableSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { it } from "node:test";
import { Scrub } from "../../../../../node/replica/integrity/scrub.ts";
import { MemberStats } from "../../../../../node/base/stats/stats.ts";
import { DataDir } from "../../../../../node/replica/storage/data-dir.ts";
import { LogDisk } from "../../../../model/simulation/log-device.ts";
import { MachineFixture } from "../../../../support/fixtures/state-machine.ts";
import { openOn } from "../../../../model/simulation/wal-harness.ts";

it("the scrub hurries while the conversion of an old store may wait for its view", async ({
  mock,
}) => {
  using folder = mkdtempDisposableSync(join(tmpdir(), "quorate-scrub-"));
  const disk = new LogDisk();
  const { wal } = await openOn(disk);
  await wal.rewriteVote();
  for (const [name, bytes] of disk.files) writeFileSync(join(folder.path, name), bytes);
  const fixture = await MachineFixture.open();
  fixture.put("key", "value");
  await fixture.machine.buffer.drain();
  const logger = { debug() {}, info() {}, warn() {}, error() {} };
  const dataDir = new DataDir(folder.path, folder.path);
  const context = { logger, wal, dataDir, machine: fixture.machine, stats: new MemberStats() };
  const scrub = new Scrub(context, 86_400_000, assert.fail);
  // Each step of the scrub takes a millisecond on this clock.
  let nowMs = 0;
  mock.method(performance, "now", () => nowMs++);
  const timers = mock.method(globalThis, "setTimeout");
  const pauses: unknown[] = [];
  for (const isConverted of [true, false]) {
    Object.assign(fixture.backend.values, { isConverted });
    await scrub.run();
    pauses.push(timers.mock.calls.at(-1)?.arguments[1]);
  }
  assert.deepEqual([scrub.completed, pauses], [2, [79, 1]]);
});
