// @slow
/** A flush counts only if the files of the store show it. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdtempSync, readdirSync, rmSync, statfsSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, describe, it } from "node:test";

import { ClassicLevel } from "classic-level";

import { BackendBuffer } from "../../../../src/backend/buffer.ts";
import { Bucket } from "../../../../src/backend/buckets.ts";
import { LevelBackend } from "../../../../src/backend/level.ts";
import { Flusher } from "../../../../src/backend/level/flush.ts";
import { mountSmall } from "../../../support/small-disk.ts";
import { put } from "./contract.ts";

const root = mkdtempSync(join(tmpdir(), "quorate-flush-"));

after(() => rmSync(root, { recursive: true, force: true }));

describe("a flush", () => {
  it("fails with the cause if no file can be created, and the durable index stays", async (context) => {
    const small = mountSmall(8);
    if (typeof small === "string") {
      context.skip(small);
      return;
    }
    using disk = small;
    const backend = await LevelBackend.open(join(disk.path, "store"));
    const buffer = BackendBuffer.open(backend);
    buffer.put(Bucket.users, Buffer.from("a"), Buffer.from("1"));
    buffer.seal(1, 1);
    await buffer.drain();
    const { files, ffree } = statfsSync(disk.path);
    execFileSync("mount", ["-o", `remount,nr_inodes=${files - ffree}`, disk.path]);
    await assert.rejects(backend.compact(new Uint8Array(0), null), /ENOSPC/);
    await assert.rejects(buffer.flush(), /ENOSPC/);
    assert.equal(buffer.durableIndex, 0);
    await assert.rejects(buffer.close(), /ENOSPC/);
  });

  it("fails if the directory of the store was deleted", async () => {
    const directory = join(root, "deleted");
    const backend = await LevelBackend.open(directory);
    await backend.commit([put("a", "1")]);
    rmSync(directory, { recursive: true });
    await assert.rejects(backend.flush(), { code: "storage" });
    await backend.close();
  });

  it("is repeated if it had no effect, but only a few times", async () => {
    const directory = join(root, "repeated");
    const level = new ClassicLevel(directory);
    await level.put("a", "1");
    await assert.rejects(new Flusher(directory, async () => {}).flush(), /did not move/);
    let failures = 2;
    await new Flusher(directory, async () => {
      if (failures-- <= 0) await level.compactRange("z", "z");
    }).flush();
    assert.ok(readdirSync(directory).some((name) => name.endsWith(".ldb")));
    await level.close();
  });

  it("is not displaced by other writes", async () => {
    const directory = join(root, "displaced");
    const backend = await LevelBackend.open(directory);
    const stop = new AbortController();
    let [committed, flushed] = [0, 0];
    const writing = (async () => {
      for (; !stop.signal.aborted; committed++)
        await backend.commit([put("a", `${committed + 1}`)]);
    })();
    for (let round = 0; round < 20; round++) {
      flushed = committed;
      await Promise.all([backend.flush(), backend.compact(new Uint8Array(0), null)]);
    }
    stop.abort();
    await writing;
    await backend.close();
    const again = await LevelBackend.open(directory);
    assert.ok(Number(Buffer.from(again.getSync(Buffer.from("a")) ?? []).toString()) >= flushed);
    await again.close();
  });
});
