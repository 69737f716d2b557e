// @needs etcd
/** `quorate ctl load` against etcd and Quorate alike. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { Client } from "../../src/client/client.ts";
import { Cluster } from "../support/cluster.ts";
import { command, type CommandOutcome } from "../support/command-io.ts";
import { contentOf } from "../support/undo.ts";

const REQUEST_BYTES_MAX = 100_000;

function linesOf(pairs: readonly (readonly [key: string, value: string])[]): string {
  return pairs.map(([key, value]) => JSON.stringify({ key, value })).join("\n");
}

for (const product of ["quorate", "etcd"] as const)
  describe(`load into ${product}`, () => {
    let cluster: Cluster;
    let client: Client;

    before(async () => {
      const flags = [`--max-request-bytes=${REQUEST_BYTES_MAX}`, "--max-txn-ops=20"];
      cluster = await Cluster.start({ product, members: 1, flags });
      client = new Client({ endpoints: [cluster.endpoints], timeoutMs: 60_000 });
    });
    after(async () => {
      client.close();
      await cluster.stop();
    });

    function ctl(args: readonly string[], stdin = ""): Promise<CommandOutcome> {
      const flags = [`--endpoints=${cluster.endpoints}`, "--command-timeout=60s"];
      return command(["ctl", ...args, ...flags], { stdin });
    }
    const load = (stdin: string, ...flags: string[]): Promise<CommandOutcome> =>
      ctl(["load", "-", ...flags], stdin);
    const revision = async (): Promise<number> => (await client.kv.range("any")).revision;

    it("brings back a deleted key, and keeps newer values and released locks, unless told otherwise", async () => {
      for (const key of ["app/color", "app/balance", "app/same"]) await client.kv.put(key, "old");
      const lease = await client.leases.grant(600);
      await client.kv.put("app/session", "old", { lease: lease.id });
      const lock = await client.lock("app/nightly");
      const file = join(cluster.folder, "saved.db");
      assert.equal((await ctl(["snapshot", "save", file])).code, 0);
      await lock.unlock();
      await client.kv.put("app/balance", "new");
      for (const key of ["app/color", "app/session"]) await client.kv.delete(key);
      const { stdout: lines } = await command(["snapshot", "extract", file, "--prefix=app/"]);

      const { code, stdout } = await load(lines);
      assert.deepEqual(await contentOf(client, "app/"), [
        "app/balance=new",
        "app/color=old",
        "app/same=old",
      ]);
      assert.match(
        stdout,
        /^1 key written\nLeft 1 key .*\nKept 1 key .*\n {2}app\/balance\nSkipped 2 keys /,
      );
      assert.equal(code, 6);

      assert.equal((await load(lines, "--overwrite")).code, 6);
      assert.deepEqual(await contentOf(client, "app/"), [
        "app/balance=old",
        "app/color=old",
        "app/same=old",
      ]);
      assert.equal((await load(lines, "--drop-leases")).code, 0);
      assert.deepEqual((await contentOf(client, "app/")).slice(2), [
        `${lock.key}=`,
        "app/same=old",
        "app/session=old",
      ]);
    });

    it("writes nothing for equal keys, and leaves them their leases", async () => {
      const lines = linesOf(Array.from({ length: 500 }, (_, at) => [`equal/${at}`, "v"]));
      assert.equal((await load(lines)).stdout, "500 keys written\n");
      await client.kv.put("equal/7", "v", { lease: (await client.leases.grant(600)).id });
      const loaded = await revision();
      for (const flags of [[], ["--overwrite"]])
        assert.equal((await load(lines, ...flags)).code, 0);
      assert.equal(await revision(), loaded);
    });

    it("writes only the last line of a repeated key, however far apart the lines are", async () => {
      const between = Array.from({ length: 300 }, (_, at) => [`between/${at}`, ""] as const);
      const lines = linesOf([["twice", "1"], ["twice", "2"], ...between, ["twice", "last"]]);
      for (const attempt of ["first", "second"]) {
        assert.equal((await load(lines)).code, 0, attempt);
        const row = await client.kv.get("twice");
        assert.deepEqual([row?.text, row?.version], ["last", 1], attempt);
      }
    });

    it("replaces no write of a client that creates the same keys at the same time", async () => {
      const keys = Array.from({ length: 600 }, (_, at) => `race/${at}`);
      const loading = load(linesOf(keys.map((key) => [key, "loaded"])));
      const raced = keys.filter((_, at) => at % 4 === 3);
      for (const key of raced) await client.kv.put(key, "newer");
      assert.ok([0, 6].includes((await loading).code));
      const expected = keys
        .toSorted()
        .map((key) => `${key}=${raced.includes(key) ? "newer" : "loaded"}`);
      assert.deepEqual(await contentOf(client, "race/"), expected);
    });

    it("names the keys that are too large, and with --overwrite writes all that fit into a put", async () => {
      const long = `large/${"k".repeat(2_000)}`;
      const lines = linesOf([
        ["large/huge", "x".repeat(3e6)],
        [long, "x".repeat(REQUEST_BYTES_MAX - 3_000)],
        ["large/small", "x"],
      ]);
      const { code, stdout } = await load(lines);
      assert.match(stdout, /^1 key written\nCould not write 2 keys .*\n {2}large\/huge\n/);
      assert.equal(code, 6);
      assert.match(
        (await load(lines, "--overwrite")).stdout,
        /^1 key written\n.*Could not write 1 key /s,
      );
      assert.notEqual(await client.kv.get(long), null);
    });
  });
