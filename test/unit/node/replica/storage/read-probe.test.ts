// @slow
/** The probe tells a slow disk from a busy event loop. */
import assert from "node:assert/strict";
import { mkdtempDisposableSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { it } from "node:test";
import { ReadProbe } from "../../../../../node/replica/storage/read-probe.ts";
import { succeed, until } from "../../../../support/tools.ts";

it("an event loop that is never idle delays the read, but the disk is not blamed", async () => {
  const probe = new ReadProbe(import.meta.filename);
  const work = (): void => {
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 50);
    next = setImmediate(work);
  };
  let next = setImmediate(work);
  await probe.maybeRead(performance.now(), 0);
  clearImmediate(next);
  probe.close();
  assert.ok(probe.delayMs(performance.now()) >= 50);
  assert.ok(probe.idleMs < 1, `${probe.idleMs} ms`);
});

it("the wait for a file that does not open counts while it lasts, and afterward", async () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), "quorate-probe-"));
  const pipe = join(folder.path, "pipe");
  await succeed(["mkfifo", pipe]);
  const probe = new ReadProbe(pipe);
  const reading = probe.maybeRead(performance.now(), 0);
  try {
    await until("the wait counts", 10_000, () => probe.idleMs > 100);
  } finally {
    await writeFile(pipe, "");
  }
  await reading;
  assert.ok(probe.idleMs > 100);
});
