// @slow
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { copyFileSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { mkdtempSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, describe, it } from "node:test";

import { BackendBuffer } from "../../../../src/backend/buffer.ts";
import { Bucket } from "../../../../src/backend/buckets.ts";
import { openStore } from "../../../../src/backend/open-store.ts";
import { BucketTotals } from "../../../../src/backend/record.ts";
import { del, describeContract, put, scan } from "./contract.ts";
import { entryOf, keyOf } from "./crash-child.ts";

const root = mkdtempSync(join(tmpdir(), "quorate-level-"));
let made = 0;
const fresh = (): string => join(root, `store-${made++}`);

after(() => rmSync(root, { recursive: true, force: true }));

/** Runs a writer and kills it after it has committed `entries`. Returns the last flushed index that it reported. */
async function crashed(directory: string, entries: number): Promise<number> {
  const child = spawn(
    process.execPath,
    [join(import.meta.dirname, "./crash-child.ts"), directory],
    {
      stdio: ["ignore", "pipe", "inherit"],
    },
  );
  let durable = 0;
  let output = "";
  await new Promise<void>((resolve, reject) => {
    child.on("error", reject);
    child.on("exit", (_, signal) => {
      if (signal === "SIGKILL") resolve();
      else reject(new Error("the writer ended by itself"));
    });
    child.stdout.on("data", (chunk: Buffer) => {
      output += chunk.toString();
      const lines = output.split("\n");
      output = lines.pop() ?? "";
      for (const line of lines) {
        const [committed = 0, flushed = 0] = line.split(" ").map(Number);
        durable = flushed;
        if (committed >= entries) child.kill("SIGKILL");
      }
    });
  });
  return durable;
}

/** Asserts that the store contains exactly the entries up to its applied index, and returns that index. */
async function assertPrefix(directory: string): Promise<number> {
  const backend = await openStore(directory);
  const buffer = BackendBuffer.open(backend);
  const { view, appliedIndex, totals } = await buffer.sealedView();
  const rows = view.iterate(Uint8Array.of(Bucket.keys), Uint8Array.of(Bucket.keys + 1));
  const counted = new BucketTotals();
  let index = 0;
  for (let part = await rows.next(500); part.length > 0; part = await rows.next(500)) {
    for (const [recordKey, value] of part) {
      index++;
      const payload = counted.addStored(recordKey, value);
      assert.deepEqual(Buffer.from(recordKey.subarray(1)), keyOf(index));
      assert.deepEqual(Buffer.from(payload), entryOf(index));
    }
  }
  assert.equal(index, appliedIndex, "as many records as entries");
  assert.ok(
    counted.equals(totals[Bucket.keys] ?? new BucketTotals()),
    "the totals equal those of the rows",
  );
  if (appliedIndex > 0) {
    const last = buffer.getSync(Bucket.lease, keyOf(0)) ?? new Uint8Array();
    assert.deepEqual(
      Buffer.from(last),
      keyOf(appliedIndex),
      "the overwritten record belongs to the last entry",
    );
  }
  await rows.close();
  await view.close();
  await buffer.close();
  return appliedIndex;
}

function copyStore(from: string): string {
  const to = fresh();
  mkdirSync(to);
  for (const name of readdirSync(from)) copyFileSync(join(from, name), join(to, name));
  return to;
}

describe("LevelBackend", () => {
  describeContract(async () => await openStore(fresh()));

  it("a reopened store has the flushed state", async () => {
    const directory = fresh();
    const backend = await openStore(directory);
    await backend.commit([put("a", "1")]);
    await backend.flush();
    await backend.commit([put("b", "2")]);
    await backend.close();
    const again = await openStore(directory);
    assert.deepEqual(await scan(again), ["a=1"]);
    await again.close();
  });

  it("a compaction works in slices, frees the space of deleted records, and loses no others", async () => {
    const directory = fresh();
    const backend = await openStore(directory, { sliceBytes: 512 * 1024 });
    const value = "v".repeat(1000);
    const keys = Array.from({ length: 4000 }, (_, at) => {
      const key = Buffer.alloc(9, Bucket.keys);
      key.writeBigUInt64BE(BigInt(at), 1);
      return key.toString("latin1");
    });
    await backend.commit(keys.map((key) => put(key, value)));
    await backend.flush();
    const before = await backend.fileBytes();
    await backend.commit(keys.filter((_, at) => at % 4 > 0).map(del));
    await backend.compact(new Uint8Array(0), null);
    const log = readFileSync(join(directory, "LOG"), "latin1");
    const slices = log.match(/Manual compaction at level-0/g)?.length ?? 0;
    assert.ok(slices >= 8, `${slices} slices`);
    assert.ok((await backend.fileBytes()) < before / 2, "the space is free");
    assert.equal((await scan(backend, {}, 2000)).length, 1000);
    await backend.close();
  });

  it("an idle store is measured seldom, but at once after a write", async () => {
    const directory = fresh();
    const backend = await openStore(directory);
    const sizes = async (): Promise<number[]> => {
      const found = new Set<number>();
      for (let call = 0; call < 25; call++) found.add(await backend.fileBytes());
      return [...found];
    };
    const before = (await sizes()).at(-1) ?? 0;
    writeFileSync(join(directory, "other"), "x");
    assert.deepEqual(await sizes(), [before, before + 1]);
    await backend.commit([put("a", "v".repeat(500))]);
    assert.ok((await backend.fileBytes()) > before + 500);
    await backend.close();
  });

  it("a compaction frees deleted records that LevelDB has moved to its last level while a view was open", async () => {
    const backend = await openStore(fresh(), { sliceBytes: 512 * 1024 });
    const keys = Array.from({ length: 200 }, (_, at) => String.fromCharCode(Bucket.keys, 0, at));
    await backend.commit(keys.map((key) => put(key, "v".repeat(10_000))));
    const view = backend.view();
    await backend.commit(keys.filter((_, at) => at % 4 > 0).map(del));
    await backend.compact(new Uint8Array(0), null);
    await view.close();
    await backend.compact(new Uint8Array(0), null);
    assert.ok((await backend.fileBytes()) < (keys.length * 10_000) / 2, "the space is free");
    assert.equal((await scan(backend, {}, 2000)).length, 50);
    await backend.close();
  });

  it("a store cannot be opened twice", async () => {
    const directory = fresh();
    const backend = await openStore(directory);
    await assert.rejects(openStore(directory), { code: "storage" });
    await backend.close();
  });

  it("tables without a CURRENT file are an error, not an empty store", async () => {
    const directory = fresh();
    const backend = await openStore(directory);
    await backend.commit([put("a", "1")]);
    await backend.flush();
    await backend.close();
    rmSync(join(directory, "CURRENT"));
    await assert.rejects(openStore(directory), { code: "corruption" });
  });

  it("after kill -9 the store has exactly the entries up to one at or above the durable index (backend-5)", async () => {
    const directory = fresh();
    const durable = await crashed(directory, 30_000);
    assert.ok(durable > 0, "the writer flushed before it was killed");
    const applied = await assertPrefix(directory);
    assert.ok(applied >= durable, `applied ${applied} is at least the durable index ${durable}`);
  });

  it("a lost or damaged page of LevelDB's logs makes no difference (backend-5)", async () => {
    const directory = fresh();
    await crashed(directory, 9_000);
    const logs = readdirSync(directory).filter((name) => name.endsWith(".log"));
    assert.ok(logs.length > 0, "there is a log to damage");
    const expected = await assertPrefix(copyStore(directory));
    const PAGE = 4096;
    for (const name of logs) {
      const pages = Math.ceil(readFileSync(join(directory, name)).length / PAGE);
      const step = Math.max(1, Math.floor(pages / 6));
      for (let page = 0; page < pages; page += step) {
        const copy = copyStore(directory);
        const damaged = readFileSync(join(copy, name));
        if (page % 2 === 0) damaged.subarray(page * PAGE, (page + 1) * PAGE).fill(0);
        else damaged[page * PAGE + 100] = (damaged[page * PAGE + 100] ?? 0) ^ 0x40;
        writeFileSync(join(copy, name), damaged);
        assert.equal(await assertPrefix(copy), expected, `${name}, page ${page}`);
        rmSync(copy, { recursive: true });
      }
    }
  });
});
