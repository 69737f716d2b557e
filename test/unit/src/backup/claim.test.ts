/** Backups in a directory are complete or absent, and files of other owners are not changed. */
import assert from "node:assert/strict";
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  readdirSync,
  rmSync,
  writeFileSync,
  utimesSync,
} from "node:fs";
import files from "node:fs/promises";
import { syncBuiltinESMExports } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, it } from "node:test";
import { ClaimStore } from "../../../../src/backup/claim.ts";
import { type ObjectInfo, StoreError, type StoreErrorKind } from "../../../../src/backup/store.ts";

const OWNER = "0f2a";
const KEY = `kv/nightly-${OWNER}/snapshot.db`;
const { signal } = new AbortController();

async function* pieces(...texts: readonly string[]): AsyncGenerator<Uint8Array> {
  for (const text of texts) yield Buffer.from(text);
}

async function collect<T>(source: AsyncIterable<T>): Promise<T[]> {
  const all: T[] = [];
  for await (const each of source) all.push(each);
  return all;
}

function isKind(kind: StoreErrorKind): (error: unknown) => boolean {
  return (error) => error instanceof StoreError && error.kind === kind;
}

describe("ClaimStore", () => {
  let root: string;
  let store: ClaimStore;
  beforeEach(() => {
    root = mkdtempSync(join(tmpdir(), "claim-"));
    store = new ClaimStore(root);
  });
  afterEach(() => rmSync(root, { recursive: true }));

  it("reads and lists a stored object, and deletes it with its folder", async () => {
    const bytes = await store.put(KEY, pieces("snap", "shot"), { owner: OWNER, signal });
    assert.equal(bytes, 8);
    assert.equal(Buffer.concat(await collect(store.get(KEY, signal))).toString(), "snapshot");
    const modifiedMs = 1_700_000_000_000;
    utimesSync(join(root, KEY), new Date(), new Date(modifiedMs));
    const info: ObjectInfo = { key: KEY, bytes: 8, owner: null, modifiedMs };
    assert.deepEqual(await store.head(KEY), info);
    assert.deepEqual(await collect(store.list("kv/nightly-", signal)), [info]);
    assert.deepEqual(await collect(store.list("other", signal)), []);
    await store.delete(KEY);
    assert.equal(await store.head(KEY), null);
    assert.deepEqual(readdirSync(join(root, "kv")), []);
    await store.delete(KEY);
  });

  it("does not enter lost+found, which only root can read on a new volume", async () => {
    mkdirSync(join(root, "lost+found"));
    writeFileSync(join(root, "lost+found/#12"), "recovered by fsck");
    assert.deepEqual(await collect(store.list("", signal)), []);
  });

  it("keeps an object that appears while the last one of its folder is deleted", async (context) => {
    await store.put(KEY, pieces("old"), { owner: OWNER, signal });
    const opendir = context.mock.method(files, "opendir", async (folder: string) => {
      const entries = readdirSync(folder, { withFileTypes: true });
      await store.put(`${KEY}.new`, pieces("new"), { owner: OWNER, signal });
      return entries;
    });
    syncBuiltinESMExports();
    await store.delete(KEY).finally(() => {
      opendir.mock.restore();
      syncBuiltinESMExports();
    });
    assert.equal(readFileSync(join(root, `${KEY}.new`), "utf8"), "new");
  });

  it("rejects once a read that is aborted, also if the object is gone", async () => {
    const errors: unknown[] = [];
    const note = (error: unknown): number => errors.push(error);
    process.on("uncaughtException", note);
    try {
      await assert.rejects(collect(store.get(KEY, AbortSignal.abort())));
      await store.put(KEY, pieces("snapshot"), { owner: OWNER, signal });
      const abort = new AbortController();
      const rejected = assert.rejects(collect(store.get(KEY, abort.signal)));
      abort.abort();
      await store.delete(KEY);
      await rejected;
      await new Promise((resolve) => setTimeout(resolve, 20));
    } finally {
      process.off("uncaughtException", note);
    }
    assert.deepEqual(errors, []);
  });

  it("leaves no file if the source fails, and passes its error on", async () => {
    async function* broken(): AsyncGenerator<Uint8Array> {
      yield Buffer.from("half");
      throw new Error("the member went away");
    }
    await assert.rejects(store.put(KEY, broken(), { owner: OWNER, signal }), /went away/);
    assert.deepEqual(readdirSync(join(root, "kv", `nightly-${OWNER}`)), []);
  });

  it("leaves no file after an abort", async () => {
    const abort = new AbortController();
    async function* slow(): AsyncGenerator<Uint8Array> {
      yield Buffer.from("half");
      abort.abort();
      yield Buffer.from("rest");
    }
    const put = store.put(KEY, slow(), { owner: OWNER, signal: abort.signal });
    await assert.rejects(put, isKind("aborted"));
    assert.deepEqual(readdirSync(join(root, "kv", `nightly-${OWNER}`)), []);
  });

  it("replaces its own object, and removes the files of a killed attempt", async () => {
    const folder = join(root, "kv", `nightly-${OWNER}`);
    mkdirSync(folder, { recursive: true });
    writeFileSync(join(folder, ".snapshot.db.abc.part"), "left behind");
    await store.put(KEY, pieces("one"), { owner: OWNER, signal });
    await store.put(KEY, pieces("two"), { owner: OWNER, signal });
    assert.deepEqual(readdirSync(folder), ["snapshot.db"]);
    assert.equal(readFileSync(join(folder, "snapshot.db"), "utf8"), "two");
  });

  it("never replaces an object outside the folders of this backup", async () => {
    writeFileSync(join(root, "precious"), "theirs");
    const put = store.put("precious", pieces("ours"), { owner: OWNER, signal });
    await assert.rejects(put, isKind("conflict"));
    assert.equal(readFileSync(join(root, "precious"), "utf8"), "theirs");
  });

  it("rejects keys that lead out of the directory", async () => {
    const outside = join(root, "..", "outside-of-the-claim");
    for (const key of [
      "../outside-of-the-claim",
      "a/../../outside-of-the-claim",
      "/etc/x",
      "a//b",
    ]) {
      await assert.rejects(store.put(key, pieces("x"), { owner: OWNER, signal }), isKind("failed"));
      await assert.rejects(collect(store.get(key, signal)), isKind("failed"));
      await assert.rejects(store.delete(key), isKind("failed"));
    }
    assert.equal(existsSync(outside), false);
  });

  it("reports a missing object or directory as notFound", async () => {
    await assert.rejects(collect(store.get(KEY, signal)), isKind("notFound"));
    rmSync(root, { recursive: true });
    await assert.rejects(store.probe(), isKind("notFound"));
    mkdirSync(root);
  });
});
