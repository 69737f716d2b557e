/** `quorate archive` beside real members. */
import assert from "node:assert/strict";
import { readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { parseHistoryName } from "../../src/backup/archiver/layout.ts";
import { LogGoneError } from "../../src/client/client.ts";
import { commandOf } from "../support/cluster.ts";
import { run, until } from "../support/tools.ts";
import { putMany, withArchiver } from "../support/archiver.ts";
import { withLibrary } from "../support/library-clients.ts";
import { changeMembers } from "../support/members.ts";

describe("an archiver", { concurrency: 2 }, () => {
  it("goes on where another one was killed, and keys come back that were deleted", async () => {
    await withArchiver([], async (archiver, client, cluster) => {
      const first = await archiver.start();
      await putMany(client, "a", 50);
      const isRestorable = async (of: typeof first): Promise<boolean> =>
        (await of.status()).restorableFrom !== null;
      await until("a snapshot is stored", 30_000, () => isRestorable(first));
      await first.kill();
      archiver.addKey();
      const before = await putMany(client, "a", 60);
      await client.kv.delete({ prefix: "a" });
      const second = await archiver.start();
      const third = await archiver.start();
      const after = await putMany(client, "b", 50);
      for (const { status } of [second, third])
        await until(
          "everything is archived",
          30_000,
          async () => (await status()).revision >= after,
        );
      await until("it is known what can be restored", 30_000, () => isRestorable(second));
      const { gaps, problem } = await second.status();
      assert.deepEqual([gaps, problem], [[], null]);

      const bases = readdirSync(archiver.root, { recursive: true }).filter((name) =>
        String(name).endsWith("snapshot.db.gz"),
      );
      assert.equal(bases.length, 1, "a successor needs no snapshot of its own");

      const lines = await archiver.extract("--prefix=a", `--to-revision=${before}`);
      assert.equal(lines.trim().split("\n").length, 60);
      const file = join(cluster.folder, "keys.jsonl");
      writeFileSync(file, lines);
      const endpoint = `--endpoints=${cluster.member(0).endpoint}`;
      const loaded = await run([...commandOf("quorate"), "ctl", endpoint, "load", file]);
      assert.equal(loaded.stdout, "60 keys written\n", loaded.stderr);
      assert.equal((await client.kv.range({ prefix: "a" })).count, 60);

      const endpoints = `--endpoints=${cluster.member(0).clientUrl}`;
      const proof = await archiver.result("prove", endpoints, `--dir=${cluster.folder}`);
      assert.equal(proof.revision, (await client.kv.range("a")).revision);
      const status = await archiver.result("status");
      assert.notEqual(status["provedAt"], null);
      const files = readdirSync(archiver.root, { recursive: true, withFileTypes: true });
      const open = files.filter((each) => each.isFile() && !each.name.endsWith(".json"));
      for (const { parentPath, name } of open)
        assert.equal(readFileSync(join(parentPath, name)).toString("latin1", 0, 4), "QSEA", name);
    });
  });

  for (const [lost, pattern] of [
    ["its snapshot", /^snapshot/],
    ["every file", /./],
  ] as const)
    it(`makes an idle cluster restorable again after the store has lost ${lost}`, async () => {
      await withArchiver([], async (archiver, client) => {
        const last = await putMany(client, "a", 10);
        const { status } = await archiver.open();
        await until(
          "everything is archived",
          30_000,
          () => status().restorableFrom !== null && status().revision === last,
        );
        for (const file of readdirSync(archiver.root, { recursive: true, withFileTypes: true }))
          if (file.isFile() && pattern.test(file.name))
            rmSync(join(file.parentPath, file.name), { force: true });
        await archiver.untilRestorable();
        assert.equal((await archiver.extract()).trim().split("\n").length, 10);
      });
    });

  it("waits while its store is away, and says so", async () => {
    await withArchiver([], async (archiver, client) => {
      const { status } = await archiver.open();
      await putMany(client, "a", 10);
      await until("a snapshot is stored", 30_000, () => status().restorableFrom !== null);
      const folder = join(archiver.root, "kv");
      renameSync(folder, `${folder}.away`);
      writeFileSync(folder, "");
      const last = await putMany(client, "b", 10);
      await until("the problem is reported", 30_000, () => status().problem !== null);
      assert.ok(status().revision < last);
      rmSync(folder);
      renameSync(`${folder}.away`, folder);
      await until("everything is archived", 60_000, () => {
        const { revision, problem } = status();
        return revision >= last && problem === null;
      });
      assert.deepEqual((await archiver.result("verify")).gaps, []);
    });
  });

  it("reports what the cluster no longer has, and goes on with a new snapshot", async () => {
    const flags = ["--snapshot-catchup-entries=10", "--wal-segment-bytes=4194304"];
    await withArchiver(flags, async (archiver, client) => {
      const first = await archiver.open();
      await putMany(client, "a", 10);
      await until("a snapshot is stored", 30_000, () => first.status().restorableFrom !== null);
      // The next part also has the time of the entries before it.
      const early = await putMany(client, "b", 10);
      await until("the next part is archived", 30_000, () => first.status().revision >= early);
      const { index } = first.status();
      const last = await putMany(client, "big", 200, 64 * 1024);
      await until("everything is archived", 30_000, () => first.status().revision >= last);
      await until("the cluster has released it", 30_000, async () => {
        await putMany(client, "more", 1, 64 * 1024);
        await using reader = await client.log.read();
        return reader.firstIndex > index + 1;
      });
      await first.kill();
      // The store loses the newest parts.
      const [history = ""] = readdirSync(join(archiver.root, "kv"));
      const log = join(archiver.root, "kv", history, "log");
      for (const name of readdirSync(log))
        if (Number(`0x${name.slice(17, 33)}`) > index) rmSync(join(log, name));
      const second = await archiver.open();
      const end = await putMany(client, "c", 10);
      await until("the gap is known", 60_000, () => second.status().gaps.length === 1);
      await until("everything is archived", 30_000, () => second.status().revision >= end);
      const status = await archiver.result("status");
      assert.equal(status.gaps.length, 1);
    });
  });

  it("reads from another member what the chosen one does not have", async () => {
    await withArchiver([], async (archiver, client, cluster) => {
      const first = await archiver.open();
      await putMany(client, "a", 10);
      await until("a snapshot is stored", 30_000, () => first.status().restorableFrom !== null);
      await first.kill();
      const between = await putMany(client, "b", 10);
      for await (const _ of client.maintenance.snapshot()); // the next snapshot is not older
      // It is a follower, from which archivers prefer to read, and its log begins here.
      const added = await cluster.prepareMember();
      await changeMembers(cluster.member(0), "MemberAdd", { peerURLs: [added.peerUrl] });
      cluster.join(added);
      await added.awaitHealthy();
      await withLibrary({ endpoints: [added.endpoint] }, async (other) => {
        const fromIndex = first.status().index + 1;
        await assert.rejects(other.log.read({ fromIndex }), LogGoneError);
      });
      const second = await archiver.open();
      const last = await putMany(client, "c", 10);
      await until("everything is archived", 30_000, () => second.status().revision >= last);
      const lines = await archiver.extract("--prefix=b", `--to-revision=${between}`);
      assert.equal(lines.trim().split("\n").length, 10);
    });
  });

  it("archives a cluster apart from its predecessor, whose disks were lost", async () => {
    await withArchiver([], async (archiver, client, cluster) => {
      const { status } = await archiver.open();
      const before = await putMany(client, "a", 40);
      await until("a snapshot is stored", 30_000, () => status().restorableFrom !== null);
      await until("everything is archived", 30_000, () => status().revision >= before);
      const member = cluster.member(0);
      await member.stop("SIGKILL");
      rmSync(member.dataDir, { recursive: true });
      cluster.restart(member);
      await member.awaitHealthy();
      const after = await putMany(client, "b", 10);
      await until("the new log is archived", 60_000, () => status().revision === after);
      await until("both can be restored", 30_000, async () => {
        const { restorableFrom, gaps } = status();
        const histories = readdirSync(join(archiver.root, "kv")).filter(parseHistoryName);
        return restorableFrom !== null && histories.length === 2 && gaps.length === 1;
      });
      const old = await archiver.extract("--prefix=a", `--to-revision=${before}`);
      assert.equal(old.trim().split("\n").length, 40);
    });
  });
});
