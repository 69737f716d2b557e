/** Data directories and snapshots of releases still open. */
import assert from "node:assert/strict";
import { mkdtempDisposableSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, describe, it } from "node:test";
import { gunzipSync } from "node:zlib";
import { hasPlaceholder } from "../../node/replica/storage/placeholder.ts";
import { decodeCommand } from "../../src/api/gen/command.ts";
import { Client, ClientError } from "../../src/client/client.ts";
import type { Index } from "../../src/raft/types.ts";
import { readEntries } from "../../src/wal/decode.ts";
import { walBatches } from "../support/damage.ts";
import { awaitFormat, valueFiles } from "../support/store-format.ts";
import { type History, KEYS, LARGE, LEASE, READER, ROOT_USER, startMembers } from "./members.ts";
import { offlineHash, quorate } from "./programs.ts";
import { fileOf, jsonOf, RELEASE_0_6, RELEASES, unpack } from "../support/releases.ts";

for (const release of RELEASES)
  describe(`data of release ${release}`, () => {
    const history = jsonOf(release, "history.json") as History;
    const folder = mkdtempSync(join(tmpdir(), "released-"));
    after(() => rmSync(folder, { recursive: true }));

    it("of three members have every key, lease and user, and the members serve them in store format 2", async () => {
      unpack(release, "members.tar.gz", folder);
      const members = await startMembers(folder);
      const reach = { endpoints: members.endpoints, timeoutMs: 60_000, attemptTimeoutMs: 20_000 };
      try {
        await using root = new Client({ ...reach, user: ROOT_USER });
        for (const endpoint of members.endpoints) await awaitFormat(`http://${endpoint}`, 2);
        for (const name of ["a", "b", "c"]) assert.notDeepEqual(valueFiles(join(folder, name)), []);
        for (const endpoint of members.endpoints) {
          const found = await root.maintenance.hashKv({ revision: history.hashRevision, endpoint });
          assert.equal(found.hash, history.hash);
        }
        assert.equal((await root.kv.get("config/0"))?.text, "second 0");
        const before = { revision: history.compactRevision };
        assert.equal((await root.kv.get("config/0", before))?.text, "first 0");
        assert.equal(await root.kv.get("config/10"), null);
        assert.equal((await root.kv.getAll({ prefix: "config/" })).rows.length, expectedKeys());
        assert.deepEqual(Buffer.from((await root.kv.get("large"))?.value ?? []), LARGE);
        assert.equal((await root.kv.get("session"))?.lease, LEASE);
        assert.ok(((await root.leases.timeToLive(LEASE))?.ttl ?? 0) > 900_000);
        await using reader = new Client({ ...reach, user: READER });
        assert.equal((await reader.kv.get("config/0"))?.text, "second 0");
        const isDenied = (error: unknown): boolean =>
          error instanceof ClientError && error.is("permissionDenied");
        await assert.rejects(reader.kv.get("large"), isDenied);
        await root.kv.put("config/0", "now");
        assert.equal((await reader.kv.get("config/0"))?.text, "now");
      } finally {
        await members.stop();
      }
    });

    it("in a snapshot can be checked and restored", async () => {
      const file = join(folder, "snapshot.db");
      writeFileSync(file, gunzipSync(readFileSync(fileOf(release, "snapshot.db.gz"))));
      assert.equal(await offlineHash(file), history.hash);
      const target = join(folder, "restored");
      await quorate("snapshot", "restore", file, `--data-dir=${target}`, "--keep-revision");
      assert.equal(await offlineHash("--data-dir", target), history.hash);
    });
  });

it("a directory of 0.6.0 has the placeholder for etcd's database, and its log says who has compacted", () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), "released-"));
  unpack(RELEASE_0_6, "members.tar.gz", folder.path);
  assert.ok(hasPlaceholder(join(folder.path, "a/member/snap")));
  const commands = walBatches(join(folder.path, "a/member/wal"))
    .flatMap(({ bytes, head }) => readEntries(bytes, head, head.first, Infinity as Index))
    .map(({ data }) => decodeCommand(data));
  const { caller } = commands.find(({ kind }) => kind?.kind === "compaction") ?? assert.fail();
  assert.deepEqual(caller, { user: "", address: "127.0.0.1" });
});

/** `fill` deletes the keys with a number that begins with 1, then writes `config/1` and every seventh key again. */
function expectedKeys(): number {
  const numbers = Array.from({ length: KEYS }, (_, at) => at);
  return numbers.filter((at) => !String(at).startsWith("1") || at === 1 || at % 7 === 0).length;
}
