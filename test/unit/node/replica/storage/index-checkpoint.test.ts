// @slow
import assert from "node:assert/strict";
import { mkdtempSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, it } from "node:test";
import {
  checkpointPath,
  IndexCheckpoints,
} from "../../../../../node/replica/storage/index-checkpoint.ts";
import { putRequest } from "../../../../../src/api/gen/kv.ts";
import { until } from "../../../../support/tools.ts";
import { entryData, MachineFixture } from "../../../../support/fixtures/state-machine.ts";

/** So many that the next checkpoint is not due before another 30,000. */
const RECORDS = 215_000;
const MORE_RECORDS = 26_000;

const silent = { debug() {}, info() {}, warn() {}, error() {} };

describe("IndexCheckpoints", () => {
  it("covers the newest records as well, once nothing is written any more", async () => {
    const folder = mkdtempSync(join(tmpdir(), "quorate-checkpoint-"));
    const fixture = await MachineFixture.open({ waits: () => false });
    const { machine } = fixture;
    const put = (count: number): void => {
      for (let at = 0; at < count; at++) {
        const value = putRequest({ key: Buffer.from(`k${at % 500}`), value: Buffer.from("v") });
        fixture.applyData(entryData(fixture.nextIndex, { kind: "put", value }));
      }
    };
    const checkpoints = new IndexCheckpoints({
      machine: () => machine,
      storePath: () => folder,
      flush: () => machine.buffer.flush(),
      logger: silent,
    });
    const written = (): number =>
      statSync(checkpointPath(folder), { throwIfNoEntry: false })?.ino ?? 0;
    try {
      put(RECORDS);
      checkpoints.tick(0);
      await until("the first checkpoint", 20_000, () => written() !== 0);
      const first = written();
      put(MORE_RECORDS);
      let now = 100_000;
      for (; now < 110_000; now += 1_000) {
        checkpoints.tick(now);
        await machine.buffer.drain();
        assert.equal(written(), first);
      }
      await until("the second checkpoint", 20_000, () => {
        // The first checkpoint may have ended only after some of the ticks above.
        checkpoints.tick(now);
        now += 1_000;
        return written() !== first;
      });
    } finally {
      await checkpoints.stop();
      rmSync(folder, { recursive: true });
    }
  });
});
