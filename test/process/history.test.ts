/** `quorate ctl history` with a member, and with archives. */
import assert from "node:assert/strict";
import { rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { timeText } from "../../src/base/time-text.ts";
import { Client } from "../../src/client/client.ts";
import { readHistory } from "../../src/reports/history.ts";
import type { HistoryReport } from "../../src/reports/history-report.ts";
import { Cluster } from "../support/cluster.ts";
import { HistoryCommand, outline } from "../support/history.ts";
import { StoredHistory } from "../support/stored-archive.ts";
import { until } from "../support/tools.ts";
import { MachineFixture } from "../support/fixtures/state-machine.ts";
import { Archiver } from "../support/archiver.ts";
import { STABLE } from "../support/members.ts";
import { PATIENT } from "../support/patient.ts";

const NOON = Date.parse("2026-12-19T12:00:00Z");

const authors = ({ versions }: HistoryReport): string[] => versions.map(({ by }) => by);
const revisions = ({ versions }: HistoryReport): number[] => versions.map((one) => one.revision);

describe("the history of a key", () => {
  let cluster: Cluster;
  let archiver: Archiver;
  let archivedRevision: () => number;
  let history: HistoryCommand;
  let root: Client;
  let ann: Client;

  /** Writes a key, and waits until the member has noted the time. */
  async function mark(): Promise<number> {
    const { revision } = await root.kv.put("mark", "");
    await until("the archive has it", 60_000, () => archivedRevision() >= revision);
    return revision;
  }

  before(async () => {
    const flags = [...STABLE, "--bcrypt-cost=4"];
    cluster = await Cluster.start({ product: "quorate", members: 1, flags });
    const endpoints = [cluster.endpoints];
    const setUp = new Client({ endpoints });
    for (const name of ["root", "ann"]) {
      await setUp.auth.addUser(name, "pw", PATIENT);
      await setUp.auth.addRole(name);
      await setUp.auth.grantRole(name, name);
    }
    await setUp.auth.grantPermission("ann", "readwrite", { prefix: "app/" });
    await setUp.auth.grantPermission("ann", "write", "secret");
    await setUp.auth.enable();
    setUp.close();
    root = new Client({ endpoints, user: { name: "root", password: "pw" } });
    ann = new Client({ endpoints, user: { name: "ann", password: "pw" } });
    history = new HistoryCommand(`--endpoints=${cluster.endpoints}`, "--user=root:pw");
    const passwords = join(cluster.folder, "passwords");
    writeFileSync(passwords, '["pw"]');
    archiver = new Archiver(cluster);
    const { status } = await archiver.open(undefined, `--root-passwords=${passwords}`);
    archivedRevision = () => status().revision;
    await until("it can be restored", 60_000, () => status().restorableFrom !== null);
  });
  after(async () => {
    try {
      await archiver.stop();
      for (const client of [root, ann]) client.close();
    } finally {
      await cluster.stop();
    }
  });

  it("has its lives with users, times and diffs", async () => {
    const fromMs = Date.now();
    await ann.kv.put("app/color", "red");
    await root.kv.put("app/color", "\u001B[2Jblue");
    await root.kv.delete({ prefix: "app/c" });
    const { id } = await ann.leases.grant(60);
    await ann.kv.put("app/color", "green", { lease: id });
    await root.leases.revoke(id);
    const toMs = Date.now();
    const report = await history.report("app/color");
    assert.deepEqual(report.gaps, []);
    for (const { unixMs, earliestUnixMs } of report.versions)
      assert.ok((unixMs ?? 0) >= fromMs && (earliestUnixMs ?? Infinity) <= toMs);
    assert.equal(
      (await history.text("app/color")).replaceAll(/^.*revision \d+ /gm, ""),
      `deleted by root, by revoking its lease
created by ann
     green
deleted by root, with a range of keys
changed by root
    -red
    +\\x1b[2Jblue
created by ann
     red
`,
    );
  });

  it("is found by the name that reports print, unless that is to be taken literally", async () => {
    const printed = String.raw`app/\xff\x00\\`;
    await ann.kv.put(Buffer.from("app/\xff\0\\", "latin1"), "binary");
    await ann.kv.put(printed, "text");
    const report = await history.report(printed);
    assert.deepEqual([report.key.text, outline(report)], [printed, ["created binary"]]);
    assert.deepEqual(outline(await history.report(printed, "--literal")), ["created text"]);
  });

  it("is read in pages, each with all its diffs, whatever the size of the values", async () => {
    for (let at = 0; at < 120; at++) await ann.kv.put("app/count", `${at}`);
    const key = Buffer.from("app/count");
    const seen: string[] = [];
    for (let beforeRevision: number | null = 0; beforeRevision !== null;) {
      const page: HistoryReport = await readHistory(ann, { key, beforeRevision });
      seen.push(...page.versions.map(({ diff }) => diff?.lines.at(-1) ?? "none"));
      beforeRevision = page.nextBeforeRevision;
    }
    assert.deepEqual(seen, [...Array.from({ length: 119 }, (_, at) => `+${119 - at}`), "none"]);
    assert.equal((await readHistory(ann, { key, limit: 500 })).versions.length, 120);
    for (const letter of "abcde") await ann.kv.put("app/large", letter.repeat(800_000));
    assert.equal((await readHistory(ann, { key: Buffer.from("app/large") })).versions.length, 5);
  });

  it("is shown only to users who may read the key, even if they can read the archive", async () => {
    await ann.kv.put("secret", "word");
    const asAnn = history.with("--user=ann:pw");
    await asAnn.fails(/permission denied/, "secret");
    await asAnn.fails(/permission denied/, "secret", ...archiver.flags);
    await asAnn.fails(/permission denied/, "secret", "--at=0s", ...archiver.flags);
    assert.equal(outline(await asAnn.report("app/color"))[1], "created green");
  });

  it("gives one version back, from the store and after a compaction from the archive", async () => {
    const { revision } = await ann.kv.put("app/size", "small\n");
    await mark();
    const at = `--at=${new Date().toISOString()}`;
    await root.kv.put("app/size", "large");
    await ann.kv.delete("app/size");
    const stored = await history.report("app/size");
    const asks = async (command: HistoryCommand): Promise<void> => {
      assert.equal(await command.text("app/size", at), "small\n");
      assert.equal(await command.text("app/size", `--revision=${revision + 1}`), "small\n");
      const hint = new RegExp(`deleted it, so its last version is --revision=${revision + 2}`);
      await command.fails(hint, "app/size", `--revision=${revision + 3}`);
    };
    await asks(history);
    await history.fails(/did not exist/, "app/size", `--revision=${revision - 1}`);
    await history.fails(/in the future/, "app/size", "--revision=1000000");
    await root.kv.compact(await mark());
    const gone = await history.report("app/size");
    assert.deepEqual(gone.versions, []);
    assert.match(gone.gaps.join(), /were compacted. Only an archive/);
    await history.fails(/An archive may have it/, "app/size", at);
    const archived = await history.report("app/size", ...archiver.flags);
    assert.deepEqual([outline(archived), archived.gaps], [outline(stored), []]);
    assert.deepEqual(authors(archived), ["ann", "root", "ann"]);
    await asks(history.with(...archiver.flags));
  });

  it("keeps users and times across a restart, and else takes them from the archive", async () => {
    await ann.kv.put("app/kept", "1");
    await mark();
    const restart = async (losesFiles: boolean): Promise<HistoryReport> => {
      const member = cluster.member(0);
      await member.stop("SIGTERM");
      for (const name of losesFiles ? ["times", "authors"] : [])
        rmSync(join(member.dataDir, "member", name));
      cluster.restart(member);
      await member.awaitHealthy();
      return await history.report("app/kept");
    };
    const known = await restart(false);
    assert.deepEqual(authors(known), ["ann"]);
    const lost = await restart(true);
    assert.deepEqual([authors(lost), lost.versions[0]?.isTimeVague], [["unknown"], true]);
    assert.match(await history.text("app/kept"), /^before \S+  revision \d+ created, user unknown/);
    await history.fails(/does not know whether/, "app/kept", "--at=1h");
    assert.deepEqual(authors(await history.report("app/kept", ...archiver.flags)), ["ann"]);
  });

  it("finds a Kubernetes object by its resource, unless that is ambiguous", async () => {
    const keyOf = async (name: string): Promise<string> => (await history.report(name)).key.text;
    const define = (name: string): Promise<unknown> =>
      root.kv.put(`/registry/apiextensions.k8s.io/customresourcedefinitions/${name}`, "");
    assert.equal(await keyOf("nodes/a"), "nodes/a");
    await root.kv.put("/registry/namespaces/prod", "");
    await define("widgets.example.com");
    assert.equal(await keyOf("nodes/a"), "/registry/minions/a");
    assert.equal(await keyOf("deployments.apps/prod/web"), "/registry/deployments/prod/web");
    assert.equal(await keyOf("widgets/prod/w"), "/registry/example.com/widgets/prod/w");
    assert.equal(await keyOf("app/kept"), "app/kept");
    assert.equal(await keyOf("app/compacted"), "app/compacted");
    assert.equal((await history.report("nodes/a", "--literal")).key.text, "nodes/a");
    assert.equal(await keyOf("ingresses.networking.k8s.io/prod/web"), "/registry/ingress/prod/web");
    assert.equal(await keyOf("networkpolicies/prod/web"), "/registry/networkpolicies/prod/web");
    assert.equal(
      await keyOf("customresourcedefinitions/a.b.c"),
      "/registry/apiextensions.k8s.io/customresourcedefinitions/a.b.c",
    );
    await define("widgets.example.org");
    await history.fails(/ambiguous.*example.com.*example.org/, "widgets/prod/w");
    assert.equal(await keyOf("widgets.example.org/w"), "/registry/example.org/widgets/w");
  });

  it("shows what the store has if the archive cannot be read, or is not wanted", async () => {
    await ann.kv.put("app/new", "1");
    await root.kv.compact(await mark());
    const empty = history.with(`--store-dir=${archiver.root}`, "--cluster=x");
    const report = await empty.report("app/new");
    assert.deepEqual(outline(report), ["created 1"]);
    assert.match(report.gaps.join(), /The archive cannot be read: .* no snapshot and log/);
    const { gaps } = await empty.report("app/new", "--no-archive");
    assert.match(gaps.join(), /Only an archive can still have them/);
  });

  it("says that a manifest is not the stored value, and keeps a Secret out of each form", async () => {
    const stored = (pass: string): string =>
      JSON.stringify({ apiVersion: "v1", kind: "Secret", metadata: {}, data: { pass } });
    await ann.kv.put("app/login", stored("swordfish1"));
    const at = `--revision=${(await ann.kv.put("app/login", stored("swordfish2"))).revision}`;
    for (const flags of [[], ["-w=json"], [at], [at, "--raw"], [at, "--raw", "-w=json"]]) {
      const { stdout, stderr } = await history.run("app/login", ...flags);
      assert.match(stdout + stderr, /hidden/);
      assert.doesNotMatch(stdout + stderr, /swordfish/);
    }
    const shown = history.with("app/login", at, "--show-secrets");
    assert.match((await shown.run("--manifest")).stderr, /a manifest for kubectl apply/);
    assert.equal(await shown.text("--raw"), stored("swordfish2"));
  });

  it("prints the stored bytes of a key whatever they look like, and a manifest for an object's name", async () => {
    const key = "/registry/configmaps/prod/pool";
    const json = JSON.stringify({ kind: "ConfigMap", apiVersion: "v1", metadata: { uid: "f571" } });
    let at = "";
    for (const value of ["k8s:enc:aescbc:v1:one:data", "k8s\0torn", json]) {
      at = `--revision=${(await root.kv.put(key, value)).revision}`;
      assert.equal(await history.text(key, at), value);
    }
    assert.match((await history.run(key, at)).stderr, /--manifest prints/);
    assert.match(await history.text(key, at, "--manifest"), /^kind: ConfigMap$/m);
    assert.match(await history.text("configmaps/prod/pool", at), /^kind: ConfigMap$/m);
    assert.equal(await history.text("configmaps/prod/pool", at, "--raw"), json);
    at = `--revision=${(await root.kv.put(key, "text")).revision}`;
    await history.fails(/not a Kubernetes object/, key, at, "--manifest");
  });

  it("rejects flags that do not fit together", async () => {
    await history.fails(/are mutually exclusive/, "k", "--at=1h", "--raw", "--manifest");
    await history.fails(/--manifest needs/, "k", "--manifest");
    await history.fails(/are mutually exclusive/, "k", "--at=1h", "--revision=2");
    await history.fails(/--at=soon is not a time/, "k", "--at=soon");
    await history.fails(/--raw needs/, "k", "--raw");
    await history.fails(/--store-dir needs --cluster/, "k", "--store-dir=.");
    await history.fails(/no snapshot and log/, "k", `--store-dir=${archiver.root}`, "--cluster=x");
  });

  describe("in an archive of several snapshots", () => {
    /** Entry N writes N to the key N mod 9, at revision N + 1, N seconds after noon. Snapshots follow the entries 10 and 30. */
    async function write(name: string) {
      const stored = new StoredHistory(archiver.root, name, await MachineFixture.open(), NOON);
      const parts: string[] = [];
      for (let part = 1; part <= 4; part++) {
        parts.push(stored.write(10));
        if (part % 2 === 1) await stored.snapshot();
      }
      const flags = [
        `--store-dir=${archiver.root}`,
        `--cluster=${name}`,
        "--since=2026-12-19T00:00Z",
      ];
      return { parts, command: history.with(...flags, "--cluster-id=5") };
    }

    it("goes from one snapshot to the one before, as far as it is asked to", async () => {
      const { command } = await write("whole");
      const report = await command.report("key1");
      assert.deepEqual([revisions(report), report.gaps.length], [[38, 29, 20, 11, 2], 1]);
      assert.deepEqual(
        report.versions.map(({ unixMs, isTimeVague }) => [(unixMs ?? 0) - NOON, isTimeVague]),
        [37, 28, 19, 10, 10].map((seconds) => [seconds * 1000, seconds === 10]),
      );
      assert.deepEqual(revisions(await command.report("key1", "--before-revision=11")), [2]);
      assert.equal(await command.text("key1", `--at=${timeText(NOON + 27_000)}`), "19");
      assert.equal(await command.text("key1", "--revision=5"), "1");
      const recent = await command.report("key1", `--since=${timeText(NOON + 35_000)}`);
      assert.deepEqual(authors(recent).slice(0, 2), ["anonymous", "unknown"]);
      assert.match(recent.gaps.join(), /was not read: see --since/);
    });

    it("goes on after a damaged part, and says so", async () => {
      const { parts, command } = await write("damaged");
      writeFileSync(parts[1] ?? "", Buffer.alloc(statSync(parts[1] ?? "").size));
      const report = await command.report("key1");
      assert.deepEqual(revisions(report), [38, 29, 20, 11, 2]);
      assert.match(report.gaps.join(), /The archive is damaged/);
    });
  });
});
