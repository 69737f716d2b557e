import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, it } from "node:test";

import { DataDir, NO_FENCE } from "../../../../../node/replica/storage/data-dir.ts";
import { silentLogger } from "../../../../../src/base/ports.ts";
import type { MemberId } from "../../../../../src/raft/types.ts";

function scratch(): { readonly path: string } & Disposable {
  const path = mkdtempSync(join(tmpdir(), "quorate-data-dir-"));
  return { path, [Symbol.dispose]: () => rmSync(path, { recursive: true, force: true }) };
}

describe("the data directory", () => {
  const identity = {
    clusterId: 0xabcn,
    memberId: 0xffff_ffff_ffff_fff0n as MemberId,
    idSeed: 2n,
    ...NO_FENCE,
  };

  it("has a member once its identity is written", () => {
    using directory = scratch();
    const dir = new DataDir(join(directory.path, "d"), null);
    dir.prepare(silentLogger);
    assert.equal(dir.hasMember, false);
    dir.writeIdentity(identity);
    assert.equal(dir.hasMember, true);
    assert.deepEqual(dir.readIdentity(), identity);
    dir.checkFormat();
    assert.deepEqual(readdirSync(dir.member).toSorted(), ["FORMAT", "IDENTITY", "wal"]);
  });

  it("stores the fence and the removal of a member, and accepts files without a fence", () => {
    using directory = scratch();
    const dir = new DataDir(directory.path, null);
    dir.prepare(silentLogger);
    const fenced = { ...identity, fenceIncarnation: 3, usedNonce: "n-1" };
    dir.writeIdentity(fenced);
    assert.deepEqual(dir.readIdentity(), fenced);
    const path = join(dir.member, "IDENTITY");
    writeFileSync(path, '{"clusterId":"abc","memberId":"fffffffffffffff0","incarnation":"2"}\n');
    assert.deepEqual(dir.readIdentity(), identity, "as older releases wrote it");
    dir.writeIdentity(identity);
    assert.doesNotMatch(readFileSync(path, "utf8"), /fence|nonce/i, "as older releases read it");
    for (const wrong of ['"fenceIncarnation":0', '"fenceIncarnation":"2"', '"usedNonce":1']) {
      writeFileSync(path, `{"clusterId":"1","memberId":"1","incarnation":"1",${wrong}}`);
      assert.throws(() => dir.readIdentity(), /has no valid fence/, wrong);
    }
    assert.equal(dir.isRemoved, false);
    dir.markRemoved("the member has been removed from the cluster");
    assert.equal(new DataDir(directory.path, null).isRemoved, true);
  });

  it("records store format 2, also in place of format 1", () => {
    using directory = scratch();
    const dir = new DataDir(directory.path, null);
    dir.prepare(silentLogger);
    dir.writeIdentity(identity);
    const path = join(dir.member, "FORMAT");
    const current = '{"log":1,"store":2,"snapshot":1}\n';
    assert.equal(readFileSync(path, "utf8"), current);
    writeFileSync(path, current.replace("2", "1"));
    dir.recordFormat();
    assert.equal(readFileSync(path, "utf8"), current);
  });

  it("is rejected if it has a newer format", () => {
    using directory = scratch();
    const dir = new DataDir(directory.path, null);
    dir.prepare(silentLogger);
    const path = join(dir.member, "FORMAT");
    writeFileSync(path, JSON.stringify({ log: 1, store: 3, snapshot: 1 }));
    assert.throws(() => dir.checkFormat(), /has store format 3, but this release reads up to 2/);
    writeFileSync(path, JSON.stringify({ log: 1, snapshot: 1 }));
    assert.throws(() => dir.checkFormat(), /store format undefined/);
    for (const text of ["{", "3", "null"]) {
      writeFileSync(path, text);
      assert.throws(() => dir.checkFormat(), { code: "corruption" });
    }
    for (const text of ["{}", '{"clusterId":"0x1","memberId":"1","incarnation":"1"}', "7"]) {
      writeFileSync(join(dir.member, "IDENTITY"), text);
      assert.throws(() => dir.readIdentity(), { code: "corruption" });
    }
  });

  it("uses the store that the file STORE names, and deletes the others", () => {
    using directory = scratch();
    const dir = new DataDir(directory.path, null);
    dir.prepare(silentLogger);
    mkdirSync(dir.storePath());
    const next = dir.createIncomingStore();
    assert.notEqual(next, dir.storePath());
    writeFileSync(join(next, "half"), "");
    assert.equal(dir.createIncomingStore(), next, "an incomplete snapshot is replaced");
    assert.deepEqual(readdirSync(next), []);
    dir.useStore(next);
    assert.equal(new DataDir(directory.path, null).storePath(), next);
    dir.dropUnusedStores();
    assert.deepEqual(readdirSync(dir.member).toSorted(), ["STORE", "store.1", "wal"]);
    assert.match(dir.createIncomingStore(), /store\.2$/);
  });

  it("writes nothing when it begins to use a prepared store, since the disk may be full by then", () => {
    using directory = scratch();
    const dir = new DataDir(directory.path, null);
    dir.prepare(silentLogger);
    const [before, next] = [dir.storePath(), dir.createIncomingStore()];
    dir.prepareStore(next);
    assert.equal(dir.storePath(), before);
    writeFileSync(join(dir.member, "STORE.new"), "store.7\n");
    dir.useStore(next);
    assert.match(dir.storePath(), /store\.7$/);
  });

  it("deletes the files of an interrupted first start, but no foreign ones", () => {
    using directory = scratch();
    const dir = new DataDir(join(directory.path, "d"), join(directory.path, "w"));
    dir.prepare(silentLogger);
    for (const name of ["FORMAT", "IDENTITY.new", "STORE"])
      writeFileSync(join(dir.member, name), "x");
    mkdirSync(join(dir.member, "store.0"));
    for (const name of ["0000000000000001.wal", "0000000000000002.wal.tmp", "vote"]) {
      writeFileSync(join(dir.wal, name), "");
    }
    mkdirSync(join(dir.wal, "lost+found"));
    assert.equal(dir.hasLog, true);
    dir.checkForeign();
    dir.dropUnfinished();
    assert.deepEqual(readdirSync(dir.member), []);
    assert.deepEqual(readdirSync(dir.wal), ["lost+found"]);
    assert.equal(dir.hasLog, false);
    writeFileSync(join(dir.wal, "note"), "mine");
    assert.throws(() => dir.checkForeign(), /note was not created by Quorate/);
    dir.dropUnfinished();
    assert.equal(readFileSync(join(dir.wal, "note"), "utf8"), "mine");
  });
});
