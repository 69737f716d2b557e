// @slow
import assert from "node:assert/strict";
import {
  closeSync,
  fstatSync,
  mkdtempSync,
  openSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { constants, tmpdir } from "node:os";
import { join } from "node:path";
import { describe, it } from "node:test";
import { LogThread } from "../../../../../node/replica/storage/log-thread.ts";
import { until } from "../../../../support/tools.ts";

/** Takes far longer to write than a notification takes to arrive. */
const BATCH_BYTES = 32 * 1024 * 1024;

describe("the log's thread", () => {
  it("writes from its batch buffer and from any other memory, and reports a failed write", async () => {
    const folder = mkdtempSync(join(tmpdir(), "quorate-log-thread-"));
    const path = join(folder, "log");
    writeFileSync(path, Buffer.alloc(16_384));
    const fd = openSync(path, "r+");
    const batch = new SharedArrayBuffer(8_192);
    const thread = new LogThread(batch, 0);
    try {
      await until("the thread is ready", 20_000, () => thread.isReady);
      new Uint8Array(batch).fill(1);
      assert.equal((await thread.write(fd, 0, new Uint8Array(batch, 4_096))).errno, 0);
      assert.equal((await thread.write(fd, 4_096, new Uint8Array(100).fill(2))).errno, 0);
      const grown = new SharedArrayBuffer(12_288);
      new Uint8Array(grown).fill(3);
      thread.useBatchBuffer(grown);
      assert.equal((await thread.write(fd, 5_000, new Uint8Array(grown, 0, 6_000))).errno, 0);
      const expected = Buffer.alloc(16_384);
      expected.fill(1, 0, 4_096).fill(2, 4_096, 4_196).fill(3, 5_000, 11_000);
      assert.ok(readFileSync(path).equals(expected));
      const readOnly = openSync(path, "r");
      assert.equal(
        (await thread.write(readOnly, 0, new Uint8Array(1))).errno,
        -constants.errno.EBADF,
      );
      closeSync(readOnly);
    } finally {
      await thread.close();
      closeSync(fd);
      rmSync(folder, { recursive: true });
    }
  });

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
