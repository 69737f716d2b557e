/** Snapshots of a member: saved and restored, and clients that stop reading or disconnect. */
import assert from "node:assert/strict";
import {
  globSync,
  mkdirSync,
  mkdtempDisposableSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { open } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, it } from "node:test";
import { SnapshotFile } from "../../src/etcd-files/snapshot-file.ts";
import { type Fields, MemberClient, pauseAfterFirst, statusOf } from "../support/client.ts";
import { Cluster, commandOf, refusingEndpoint, restoreFlags } from "../support/cluster.ts";
import { Pki } from "../support/tls.ts";
import { run } from "../support/tools.ts";
import { crc32c } from "../../src/base/checksum.ts";
import { command, type CommandOutcome } from "../support/command-io.ts";
import { ask, putMany, readAll, STABLE, withClient, withMembers } from "../support/members.ts";

/** Together larger than the buffers of a client that does not read. */
const KEYS = 300;
const VALUE_BYTES = 20_000;

/** Requests a snapshot, reads its first message, and then stops reading. */
async function beginSnapshot(client: MemberClient): Promise<{ cancel(): void }> {
  const stream = client.open("Maintenance/Snapshot");
  stream.write({});
  stream.end();
  await pauseAfterFirst(stream);
  return stream;
}

/** Computes Maintenance.Hash of a saved database. */
async function hashOfFile(file: string): Promise<number> {
  let [crc, bucket] = [0, ""];
  const unhashed = new Set(["consistent_index", "term", "storageVersion"]);
  const snapshot = await SnapshotFile.from(file, await open(file));
  const reading = await snapshot.database.read({
    onBucket: (name) => {
      bucket = name;
      crc = crc32c(Buffer.from(name), crc);
    },
    onLeaf: (leaf) => {
      for (const [key, value] of leaf.rows()) {
        const isLeftOut = bucket === "meta" && unhashed.has(key.toString());
        if (!isLeftOut) crc = crc32c(value, crc32c(key, crc));
      }
    },
  });
  for await (const _ of reading.records());
  await snapshot.close();
  return crc;
}

describe("a snapshot of a member", () => {
  it("is saved completely, and a member restored from it has the same data", async () => {
    await withMembers(1, [], async (cluster) => {
      const source = cluster.member(0);
      const file = join(cluster.folder, "snapshot.db");
      const written = await withClient(source, (client) => putMany(client, "k", KEYS, VALUE_BYTES));
      const saved = await command(["snapshot", "save", file, `--endpoints=${source.endpoint}`]);
      assert.equal(saved.code, 0, saved.stderr);
      assert.deepEqual(globSync(`${file}*`), [file]);
      const { hash } = await ask(source, "Maintenance/Hash");
      assert.equal(hash, await hashOfFile(file), "Hash is that of the saved database");

      const next = await Cluster.prepare({ product: "quorate", members: 1, flags: STABLE });
      const member = next.member(0);
      const restored = await command([
        "snapshot",
        "restore",
        file,
        ...restoreFlags(member, next.initialCluster),
        "--keep-revision",
      ]);
      try {
        assert.equal(restored.code, 0, restored.stderr);
        await next.bounce(member);
        await withClient(member, async (client) => {
          assert.deepEqual(await readAll(client), written);
          await client.call("KV/Put", { key: Buffer.from("after"), value: Buffer.from("x") });
        });
      } finally {
        await next.stop();
      }
    });
  });

  it("does not delay writes or compaction if its client stops reading, and is released if it disconnects", async () => {
    await withMembers(1, [], async (cluster) => {
      const client = new MemberClient(cluster.member(0).endpoint);
      await putMany(client, "k", KEYS, VALUE_BYTES);
      const begun = await beginSnapshot(client);
      await putMany(client, "k", KEYS);
      const { header } = (await client.call("KV/Range", { key: Buffer.from("x") })) as {
        header: { revision: string };
      };
      await client.call("KV/Compact", { revision: header.revision, physical: true });
      begun.cancel();
      // More than the limit of concurrent snapshots, which only counts open ones.
      for (let round = 0; round < 12; round++) (await beginSnapshot(client)).cancel();
      const file = join(cluster.folder, "snapshot.db");
      const { code, stderr } = await command([
        "snapshot",
        "save",
        file,
        `--endpoints=${client.endpoint}`,
      ]);
      assert.equal(code, 0, stderr);
      client.close();
    });
  });

  it("is rejected while too many are in progress", async () => {
    await withMembers(1, [], async (cluster) => {
      const client = new MemberClient(cluster.member(0).endpoint);
      await putMany(client, "k", KEYS, VALUE_BYTES);
      const begun = await Promise.all(Array.from({ length: 8 }, () => beginSnapshot(client)));
      const ninth = client.open("Maintenance/Snapshot");
      ninth.write({});
      ninth.end();
      const refused = await (async () => {
        for await (const _ of ninth as AsyncIterable<Fields>);
      })().catch(statusOf);
      assert.equal(refused, 8, "RESOURCE_EXHAUSTED");
      for (const each of begun) each.cancel();
      client.close();
    });
  });

  it("needs a client certificate and the role root, if both are required", async () => {
    const folder = mkdtempSync(join(tmpdir(), "quorate-snapshot-tls-"));
    const pki = new Pki(folder);
    const flags = STABLE;
    const cluster = await Cluster.start({ product: "quorate", members: 1, flags, tls: pki });
    const member = cluster.member(0);
    const client = new MemberClient(member.endpoint, pki.channel());
    await client.call("Auth/UserAdd", { name: "root", password: "pw" });
    await client.call("Auth/UserGrantRole", { user: "root", role: "root" });
    await client.call("Auth/UserAdd", { name: "ann", password: "secret" });
    await client.call("Auth/AuthEnable", {});
    client.close();
    const file = join(folder, "snapshot.db");
    const endpoint = `--endpoints=${member.clientUrl}`;
    const [trusted = "", ...own] = pki.clientFlags;
    const save = (...args: readonly string[]): Promise<CommandOutcome> =>
      command(["snapshot", "save", file, endpoint, ...args]);
    try {
      for (const [args, reason] of [
        [[trusted, ...own], /user name not found/],
        [[trusted, ...own, "--user=ann:secret"], /permission denied/],
        [[trusted, ...own, "--user=root:wrong"], /authentication failed/],
        [[trusted, "--user=root:pw"], /client certificate/],
        [[...own, "--user=root:pw"], /no connection to .*certificate/],
        [[trusted, ...own.slice(0, 1), "--user=root:pw"], /--cert and --key must be used together/],
      ] as const) {
        const { code, stderr } = await save(...args);
        assert.notEqual(code, 0, args.join(" "));
        assert.match(stderr, reason);
        assert.match(stderr, /^quorate snapshot: [^\n]+\n$/);
        assert.doesNotMatch(stderr, /secret|wrong|pw/);
        assert.deepEqual(globSync(`${file}*`), []);
      }
      const { code, stderr } = await save(trusted, ...own, "--user=root", "--password=pw");
      assert.equal(code, 0, stderr);
      const plain = await save(
        trusted,
        ...own,
        "--user=root:pw",
        `--endpoints=http://${member.endpoint}`,
      );
      assert.equal(plain.code, 0, `a certificate turns on TLS: ${plain.stderr}`);
    } finally {
      await cluster.stop();
      rmSync(folder, { recursive: true });
    }
  });

  it("deletes the old drafts of killed downloads, and no other files", async () => {
    using folder = mkdtempDisposableSync(join(tmpdir(), "quorate-drafts-"));
    const [abandoned, running] = ["a.db.0123abcd.part", "a.db.4567abcd.part"];
    const others = ["a.db.part", "b.db.0123abcd.part"];
    const longAgo = new Date(Date.now() - 2 * 3_600_000);
    for (const name of [abandoned, running, ...others]) {
      writeFileSync(join(folder.path, name), "");
      if (name !== running) utimesSync(join(folder.path, name), longAgo, longAgo);
    }
    await withMembers(1, STABLE, async (cluster) => {
      const endpoints = `--endpoints=${cluster.member(0).endpoint}`;
      const saved = await command(["snapshot", "save", join(folder.path, "a.db"), endpoints]);
      assert.equal(saved.code, 0, saved.stderr);
    });
    assert.deepEqual(readdirSync(folder.path).toSorted(), ["a.db", running, ...others]);
  });

  it("names the file or the folder that it cannot write, and not its draft", async () => {
    using folder = mkdtempDisposableSync(join(tmpdir(), "quorate-unwritable-"));
    const [missing, taken, large] = ["missing", "taken", "large"].map((name) =>
      join(folder.path, name),
    );
    mkdirSync(taken);
    await withMembers(1, STABLE, async (cluster) => {
      const save = ["snapshot", "save", `--endpoints=${cluster.member(0).endpoint}`];
      const limited = ["sh", "-c", 'ulimit -f 1; exec "$@"', "sh", ...commandOf("quorate")];
      for (const [{ stderr }, start] of [
        [await command([...save, join(missing, "a.db")]), `${missing} does not exist`],
        [await command([...save, taken]), `${taken} is a directory`],
        [await run([...limited, ...save, large]), `cannot write ${large}: EFBIG`],
      ] as const)
        assert.ok(stderr.startsWith(`quorate snapshot: ${start}`), stderr);
    });
  });

  it("leaves no file if it fails", async () => {
    using folder = mkdtempDisposableSync(join(tmpdir(), "quorate-snapshot-"));
    const file = join(folder.path, "snapshot.db");
    using refusing = await refusingEndpoint();
    const { endpoint } = refusing;
    const unreachable = await command(["snapshot", "save", file, `--endpoints=${endpoint}`]);
    assert.equal(unreachable.code, 1);
    assert.match(unreachable.stderr, /^quorate snapshot: no connection to .*nothing listens there/);
    assert.deepEqual(readdirSync(folder.path), []);
    const many = await command(["snapshot", "save", file, "--endpoints=a:1,b:1"]);
    assert.equal(many.code, 2);
    assert.match(many.stderr, /give only one endpoint\n$/);
  });

  it("takes its member from the variables of ctl, unless a flag names one", async () => {
    using folder = mkdtempDisposableSync(join(tmpdir(), "quorate-variables-"));
    using dead = await refusingEndpoint();
    await using other = await Cluster.start({ product: "quorate", members: 1 });
    await withMembers(1, [], async ({ endpoints, members: [member] }) => {
      await withClient(member, (client) => putMany(client, "wanted", 1, 10));
      const file = join(folder.path, "saved.db");
      const save = (environment, ...flags) =>
        command(["snapshot", "save", file, ...flags], { environment });
      const saves = async (environment, ...flags) => {
        rmSync(file, { force: true });
        const { code, stderr } = await save(environment, ...flags);
        assert.equal(code, 0, stderr);
        assert.ok(readFileSync(file).includes("wanted"));
        return stderr;
      };
      await saves({ ETCDCTL_ENDPOINTS: endpoints });
      await saves({ ETCDCTL_ENDPOINTS: other.endpoints, QUORATECTL_ENDPOINTS: endpoints });
      const contrary = { ETCDCTL_ENDPOINTS: other.endpoints, ETCDCTL_CACERT: "missing.pem" };
      await saves(contrary, `--endpoints=http://${endpoints}`);
      const said = await saves({ ETCDCTL_ENDPOINTS: `${dead.endpoint},${endpoints}` });
      assert.equal(said, `taking the snapshot from ${endpoints}\n`);
      const mixed = await save({ ETCDCTL_ENDPOINTS: `${other.endpoints},${endpoints}` });
      assert.match(mixed.stderr, /belong to different clusters/);
      assert.match((await save({ ETCDCTL_DISCOVERY_SRV: "example.test" })).stderr, /SRV records/);
      await saves({ ETCDCTL_USER: "root" }, `--endpoints=${endpoints}`);

      const ctl = (environment, ...words) => command(["ctl", ...words], { environment });
      const listed = { ETCDCTL_ENDPOINTS: `${dead.endpoint},${endpoints}` };
      assert.equal((await ctl(listed, "snapshot", "save", file)).code, 0);
      const elsewhere = { ETCDCTL_DISCOVERY_SRV: "example.test" };
      const read = await ctl(elsewhere, "get", "--prefix", "wanted", `--endpoints=${endpoints}`);
      assert.match(read.stdout, /^wanted/);
    });
  });
});
