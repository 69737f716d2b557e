// @needs control-plane
/** `quorate ctl undo` against etcd and Quorate alike, and behind a real kube-apiserver. */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { readFileSync, rmSync } from "node:fs";
import { dirname } from "node:path";
import { after, before, describe, it } from "node:test";
import { toKeyLine } from "../../node/cli/base/key-lines.ts";
import { PastPairs } from "../../node/cli/ctl/changes/past-pairs.ts";
import { AlarmAction, AlarmType } from "../../src/api/gen/maintenance.ts";
import { Maintenance } from "../../src/api/gen/methods.ts";
import { Client } from "../../src/client/client.ts";
import { Cluster } from "../support/cluster.ts";
import { succeed, tool, until } from "../support/tools.ts";
import { contentOf, expectUndo, undo } from "../support/undo.ts";
import { ControlPlane } from "../support/control-plane.ts";
import { withQuorate } from "./support/twins.ts";
import { PATIENT } from "../support/patient.ts";

const REQUEST_BYTES_MAX = 100_000;

for (const product of ["etcd", "quorate"] as const)
  describe(`undo with ${product}`, () => {
    let cluster: Cluster;
    let client: Client;
    let at: string;

    before(async () => {
      const flags = ["--max-txn-ops=20", `--max-request-bytes=${REQUEST_BYTES_MAX}`];
      cluster = await Cluster.start({ product, members: 1, flags });
      at = cluster.endpoints;
      client = new Client({ endpoints: [at], timeoutMs: 60_000, attemptTimeoutMs: 60_000 });
    });
    after(async () => {
      client.close();
      await cluster.stop();
    });

    async function putAll(prefix: string, names: Iterable<string | number>): Promise<void> {
      await Promise.all([...names].map((name) => client.kv.put(`${prefix}${name}`, `old ${name}`)));
    }

    it("undoes the latest deletion byte for byte, within the member's limits, and only once", async () => {
      await putAll("a/", Array(150).keys());
      for (let big = 0; big < 20; big++) await client.kv.put(`a/big${big}`, randomBytes(60_000));
      await client.kv.put(Buffer.from("a/\xff\x00", "latin1"), "");
      await client.kv.put("a0", "outside");
      const wanted = await contentOf(client, "a");
      const { revision } = await client.kv.delete({ prefix: "a/" });
      await client.kv.put("other", "");

      await expectUndo(at, "a/ --prefix --dry-run --yes", 0, { recreate: 171 });
      await expectUndo(at, "a/ --prefix", 128, { recreate: 171 });
      assert.deepEqual(await contentOf(client, "a"), ["a0=outside"]);
      await expectUndo(at, String.raw`a/\xff\x00 --yes`, 0, { recreate: 1 });
      const report = await expectUndo(at, "a/ --prefix --yes", 0, { recreate: 170, same: 1 });
      assert.deepEqual(
        [report.revision, report.deletion?.count, report.result?.outcomes.done?.count],
        [revision - 1, 171, 170],
      );
      assert.deepEqual(await contentOf(client, "a"), wanted);
      assert.equal((await expectUndo(at, "a/ --prefix --yes", 0, { same: 171 })).result, null);
    });

    it("keeps later changes unless it is asked, and tells how to take itself back", async () => {
      await putAll("b/", ["changed", "deleted", "recreated", "untouched"]);
      const wanted = await contentOf(client, "b/");
      const back = `b/ --prefix --yes --revision=${(await client.kv.delete("b/deleted")).revision - 1}`;
      await client.kv.delete("b/recreated");
      for (const name of ["changed", "new", "recreated"]) await client.kv.put(`b/${name}`, "later");
      await expectUndo(at, back, 6, { recreate: 1, keepChanged: 2, keepNew: 1, same: 1 });
      const mixed = await contentOf(client, "b/");
      assert.equal(mixed.filter((row) => row.endsWith("=later")).length, 3);

      const { code, stdout } = await undo(at, `${back} --overwrite --delete-new`);
      assert.deepEqual([code, await contentOf(client, "b/")], [0, wanted]);
      const flags = /To take this back, run undo with (.*)\.\n/.exec(stdout)?.[1] ?? "";
      await expectUndo(at, `b/ --prefix --yes ${flags}`, 0, { recreate: 1, overwrite: 2, same: 2 });
      assert.deepEqual(await contentOf(client, "b/"), mixed);
    });

    it("keeps new keys that have a lease, also with --delete-new", async () => {
      const { revision } = await client.kv.put("n/old", "");
      const { id } = await client.leases.grant(600);
      await client.kv.put("n/leader", "me", { lease: id });
      await client.kv.put("n/new", "");
      const flags = `--yes --delete-new --revision=${revision}`;
      await expectUndo(at, `n/ --prefix ${flags}`, 0, { delete: 1, keepLeased: 1, same: 1 });
      await expectUndo(at, `n/leader ${flags}`, 6, { keepLeased: 1 });
      assert.deepEqual(await contentOf(client, "n/"), [`n/leader=me@${id}`, "n/old="]);
    });

    it("undoes the only write to a single key, but not the ones after it", async () => {
      const { revision } = await client.kv.put("c", "good");
      await client.kv.put("c", "bad");
      assert.match((await undo(at, "c")).stderr, new RegExp(`add --revision=${revision}\n`));
      await expectUndo(at, `c --revision=${revision} --yes`, 0, { overwrite: 1 });
      assert.deepEqual(await contentOf(client, "c"), ["c=good"]);
      await client.kv.put("c", "later");
      await expectUndo(at, `c --revision=${revision} --yes`, 6, { keepChanged: 1 });
      await expectUndo(at, `c --revision=${revision - 1} --yes`, 6, { keepNew: 1 });
    });

    it("points to a larger deletion before the latest", async () => {
      await putAll("d/", [1, 2, 3]);
      const { revision } = await client.kv.delete({ prefix: "d/" });
      await putAll("d/", [4]);
      await client.kv.delete("d/4");
      const { stdout } = await undo(at, "d/ --prefix --dry-run");
      assert.match(stdout, new RegExp(`: 3 keys.* add --revision=${revision - 1}\\.\n`));
      assert.match(stdout, /Recreate 1 key .*\n +d\/4\n$/);
    });

    it("lists the deletions, guesses none in a script, and undoes exactly the chosen one", async () => {
      await putAll("j/", [1, 2, 3, 4]);
      const { revision } = await client.kv.delete({ from: "j/1", end: "j/3" });
      const finished = await client.kv.delete("j/3");
      await client.kv.put("j/4", "new");
      await client.kv.put("j/5", "new");
      const { code, stdout } = await undo(at, "j/ --prefix --yes");
      assert.equal(code, 128);
      const list = `REVISION:\n  revision ${finished.revision}\\b.*: 1 key.*\n  revision ${revision}\\b.*: 2 keys`;
      assert.match(stdout, new RegExp(list));
      await expectUndo(at, `j/ --prefix --yes --deletion=${revision}`, 0, { recreate: 2 });
      assert.deepEqual(await contentOf(client, "j/"), [
        "j/1=old 1",
        "j/2=old 2",
        "j/4=new",
        "j/5=new",
      ]);
      const wrong = await undo(at, `j/ --prefix --yes --deletion=${revision - 1}`);
      assert.match(wrong.stderr, /deleted no such key/);
    });

    it("does not guess between deletions of the same size", async () => {
      await putAll("t/", ["config", "job"]);
      for (const key of ["t/config", "t/job"]) await client.kv.delete(key);
      assert.equal((await undo(at, "t/ --prefix --yes")).code, 128);
      assert.deepEqual(await contentOf(client, "t/"), []);
    });

    it("takes a released lock again only if it is asked", async () => {
      const { id } = await client.leases.grant(600);
      const lock = `l/lock/${id.toString(16)}`;
      await client.kv.put(lock, "", { lease: id });
      await putAll("l/", ["config"]);
      const { revision } = await client.kv.delete("l/config");
      const released = await client.kv.delete(lock);
      await expectUndo(at, "l/ --prefix --yes", 6, { lock: 1 });
      await expectUndo(at, `l/ --prefix --yes --deletion=${released.revision}`, 6, { lock: 1 });
      const back = `l/ --prefix --yes --revision=${revision - 1}`;
      await expectUndo(at, back, 0, { recreate: 1, lock: 1 });
      assert.deepEqual(await contentOf(client, "l/"), ["l/config=old config"]);
      await expectUndo(at, `${back} --retake-locks`, 0, { recreate: 1, same: 1 });
    });

    it("marks a deleted key whose lease is alive, and skips it if asked to", async () => {
      const { id } = await client.leases.grant(600);
      await putAll("pg/", ["config"]);
      await client.kv.put("pg/leader", "a", { lease: id });
      await client.kv.delete({ prefix: "pg/" });
      const { stdout } = await undo(at, "pg/ --prefix --dry-run");
      assert.match(
        stdout,
        /recreates 1 key with a live lease.*--skip-leased\):\n {2}pg\/leader\n$/,
      );
      await expectUndo(at, "pg/ --prefix --yes --skip-leased", 0, { recreate: 1, leased: 1 });
      assert.deepEqual(await contentOf(client, "pg/"), ["pg/config=old config"]);
      await expectUndo(at, "pg/ --prefix --yes", 0, { recreate: 1, same: 1 });
    });

    it("points to the first of many single deletions that a compaction has left within reach", async () => {
      await putAll("s/", [1, 2, 3, 4, 5]);
      const { revision } = await client.kv.delete("s/1");
      await client.kv.compact(revision);
      for (const name of [2, 3, 4, 5]) await client.kv.delete(`s/${name}`);
      const { stdout } = await undo(at, "s/ --prefix --dry-run");
      assert.match(
        stdout,
        new RegExp(`3 earlier deletions of 3 keys.*--revision=${revision}\\b`, "s"),
      );
      await expectUndo(at, `s/ --prefix --yes --revision=${revision}`, 0, { recreate: 4 });
    });

    it("fails if there is no such key, now or then", async () => {
      const { revision } = await client.kv.put("t/a", "");
      await client.kv.delete("t/a");
      const key = await undo(at, `t/ --yes --revision=${revision}`);
      assert.deepEqual([key.code, /add --prefix/.test(key.stderr)], [1, true]);
      assert.equal((await undo(at, `t/ --prefix --yes --revision=${revision + 1}`)).code, 1);
    });

    it("warns of a custom resource that was marked for deletion, and finds the revision before that", async () => {
      const put = (name: string, metadata: object): Promise<{ revision: number }> => {
        const object = {
          apiVersion: "a.b/v1",
          kind: "C",
          metadata,
          spec: { deletionTimestamp: "" },
        };
        return client.kv.put(`u/${name}`, JSON.stringify(object));
      };
      await put("marked", {});
      const { revision } = await put("plain", {});
      for (const finalizers of [["a", "b"], ["b"]])
        await put("marked", { deletionTimestamp: "2026-01-01T00:00:00Z", finalizers });
      await client.kv.delete({ prefix: "u/" });
      const { marked } = await expectUndo(at, "u/ --prefix --dry-run", 0, { recreate: 2 });
      assert.deepEqual([marked?.count, marked?.unmarkedRevision], [1, revision]);
      const line = `u/ --prefix --dry-run --revision=${revision}`;
      assert.equal((await expectUndo(at, line, 0, { recreate: 2 })).marked, null);
    });

    it("attaches a key to its lease, and skips it if the lease has ended", async () => {
      const [living, ended] = [await client.leases.grant(600), await client.leases.grant(600)];
      await client.kv.put("e/ended", "x", { lease: ended.id });
      await client.kv.put("e/living", "x", { lease: living.id });
      await client.kv.delete({ prefix: "e/" });
      await client.leases.revoke(ended.id);
      await expectUndo(at, "e/ --prefix --yes", 6, { recreate: 1, leaseEnded: 1 });
      await expectUndo(at, "e/ --prefix --yes --drop-leases", 0, { recreate: 1, same: 1 });
      await expectUndo(at, "e/ --prefix --yes", 0, { same: 2 });
      assert.deepEqual(await contentOf(client, "e/"), ["e/ended=x", `e/living=x@${living.id}`]);
    });

    it("saves a value that fits only into a put without a compare, and writes the others", async () => {
      const [key, value] = [
        Buffer.from(`f/${"k".repeat(2_000)}`),
        randomBytes(REQUEST_BYTES_MAX - 3_000),
      ];
      await client.kv.put(key, value);
      await putAll("f/", ["a", "z"]);
      await client.kv.delete({ prefix: "f/" });
      const { result } = await expectUndo(at, "f/ --prefix --yes", 6, { recreate: 3 });
      assert.ok(result?.savedFile);
      assert.equal(readFileSync(result.savedFile, "utf8"), toKeyLine(key, value, false));
      rmSync(dirname(result.savedFile), { recursive: true });
      assert.deepEqual(await contentOf(client, "f/"), ["f/a=old a", "f/z=old z"]);
    });

    it("plans what it has read when a compaction overtakes it", async () => {
      await putAll("g/", "abcdefghijklmnopqrstuvwxyz");
      const { revision } = await client.kv.delete({ prefix: "g/" });
      const range = { prefix: Buffer.from("g/") };
      const scope = { client, range, revision, signal: new AbortController().signal };
      const past = new PastPairs(scope, revision - 1);
      const keys: Uint8Array[] = [];
      for await (const { key } of past.all(null))
        if (keys.push(key) === 1) await client.kv.compact(revision, { physical: true });
      assert.ok(keys.length < 26);
      assert.deepEqual(past.cutAfter, keys.at(-1));
    });

    it("reaches a version that a compaction has kept, and names the archive for the others", async () => {
      const { revision } = await client.kv.put("h", "kept");
      await client.kv.put("other", "");
      const oldest = (await client.kv.put("other", "")).revision;
      await client.kv.delete("h");
      await client.kv.compact(oldest, { physical: true });
      const lost = await undo(at, `h --prefix --revision=${revision}`);
      assert.match(lost.stderr, new RegExp(`oldest revision in the store is ${oldest}.*archive`));
      assert.match((await undo(at, "a/ --prefix")).stderr, /found no deletion.*archive/s);
      assert.match((await undo(at, "h --revision=99999")).stderr, /is in the future/);
      await expectUndo(at, `h --revision=${revision} --dry-run`, 0, { recreate: 1 });
      await expectUndo(at, "h --yes", 0, { recreate: 1 });
      assert.deepEqual(await contentOf(client, "h"), ["h=kept"]);
      if (product === "etcd") assert.match((await undo(at, "h --at=1s")).stderr, /Use --revision/);
    });

    it("stops at a full store instead of trying each key, and saves the values", async (context) => {
      await putAll("q/", [1, 2, 3]);
      await client.kv.delete({ prefix: "q/" });
      const { header } = await client.maintenance.status();
      const alarm = { memberId: header?.memberId ?? 0n, alarm: AlarmType.nospace };
      const send = (action: number): Promise<unknown> =>
        client.call(Maintenance.alarm, { ...alarm, action }, "write");
      await send(AlarmAction.activate);
      context.after(() => send(AlarmAction.deactivate));
      const { code, stderr } = await undo(at, "q/ --prefix --yes");
      const file = /(\S+) has the 3 keys not written/.exec(stderr)?.[1];
      assert.ok(file, stderr);
      rmSync(dirname(file), { recursive: true });
      assert.deepEqual([code, /reached its quota/.test(stderr)], [1, true]);
    });
  });

it("undo brings back objects that kube-apiserver then serves and updates", async () => {
  await withQuorate({}, async (cluster) => {
    const plane = await ControlPlane.start([cluster.member(0).clientUrl], {
      controllers: false,
      flags: ["--advertise-address=127.0.0.1"],
    });
    const flags = [`--kubeconfig=${plane.kubeconfig}`, `--cache-dir=${plane.folder}/cache`];
    const kubectl = (args: string): Promise<string> =>
      succeed([tool("kubectl"), ...flags, "-n", "prod", ...args.split(" ")]);
    const objects = (): Promise<string> =>
      kubectl("get deployments -o jsonpath={.items[*].metadata.uid}{.items[*].spec}");
    try {
      await using client = new Client({ endpoints: [cluster.endpoints], ...PATIENT });
      await kubectl("create namespace prod");
      for (const name of ["db", "web"]) await kubectl(`create deployment ${name} --image=${name}`);
      const wanted = await objects();
      await client.kv.delete({ prefix: "/registry/deployments/" });
      await until("the objects are gone", 60_000, async () => (await objects()) === "");
      await expectUndo(cluster.endpoints, "/registry/deployments/ --prefix -y", 0, { recreate: 2 });
      await kubectl("delete deployments/web");
      await expectUndo(cluster.endpoints, "deployments/prod/web -y", 0, { recreate: 1 });
      await until("the objects are back", 60_000, async () => (await objects()) === wanted);
      assert.match(await kubectl("scale deployments/web --replicas=2"), /scaled/);

      // A namespace is marked first, and removed when its controller has emptied it.
      await kubectl("delete namespace prod --wait=false");
      await kubectl("delete deployments --all");
      await client.kv.delete("/registry/namespaces/prod");
      const { stdout } = await undo(cluster.endpoints, "namespaces/prod --dry-run");
      const flag = /marked for deletion.*(--revision=\d+)/s.exec(stdout)?.[1];
      assert.ok(flag, stdout);
      await undo(cluster.endpoints, `/registry/ --prefix -y ${flag}`);
      assert.equal(await kubectl("get namespace prod -o jsonpath={.status.phase}"), "Active");
      assert.equal(await client.kv.count({ prefix: "/registry/deployments/" }), 2);
    } finally {
      await plane.stop();
    }
  });
});
