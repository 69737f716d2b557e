// @slow
/** What reads of value files leave in the real page cache. */
import assert from "node:assert/strict";
import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { open } from "node:fs/promises";
import { join } from "node:path";
import { describe, it } from "node:test";

import type { Backend, ValueRead } from "../../../../src/backend/backend.ts";
import { toRecordValue } from "../../../../src/backend/record.ts";
import { ValueBackend } from "../../../../src/backend/value-backend.ts";
import { recordKeyAt } from "../../../../src/backend/values/file-index.ts";
import { KEYS_BUCKET_RANGE } from "../../../../src/backend/values/rewrite.ts";
import type { Key } from "../../../../src/base/bytes.ts";
import { encodeRecord } from "../../../../src/mvcc/record.ts";
import { advise, uncachedParts } from "../../../../src/process/read-cached.ts";
import { MemoryBackend } from "../../../support/memory-backend.ts";
import { run } from "../../../support/tools.ts";

const MIB = 2 ** 20;
const VALUE_BYTES = 8000;
/** Two files of about 8 MiB. */
const MAINS = Array.from({ length: 2000 }, (_, at) => at + 1);
const HOT = MAINS.filter((main) => main % 100 === 50);

interface Store extends AsyncDisposable {
  readonly backend: Backend;
  cachedBytes(): Promise<number>;
}

/** Nothing of it is cached. /tmp may be in memory, from where nothing is evicted. */
async function coldStore(): Promise<Store> {
  const directory = mkdtempSync("/var/tmp/quorate-values-");
  const options = { valueFileBytes: 7 * MIB };
  const backend = await ValueBackend.open(directory, new MemoryBackend(), options);
  const puts = MAINS.map((main) => {
    const fields = { key: "key" as Key, create: main, mod: main, version: 1, lease: 0n };
    const [key, payload] = [recordKeyAt(main, 0), encodeRecord(fields, Buffer.alloc(VALUE_BYTES))];
    return { type: "put" as const, key, value: toRecordValue(key, payload) };
  });
  for (const part of [puts.slice(0, 1000), puts.slice(1000)]) await backend.commit(part);
  await backend.flush();
  const paths = readdirSync(directory).map((name) => join(directory, name));
  for (const path of paths) {
    await using file = await open(path);
    advise(file.fd, "dontNeed");
  }
  const cachedBytes = async (): Promise<number> => {
    let sum = 0;
    for (const path of paths) {
      await using file = await open(path);
      const { size } = await file.stat();
      sum += size;
      for (const { from, end } of uncachedParts(file.fd, size)) sum -= Math.min(end, size) - from;
    }
    return sum;
  };
  const close = async (): Promise<void> => {
    await backend.close();
    rmSync(directory, { recursive: true });
  };
  return { backend, cachedBytes, [Symbol.asyncDispose]: close };
}

function readsOf(mains: readonly number[]): ValueRead[] {
  return mains.map((main) => ({ main, sub: 0, into: Buffer.alloc(2 * VALUE_BYTES), at: 0 }));
}

const SCANS: Readonly<Record<string, (backend: Backend) => Promise<void>>> = {
  async "a backup"(backend) {
    const view = backend.view();
    for (let at = 0; at < MAINS.length; at += 20)
      await view.readMany(readsOf(MAINS.slice(at, at + 20)));
    await view.close();
  },
  async "a snapshot for a peer, a hash, or a rewrite"(backend) {
    const view = backend.view();
    const rows = view.iterate(KEYS_BUCKET_RANGE.from, KEYS_BUCKET_RANGE.end);
    while ((await rows.next(20)).length > 0);
    await rows.close();
    await view.close();
  },
  async "a scrub"(backend) {
    await Array.fromAsync(backend.verify(async () => {}));
  },
};

/** Scans a file under a seccomp filter that kills the process for `mincore`, like `SystemCallFilter=@system-service`. */
const FILTERED_SCAN = `
import { openSync } from "node:fs";
import { FileScan } from "${new URL("../../../../src/backend/values/file-scan.ts", import.meta.url).href}";
import { openLibc } from "${new URL("../../../../src/process/libc.ts", import.meta.url).href}";
const [LOAD, IF_EQUAL_ELSE_SKIP, RETURN, KILL, ALLOW] = [0x20, 0x0100_0015, 6, 0x8000_0000, 0x7fff_0000];
const [SET_NO_NEW_PRIVS, SET_SECCOMP, MODE_FILTER, MINCORE] = [38, 22, 2, { x64: 27, arm64: 232 }[process.arch]];
const filter = new Uint32Array(new ArrayBuffer(32));
filter.set([LOAD, 0, IF_EQUAL_ELSE_SKIP, MINCORE, RETURN, KILL, RETURN, ALLOW]);
const { functions: { prctl }, addressOf } = openLibc({ prctl: { arguments: ["i32", "i64", "pointer", "i64", "i64"], return: "i32" } });
prctl(SET_NO_NEW_PRIVS, 1n, null, 0n, 0n);
const result = prctl(SET_SECCOMP, BigInt(MODE_FILTER), BigUint64Array.of(4n, addressOf(filter)), 0n, 0n);
new FileScan({ fd: openSync(process.execPath) }, 4096)[Symbol.dispose]();
console.log(result);`;

describe("the page cache", () => {
  it("is not asked about in a service whose system calls systemd filters", async () => {
    const command = [process.execPath, "--input-type=module", "--eval", FILTERED_SCAN];
    const { code, stdout, stderr } = await run(command, { env: { INVOCATION_ID: "1" } });
    assert.deepEqual([code, stdout], [0, "0\n"], stderr);
  });

  for (const [name, scan] of Object.entries(SCANS)) {
    it(`keeps what clients have read, and nothing of ${name}`, async () => {
      await using store = await coldStore();
      await store.backend.values.readMany(readsOf(HOT));
      const before = await store.cachedBytes();
      await scan(store.backend);
      const after = await store.cachedBytes();
      assert.ok(after < before + MIB, `${before} bytes were cached, and now ${after} are`);
      assert.equal(store.backend.values.readWhileCached(readsOf(HOT)), HOT.length);
    });
  }

  it("gets no more than a client asks for, also after a scan, and if its records follow each other", async () => {
    await using store = await coldStore();
    for (const first of [100, 500]) {
      const before = await store.cachedBytes();
      for (const main of MAINS.slice(first, first + 40))
        await store.backend.values.readMany(readsOf([main]));
      const added = (await store.cachedBytes()) - before;
      assert.ok(added < 1.1 * 40 * VALUE_BYTES, `${added} bytes were read`);
      await Array.fromAsync(store.backend.verify(async () => {}));
    }
  });
});
