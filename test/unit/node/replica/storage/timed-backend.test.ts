// @slow
/** A compaction of the real store while something still reads it, as a backup or the compaction of the history does. */
import assert from "node:assert/strict";
import { mkdtempDisposableSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { MemberStats } from "../../../../../node/base/stats/stats.ts";
import { TimedBackend } from "../../../../../node/replica/storage/timed-backend.ts";
import { openStore } from "../../../../../src/backend/open-store.ts";

const MIB = 1024 * 1024;
const ALL = [new Uint8Array(0), null] as const;
const KEYS = Array.from({ length: 12 }, (_, at) => Uint8Array.of(1, at));

async function filled(path: string): Promise<TimedBackend> {
  const backend = new TimedBackend(await openStore(path), new MemberStats(), null);
  for (const key of KEYS) await backend.commit([{ type: "put", key, value: Buffer.alloc(MIB) }]);
  return backend;
}

it("a compaction during a read takes no second copy of the store, and frees the space afterward", async () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), "quorate-compact-"));
  const backend = await filled(folder.path);
  await backend.compact(...ALL);
  const view = backend.view();
  const rows = view.iterate(...ALL);
  await rows.next(1);
  await backend.commit(KEYS.slice(1).map((key) => ({ type: "del", key })));
  const compacted = backend.compact(...ALL);
  await Promise.race([compacted, sleep(2_000)]);
  const during = await backend.fileBytes();
  await rows.close();
  await view.close();
  await compacted;
  const after = await backend.fileBytes();
  await backend.close();
  assert.deepEqual(
    [during, after].map((bytes) => Math.round(bytes / MIB)),
    [KEYS.length, 1],
  );
});

it("a compaction that waits for a read ends when the store is closed", async () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), "quorate-compact-"));
  const backend = await filled(folder.path);
  backend.view();
  const ended = assert.rejects(backend.compact(...ALL), /Could not compact the store/);
  await backend.flush();
  await backend.close();
  await ended;
});
