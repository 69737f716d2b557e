// @slow
/** A directory that is read through a relay, over real connections. */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { buffer } from "node:stream/consumers";
import { after, describe, it } from "node:test";
import { STORE_LIMITS } from "../../../../src/backup/bucket-store.ts";
import { ClaimStore } from "../../../../src/backup/claim.ts";
import { openRelay, startRelay } from "../../../../src/backup/relay.ts";
import { scratch } from "../../../support/fixtures/offline.ts";

const [KEY, LARGE] = [randomBytes(32), randomBytes(24 * 2 ** 20)];
const LIMITS = { ...STORE_LIMITS, pauseMs: 1 };
const { signal } = new AbortController();

describe("a relay", async () => {
  const folder = scratch();
  mkdirSync(join(folder.path, "a +&b"));
  writeFileSync(join(folder.path, "a +&b/large"), LARGE);
  writeFileSync(join(folder.path, "empty"), "");
  const direct = new ClaimStore(folder.path);
  let relay = await startRelay(direct, KEY, { port: 0, host: "127.0.0.1" });
  const { port } = relay;
  const store = openRelay(`127.0.0.1:${port}`, KEY, LIMITS);
  after(() => {
    store.close();
    relay[Symbol.dispose]();
    folder[Symbol.dispose]();
  });

  it("shows the files of the directory, and reports missing ones", async () => {
    const listed = [];
    for await (const each of store.list("a +", signal)) listed.push(each);
    assert.deepEqual(listed, [await direct.head("a +&b/large")]);
    assert.deepEqual(await store.head("empty", signal), await direct.head("empty"));
    assert.equal((await buffer(store.get("empty", signal))).length, 0);
    assert.equal(await store.head("missing", signal), null);
    await assert.rejects(buffer(store.get("missing", signal)), { kind: "notFound" });
    await assert.rejects(buffer(store.get("a +&b", signal)), /EISDIR/);
    await assert.rejects(store.delete("empty", signal), { kind: "denied" });
  });

  it("may restart during a download", async () => {
    const chunks: Uint8Array[] = [];
    for await (const chunk of store.get("a +&b/large", signal)) {
      if (chunks.push(chunk) > 1) continue;
      relay[Symbol.dispose]();
      relay = await startRelay(direct, KEY, { port, host: "127.0.0.1" });
    }
    assert.ok(Buffer.concat(chunks).equals(LARGE));
  });

  it("tells a reader with another key nothing", async () => {
    const other = openRelay(`127.0.0.1:${port}`, randomBytes(32), LIMITS);
    await assert.rejects(other.head("empty", signal), /bad record mac/);
    other.close();
  });
});
