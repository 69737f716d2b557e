/** A member starts on the directories of the real etcd and etcdutl, or says why not. The two never serve from one directory. */
import assert from "node:assert/strict";
import { cpSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";

import { Cluster, commandOf, type Member } from "../support/cluster.ts";
import { run, succeed, tool, until } from "../support/tools.ts";
import { contentOf, Site } from "./support/directories.ts";
import { etcdctl, quorate } from "./support/migration.ts";
import type { Fields } from "./support/twin-client.ts";

/** A stopped etcd with one key, and its snapshot. */
const original = await Site.open();
const backup = join(original.folder, "backup.db");
let content: Fields = {};
before(async () => {
  await original.start("etcd");
  await original.put("kept", "yes");
  await etcdctl(original.member, "snapshot", "save", backup);
  content = await contentOf(original.member);
  await original.member.stop("SIGTERM");
});
after(() => original[Symbol.asyncDispose]());

async function copyOfOriginal(): Promise<Site> {
  const site = await Site.open();
  await site.copy(original);
  return site;
}

function restoreFlags(
  { name, dataDir, peerUrl }: Member,
  cluster = `${name}=${peerUrl}`,
): string[] {
  const member = [`--name=${name}`, `--initial-advertise-peer-urls=${peerUrl}`];
  return [...member, `--data-dir=${dataDir}`, `--initial-cluster=${cluster}`];
}

function etcdutlRestore(...args: readonly string[]): Promise<string> {
  return succeed([tool("etcdutl"), "snapshot", "restore", ...args]);
}

describe("a directory that etcdutl has restored", () => {
  it("is served as by etcd, with --wal-dir and a bumped revision", async () => {
    await using site = await Site.open({ hasWalDir: true });
    const bump = ["--bump-revision=1000", "--mark-compacted"];
    await etcdutlRestore(backup, ...restoreFlags(site.member), ...site.directories, ...bump);
    await using twin = await Site.open({ hasWalDir: true });
    await twin.copy(site);
    await Promise.all([twin.start("etcd"), site.start("quorate")]);
    const served = await contentOf(site.member);
    assert.equal(served["revision"], "1002");
    assert.deepEqual(served, await contentOf(twin.member));
  });

  it("starts on three members, of which one comes late, but not with other data", async () => {
    await using cluster = await Cluster.prepare({ product: "quorate", members: 3 });
    const [first, second, late] = [cluster.member(0), cluster.member(1), cluster.member(2)];
    const restore = (member: Member, ...more: string[]): Promise<string> =>
      etcdutlRestore(backup, ...restoreFlags(member, cluster.initialCluster), ...more);
    await Promise.all([restore(first), restore(second)]);
    await restore(late, "--bump-revision=5", "--mark-compacted");
    for (const member of cluster.members) cluster.restart(member);
    await Promise.all([first.awaitHealthy(), second.awaitHealthy()]);
    await etcdctl(first, "put", "later", "yes");
    const isTold = (): boolean => /restored from another snapshot/.test(late.logTail());
    await until("the member with other data says so", 120_000, isTold);
    await late.stop("SIGKILL");
    rmSync(late.dataDir, { recursive: true });
    await restore(late);
    cluster.restart(late);
    await late.awaitHealthy();
    const [ofFirst, ofLate] = [await contentOf(first), await contentOf(late)];
    assert.deepEqual({ ...ofLate, memberId: 0 }, { ...ofFirst, memberId: 0 });
    assert.equal(ofLate["revision"], "3");
    await late.stop("SIGTERM");
    const { stderr } = await run([...commandOf("quorate"), "revert", `--data-dir=${late.dataDir}`]);
    assert.match(stderr, /one member of a larger cluster: run "quorate snapshot save"/);
  });
});

describe("the directory of a single etcd", () => {
  it("goes to Quorate and back twice, with the data of the day, and keeps etcd's files", async () => {
    await using site = await copyOfOriginal();
    const files = site.files();
    let expected = content;
    for (const product of ["quorate", "etcd", "quorate", "etcd"] as const) {
      if (product === "etcd") {
        assert.equal(await site.tryStart("etcd"), false);
        await quorate("revert", ...site.directories);
      }
      await site.start(product);
      assert.deepEqual(await contentOf(site.member), expected);
      await site.put("last", product);
      expected = await contentOf(site.member);
      await site.member.stop("SIGKILL");
    }
    const now = site.files();
    for (const [path, hash] of Object.entries(files)) {
      const kept = path.replace("/snap/", "/kept-etcd.1/").replace("/wal/", "/wal/kept-etcd.1/");
      if (hash !== "") assert.equal(now[kept], hash, path);
    }
  });

  it("leaves a copy of etcd's files on which etcd starts", async () => {
    await using site = await copyOfOriginal();
    await site.start("quorate");
    await using copy = await Site.open();
    const [from, to] = [site, copy].map(({ member }) => join(member.dataDir, "member"));
    cpSync(join(from, "kept-etcd.1"), join(to, "snap"), { recursive: true });
    cpSync(join(from, "wal/kept-etcd.1"), join(to, "wal"), { recursive: true });
    await copy.start("etcd");
    assert.deepEqual(await contentOf(copy.member), content);
  });

  it("gives new members all data, of Quorate after the adoption and of etcd after a revert", async () => {
    await using site = await copyOfOriginal();
    for (const product of ["quorate", "etcd"] as const) {
      if (product === "etcd") await quorate("revert", ...site.directories);
      await site.start(product);
      await using added = await Site.open();
      const { peerUrl } = added.member;
      const [self] = (await site.call("Cluster/MemberList"))["members"] as Fields[];
      await site.call("Cluster/MemberUpdate", {
        ID: self?.["ID"],
        peerURLs: [site.member.peerUrl],
      });
      const { member } = await site.call("Cluster/MemberAdd", {
        peerURLs: [peerUrl],
        isLearner: true,
      });
      const cluster = `--initial-cluster=a=${site.member.peerUrl},b=${peerUrl}`;
      await added.start(product, "--name=b", cluster, "--initial-cluster-state=existing");
      const has = async (): Promise<boolean> =>
        (await etcdctl(added.member, "get", "kept", "--consistency=s")) === "kept\nyes\n";
      await until("the new member has the key", 120_000, has);
      await site.call("Cluster/MemberRemove", { ID: (member as Fields)["ID"] });
      await site.member.stop("SIGTERM");
    }
  });

  it("is etcd's again after kubeadm has put its copy back", async () => {
    await using site = await copyOfOriginal();
    await site.start("quorate");
    await site.member.stop("SIGTERM");
    rmSync(join(site.member.dataDir, "member"), { recursive: true });
    cpSync(original.member.dataDir, site.member.dataDir, { recursive: true });
    await site.start("etcd");
    assert.deepEqual(await contentOf(site.member), content);
  });

  it("stays Quorate's if a copy is merged into it, and is refused if both could serve", async () => {
    await using site = await copyOfOriginal();
    await site.start("quorate");
    await site.put("later", "yes");
    const expected = await contentOf(site.member);
    await site.member.stop("SIGTERM");
    const merge = ["cp", "-r", join(original.member.dataDir, "member"), site.member.dataDir];
    assert.equal((await run(merge)).code, 1);
    assert.equal(await site.tryStart("etcd"), false);
    await site.start("quorate");
    assert.deepEqual(await contentOf(site.member), expected);
    await site.member.stop("SIGTERM");
    const snap = join(site.member.dataDir, "member", "snap");
    rmSync(snap, { recursive: true });
    await succeed(merge);
    assert.match(await site.refusal(), /holds data of both etcd and Quorate/);
    rmSync(snap, { recursive: true });
    await quorate("revert", ...site.directories);
    await site.start("etcd");
    assert.deepEqual(await contentOf(site.member), expected);
  });

  it("is refused while etcd runs, and left alone by a member that cannot listen", async () => {
    await using site = await copyOfOriginal();
    await using running = await Site.open();
    await running.start("etcd");
    assert.match(await site.refusal(...running.directories), /etcd is running on it/);
    assert.equal(await site.member.exited, 1, "etcd may be about to stop");
    await running.put("still", "serves");
    for (const flag of ["--listen-client-urls", "--listen-metrics-urls"])
      assert.match(await site.refusal(`${flag}=${running.member.clientUrl}`), new RegExp(flag));
  });

  it("is left alone by a member that cannot read the key for its tokens", async () => {
    await using site = await copyOfOriginal();
    const flag = "--auth-token=jwt,sign-method=RS256,priv-key=not-mounted.pem";
    assert.match(await site.refusal(flag), /not-mounted\.pem/);
  });

  it("is not deleted if it was put back during the last step of an adoption", async () => {
    await using site = await copyOfOriginal();
    await site.start("quorate");
    await site.member.stop("SIGTERM");
    const member = join(site.member.dataDir, "member");
    writeFileSync(join(member, "ADOPTING"), "kept-etcd.1\n");
    rmSync(join(member, "snap"), { recursive: true });
    cpSync(join(member, "kept-etcd.1"), join(member, "snap"), { recursive: true });
    assert.equal(await site.tryStart("quorate"), false);
    assert.match(site.log, /holds data of both etcd and Quorate/);
    renameSync(join(member, "snap", "db"), join(site.folder, "saved.db"));
    await site.start("quorate");
  });

  it("is refused without its WAL, as is the WAL without the directory", async () => {
    await using site = await copyOfOriginal();
    const wal = join(site.folder, "wal");
    renameSync(site.walDir, wal);
    assert.match(await site.refusal(), /has no WAL: set --wal-dir as it was for etcd/);
    const apart = [`--data-dir=${join(site.folder, "new")}`, `--wal-dir=${wal}`];
    assert.match(await site.refusal(...apart), /set --data-dir as it was for etcd/);
  });

  it("is refused with the log of another member, also after an interrupted adoption", async () => {
    await using site = await copyOfOriginal();
    const other = join(site.folder, "other");
    await quorate("snapshot", "restore", backup, `--data-dir=${other}`);
    writeFileSync(join(site.member.dataDir, "member", "ADOPTING"), "kept-etcd.1\n");
    const message = await site.refusal(`--wal-dir=${join(other, "member", "wal")}`);
    assert.match(message, /set --wal-dir as it was for etcd/);
  });

  it("is not hidden by an empty store, unless --data-dir names another directory", async () => {
    await using site = await copyOfOriginal();
    renameSync(site.member.dataDir, join(site.folder, "a.etcd"));
    const inFolder = ["env", `--chdir=${site.folder}`, ...commandOf("quorate")];
    assert.equal(await site.tryStart(inFolder, "--data-dir="), false);
    assert.match(site.log, /set --data-dir=a\.etcd to serve that data/);
    assert.ok(await site.tryStart(inFolder), site.log);
    assert.match(site.log, /"a\.etcd".*starting without etcd's data/);
  });
});

describe("one member of a larger etcd cluster", () => {
  it("is refused with the steps to migrate, unless a new cluster is forced", async () => {
    await using etcd = await Cluster.start({ product: "etcd", members: 2 });
    await etcdctl(etcd.member(0), "put", "kept", "yes");
    await etcd.member(0).stop("SIGKILL");
    await using site = await Site.open();
    renameSync(etcd.member(0).dataDir, site.member.dataDir);
    const message = await site.refusal();
    assert.match(message, /one member of a larger cluster \(with m1\)/);
    assert.match(message, /--follow=etcd[^]*With downtime[^]*--force-new-cluster/);
    await site.start("quorate", "--force-new-cluster");
    await site.put("later", "yes");
    assert.equal(await etcdctl(site.member, "get", "kept"), "kept\nyes\n");

    // Opened like a start without the flag, the member would leave its new cluster at the next start with it.
    await site.call("Cluster/MemberAdd", { peerURLs: ["http://127.0.0.1:1"], isLearner: true });
    await site.member.stop("SIGTERM");
    const files = site.files();
    const { stderr } = await run([...commandOf("quorate"), "revert", ...site.directories]);
    assert.match(stderr, /one member of a larger cluster/);
    assert.deepEqual(site.files(), files);

    // The same goes for the commands that do open it. Some units defragment before each start.
    await quorate("ctl", "defrag", ...site.directories);
    await quorate("hashkv", ...site.directories);
    await site.start("quorate", "--force-new-cluster");
    assert.match(await etcdctl(site.member, "member", "list"), /127\.0\.0\.1:1\b/);
  });
});

describe("a directory that Quorate has created", () => {
  it("keeps etcd from starting, and can become etcd's", async () => {
    await using site = await Site.open();
    await site.start("quorate");
    await site.put("kept", "yes");
    const expected = await contentOf(site.member);
    const { stderr } = await run([...commandOf("quorate"), "revert", ...site.directories]);
    assert.match(stderr, /in use by another process/);
    await site.member.stop("SIGTERM");
    assert.equal(await site.tryStart("etcd"), false);
    await quorate("revert", ...site.directories);
    await site.start("etcd");
    assert.deepEqual(await contentOf(site.member), expected);
  });
});

describe("data that were restored into DIR/quorate, as release 743dfa22 advised", () => {
  /** A member looks at etcd's files only once it serves, so that a failed start leaves etcd usable. */
  const awaitLogged = (site: Site, pattern: RegExp): Promise<void> =>
    until(`the member logs ${pattern}`, 120_000, () => pattern.test(site.log));

  it("are served, and etcd's older ones no longer, with a warning if etcd has run since", async () => {
    await using site = await copyOfOriginal();
    const inner = `--data-dir=${join(site.member.dataDir, "quorate")}`;
    const flags = [...restoreFlags(site.member), inner, "--skip-hash-check"];
    await quorate("snapshot", "restore", site.database, ...flags);
    assert.match(
      await site.refusal(),
      /migrated earlier: start this member with --data-dir=\S*quorate/,
    );
    await site.start("quorate", inner);
    assert.equal(await etcdctl(site.member, "get", "kept"), "kept\nyes\n");
    await awaitLogged(site, /"fence"/);
    assert.doesNotMatch(site.log, /etcd's files have changed/);
    const fence = /"fence":"(.*?)"/.exec(site.log)?.[1] ?? assert.fail(site.log);
    await site.member.stop("SIGTERM");
    assert.equal(await site.tryStart("etcd"), false);
    rmSync(fence, { recursive: true });
    await site.start("etcd");
    await site.put("later", "yes");
    await site.member.stop("SIGTERM");
    await site.start("quorate", inner);
    await awaitLogged(site, /may have accepted writes that this member lacks.*"fence"/s);
    await site.member.stop("SIGTERM");
    assert.equal(await site.tryStart("etcd"), false);
  });

  it("leave an etcd alone that is running, as in a rehearsal", async () => {
    await using production = await Site.open();
    await production.start("etcd");
    await using site = await Site.open();
    const inner = `--data-dir=${join(production.member.dataDir, "quorate")}`;
    await quorate("snapshot", "restore", backup, ...restoreFlags(site.member), inner);
    await site.start("quorate", inner);
    await awaitLogged(site, /etcd is running/);
    await site.member.stop("SIGTERM");
    await production.member.stop("SIGTERM");
    assert.equal(await production.tryStart("etcd"), true);
  });

  it("leave etcd alone while they follow it", async () => {
    await using site = await copyOfOriginal();
    const inner = `--data-dir=${join(site.member.dataDir, "quorate")}`;
    await quorate(
      "snapshot",
      "restore",
      backup,
      ...restoreFlags(site.member),
      inner,
      "--follow=etcd",
    );
    await site.start("quorate", inner, `--follow-endpoints=${original.member.clientUrl}`);
    await site.member.stop("SIGTERM");
    assert.equal(await site.tryStart("etcd"), true);
  });
});
