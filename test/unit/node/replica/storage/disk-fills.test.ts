// @slow
// @needs root
/** Another program fills a real disk after the store has found room for a commit. */
import assert from "node:assert/strict";
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { it } from "node:test";
import { MemberStats } from "../../../../../node/base/stats/stats.ts";
import { DiskSpace } from "../../../../../node/replica/storage/disk-space.ts";
import { TimedBackend } from "../../../../../node/replica/storage/timed-backend.ts";
import { openStore } from "../../../../../src/backend/open-store.ts";
import { toRecordValue } from "../../../../../src/backend/record.ts";
import { recordKeyAt } from "../../../../../src/backend/values/file-index.ts";
import { toKey } from "../../../../../src/base/bytes.ts";
import { encodeRecord } from "../../../../../src/mvcc/record.ts";
import { mountSmall } from "../../../../support/small-disk.ts";
import { until } from "../../../../support/tools.ts";

function put(main) {
  const fields = { key: toKey(Buffer.from("a")), create: 1, mod: main, version: main, lease: 0n };
  const key = recordKeyAt(main, 0);
  const value = toRecordValue(key, encodeRecord(fields, Buffer.alloc(30_000, main)));
  return { type: "put", key, value } as const;
}

it("a commit to a new or a used value file waits for room, until the member stops", async (context) => {
  const small = mountSmall(20);
  if (typeof small === "string") return context.skip(small);
  using disk = small;
  const [path, filler] = [join(disk.path, "store"), join(disk.path, "filler")];
  const space = new DiskSpace(disk.path, disk.path);
  space.start(() => ({ liveBytes: 0, pendingBytes: 0 }));
  const backend = new TimedBackend(await openStore(path), new MemberStats(), space);
  const commitWhileFull = async (main, onWaiting) => {
    const committed = backend.commit([put(main)]);
    assert.throws(() => writeFileSync(filler, Buffer.alloc(20 * 1024 * 1024)), /ENOSPC/);
    await Promise.race([committed, until("the commit waits", 10_000, () => space.isExhausted)]);
    onWaiting();
    await committed;
  };
  for (const main of [1, 2]) await commitWhileFull(main, () => rmSync(filler));
  const assertStored = (store) => {
    for (const { key, value } of [put(1), put(2)]) assert.ok(value.equals(store.getSync(key)));
  };
  assertStored(backend);
  await backend.flush();
  await assert.rejects(
    commitWhileFull(3, () => space.stop()),
    /ENOSPC/,
  );
  await backend.close().catch(() => {});

  rmSync(filler);
  const reopened = await openStore(path);
  assertStored(reopened);
  await reopened.close();
});
