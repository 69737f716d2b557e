// @needs old-etcd
/** What scripts and tools that were written for etcd find in a member's directory, and at its peer port. */
import assert from "node:assert/strict";
import { cpSync, existsSync, mkdirSync, readdirSync, rmSync, statSync } from "node:fs";
import { dirname, join } from "node:path";
import { after, before, describe, it } from "node:test";
import { commandOf } from "../support/cluster.ts";
import { NO_RELEASED_BUILD, unpackReleasedBuild } from "../support/released-build.ts";
import { run, succeed, tool, until } from "../support/tools.ts";
import { contentOf, Site } from "./support/directories.ts";
import { etcdctl, quorate } from "./support/migration.ts";

const ETCDS = ["etcd", "etcd-3.4", "etcd-3.5", "etcd-3.6"];

/** A stopped etcd with one key, and its snapshot. */
const original = await Site.open();
const backup = join(original.folder, "backup.db");
before(async () => {
  await original.start("etcd");
  await original.put("kept", "yes");
  await etcdctl(original.member, "snapshot", "save", backup);
  await original.member.stop("SIGTERM");
});
after(() => original[Symbol.asyncDispose]());

async function assertLooksUsed({ database }: Site): Promise<void> {
  const tests = '[ -d "$(dirname "$0")" ] && [ -e "$0" ] && [ -s "$0" ] && [ ! -f "$0" ]';
  assert.equal((await run(["sh", "-c", tests, database])).code, 0);
}

async function startAndStop(site: Site, command: readonly string[]): Promise<void> {
  assert.ok(await site.tryStart(command), site.log);
  await site.put("kept", "yes");
  await site.member.stop("SIGKILL");
}

describe("member/snap/db", { skip: NO_RELEASED_BUILD }, () => {
  const released = unpackReleasedBuild("f4af8784");
  after(() => released.remove());
  const current = commandOf("quorate");

  const histories: Record<string, (site: Site) => Promise<unknown>> = {
    "a first start": (site) => startAndStop(site, current),
    "a restore": (site) => quorate("snapshot", "restore", backup, ...site.directories),
    "an adoption": async (site) => {
      await site.copy(original);
      await startAndStop(site, current);
    },
    "an upgrade": async (site) => {
      await startAndStop(site, released.command);
      await startAndStop(site, current);
    },
    "an upgrade of an adopted directory": async (site) => {
      await site.copy(original);
      await startAndStop(site, released.command);
      await startAndStop(site, current);
    },
    "an upgrade of a directory on which etcd has failed": async (site) => {
      await startAndStop(site, released.command);
      assert.equal(await site.tryStart("etcd"), false);
      assert.ok(statSync(site.database).isFile());
      await startAndStop(site, current);
      assert.ok(!existsSync(join(site.member.dataDir, "member/kept-etcd.1")));
    },
  };
  for (const [what, live] of Object.entries(histories))
    it(`is there after ${what}, keeps every etcd out, and lets 0.5.0 start`, async () => {
      await using site = await Site.open();
      await live(site);
      await assertLooksUsed(site);
      const files = site.files();
      for (const etcd of ETCDS) {
        assert.equal(await site.tryStart([tool(etcd)]), false, etcd);
        assert.match(site.log, /snap\/db.* is a directory/, etcd);
        assert.deepEqual(site.files(), files, etcd);
      }
      assert.ok(await site.tryStart(released.command), site.log);
      assert.equal(await etcdctl(site.member, "get", "kept"), "kept\nyes\n");
    });

  it("keeps etcd out whatever its --wal-dir, and is replaced by the revert of 0.5.0", async () => {
    await using site = await Site.open({ hasWalDir: true });
    await site.start("quorate");
    await site.put("kept", "yes");
    const expected = await contentOf(site.member);
    await site.member.stop("SIGTERM");
    assert.equal(await site.tryStart("etcd", `--wal-dir=${join(site.folder, "other")}`), false);
    await succeed([...released.command, "revert", ...site.directories]);
    await site.start("etcd");
    assert.deepEqual(await contentOf(site.member), expected);
  });

  it("replaces no database that etcd has used, but sets it aside", async () => {
    await using site = await Site.open();
    await startAndStop(site, released.command);
    cpSync(dirname(original.database), dirname(site.database), { recursive: true });
    await startAndStop(site, current);
    await assertLooksUsed(site);
    await succeed(["cmp", original.database, join(site.member.dataDir, "member/kept-etcd.1/db")]);
  });

  it("is reported if a script has copied a snapshot to it, and a revert keeps such files", async () => {
    await using site = await Site.open();
    await startAndStop(site, current);
    await succeed(["cp", backup, site.database]);
    await succeed(["cp", backup, dirname(site.database)]);
    await startAndStop(site, current);
    const { log } = site;
    await quorate("revert", ...site.directories);
    for (const name of ["db/backup.db", "backup.db"])
      await succeed(["cmp", backup, join(site.member.dataDir, "member/kept-quorate.1/snap", name)]);
    assert.match(log, /snap\/db\/backup\.db.*ignoring a file that was copied/);
    await site.start("etcd");
    assert.equal(await etcdctl(site.member, "get", "kept"), "kept\nyes\n");
  });

  it("is set aside by a revert if it is a database that etcd has used", async () => {
    await using site = await Site.open();
    await startAndStop(site, current);
    rmSync(site.database, { recursive: true });
    cpSync(original.database, site.database);
    await quorate("revert", ...site.directories);
    await succeed(["cmp", original.database, join(site.member.dataDir, "member/kept-etcd.1/db")]);
  });

  it("cannot be copied or restored as a backup, and does not stop a defragmentation", async () => {
    await using site = await Site.open();
    await startAndStop(site, current);
    const copy = join(site.folder, "copy.db");
    assert.equal((await run(["cp", site.database, copy])).code, 1);
    assert.equal((await run(["cat", site.database])).code, 1);
    // This has to succeed, or no copy of the whole data directory would.
    await succeed(["cp", "-a", site.database, copy]);
    const restore = ["restore", "--skip-hash-check", `--data-dir=${join(site.folder, "new")}`];
    for (const path of [site.database, copy])
      for (const words of [["status"], restore]) {
        assert.notEqual((await run([tool("etcdutl"), "snapshot", ...words, path])).code, 0);
        const { code, stderr } = await run([...current, "snapshot", ...words, path]);
        assert.notEqual(code, 0);
        assert.match(stderr, /holds no data: take backups with 'snapshot save'/);
      }
    const { code, stderr } = await run([...current, "ctl", "defrag", ...site.directories]);
    assert.deepEqual([code, stderr], [0, ""]);
  });

  it("is absent while a new member has not joined its cluster", async () => {
    await using site = await Site.open();
    const cluster = `a=${site.member.peerUrl},b=${original.member.peerUrl}`;
    site.member.command = current;
    site.member.start(cluster, "existing", []);
    await until("the member looks for its peers", 120_000, () =>
      site.log.includes(original.member.peerUrl),
    );
    assert.ok(!existsSync(dirname(site.database)));
  });
});

describe("empty folders and lost+found", () => {
  function makeEmpty(dataDir: string): void {
    for (const name of ["member/snap", "member/wal", "member/lost+found/#12", "lost+found"])
      mkdirSync(join(dataDir, name), { recursive: true });
    cpSync(backup, join(dataDir, "member/lost+found/#13"));
  }

  it("keep no new member from starting, in its own directory or in etcd's default", async () => {
    await using site = await Site.open();
    for (const name of ["a.etcd", "a.quorate"]) makeEmpty(join(site.folder, name));
    const inFolder = ["env", `--chdir=${site.folder}`, ...commandOf("quorate")];
    assert.ok(await site.tryStart(inFolder, "--data-dir="), site.log);
    assert.ok(readdirSync(join(site.folder, "a.quorate/member")).includes("IDENTITY"));
  });

  it("keep no snapshot from being restored", async () => {
    await using site = await Site.open();
    makeEmpty(site.member.dataDir);
    await quorate("snapshot", "restore", backup, ...site.directories);
    await site.start("quorate");
    assert.equal(await etcdctl(site.member, "get", "kept"), "kept\nyes\n");
  });

  it("do not hide a file deep inside", async () => {
    await using site = await Site.open();
    makeEmpty(site.member.dataDir);
    cpSync(backup, join(site.member.dataDir, "member/snap/old/backup.db"));
    assert.match(await site.refusal(), /member\/snap was not created by Quorate/);
    const restore = [...commandOf("quorate"), "snapshot", "restore", backup, ...site.directories];
    assert.match((await run(restore)).stderr, /is not empty/);
  });
});

describe("HTTP on the peer port", () => {
  async function answersOf({ member }: Site): Promise<unknown[]> {
    const answers: unknown[] = [];
    for (const path of ["/members", "/members?a=b", "/version", "/members/1", "/health"])
      for (const method of ["GET", "POST"]) {
        const answer = await fetch(member.peerUrl + path, { method });
        const headers = ["content-type", "allow", ...(answer.ok ? ["x-etcd-cluster-id"] : [])];
        const text = await answer.text();
        // Quorate adds its own version, and etcd settles on its versions only some time after its start.
        const body = text
          .replace(/,"quorate":"[^"]*"/, "")
          .replaceAll(/:"(?:3\.\d\.\d+|not_decided|unknown)"/g, ":VERSION");
        const values = headers.map((name) => answer.headers.get(name));
        answers.push([
          method,
          path,
          answer.status,
          ...(answer.status === 404 ? [] : [values, body]),
        ]);
      }
    return answers;
  }

  it("is answered as by etcd, by a lone member and with a learner that has not started", async () => {
    await using site = await Site.open();
    await site.start("etcd");
    const alone = await answersOf(site);
    await site.member.stop("SIGTERM");
    await site.start("quorate");
    assert.deepEqual(await answersOf(site), alone);
    await site.member.stop("SIGTERM");
    await quorate("revert", ...site.directories);
    const withLearner: string[] = [];
    await using twin = await Site.open();
    await twin.copy(site);
    for (const product of ["etcd", "quorate"] as const) {
      await site.copy(twin);
      await site.start(product);
      const added = await etcdctl(
        site.member,
        "member",
        "add",
        "b",
        "--learner",
        "--peer-urls=http://127.0.0.1:1",
      );
      const id = BigInt(`0x${/Member +(\w+) added/.exec(added)?.[1]}`);
      const text = await (await fetch(`${site.member.peerUrl}/members`)).text();
      const entries = text.match(/\{.*?\}/g) ?? [];
      const ids = entries.map((entry) => BigInt(/\d+/.exec(entry)?.[0] ?? ""));
      assert.ok(ids[0] < ids[1], text);
      withLearner.push(
        entries
          .map((entry) => entry.replace(`${id}`, "ID"))
          .toSorted()
          .join(),
      );
      await site.member.stop("SIGKILL");
    }
    assert.equal(withLearner[1], withLearner[0]);
  });
});
