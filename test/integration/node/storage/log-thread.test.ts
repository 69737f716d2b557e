import assert from "node:assert/strict";
import { closeSync, fstatSync, mkdtempSync, openSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, it } from "node:test";
import { LogThread } from "../../../../node/storage/log-thread.ts";
import { until } from "../../../support/tools.ts";

/** Takes far longer to write than a notification takes to arrive. */
const BATCH_BYTES = 32 * 1024 * 1024;

describe("LogThread", () => {
  it("reports a write only once it is done, although the notification of the previous one comes late", async (t) => {
    const folder = mkdtempSync(join(tmpdir(), "quorate-log-thread-"));
    const fd = openSync(join(folder, "log"), "w");
    const batch = new SharedArrayBuffer(BATCH_BYTES);
    const thread = new LogThread(batch, 0);
    t.after(async () => {
      await thread.close();
      closeSync(fd);
      rmSync(folder, { recursive: true });
    });
    await until("the thread is ready", 60_000, () => thread.isReady);

    // The thread stores its result and then notifies. If it loses the CPU in between, it wakes the wait for the next write.
    const waitAsync = Atomics.waitAsync.bind(Atomics);
    let isLate = false;
    t.mock.method(Atomics, "waitAsync", (memory, slot, seen) => {
      const wait = waitAsync(memory, slot, seen);
      if (isLate) Atomics.notify(memory, slot);
      isLate = false;
      return wait;
    });
    for (let count = 1; count <= 3; count++) {
      isLate = true;
      const { errno } = await thread.write(fd, (count - 1) * BATCH_BYTES, new Uint8Array(batch));
      assert.deepEqual([errno, fstatSync(fd).size], [0, count * BATCH_BYTES]);
    }
  });
});
