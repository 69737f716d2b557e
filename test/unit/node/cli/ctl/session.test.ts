// @slow
/** Each command of `quorate ctl` once, with a member. The conformance tests compare the output with that of etcdctl. */
import assert from "node:assert/strict";
import { mkdtempSync, readdirSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Readable, Writable } from "node:stream";
import { after, before, describe, it } from "node:test";
import { ENDED_BY_SIGNAL } from "../../../../../node/cli/base/command-io.ts";
import { run } from "../../../../../node/cli/ctl/ctl.ts";
import { Cluster, refusingEndpoint } from "../../../../support/cluster.ts";
import { syncsOf } from "../../../../support/syncs.ts";
import { until } from "../../../../support/tools.ts";
import { command, type CommandOutcome } from "../../../../support/command-io.ts";
import { STABLE } from "../../../../support/members.ts";

describe("quorate ctl", () => {
  const folder = mkdtempSync(join(tmpdir(), "quorate-ctl-"));
  let cluster: Cluster;

  before(async () => {
    cluster = await Cluster.start({ product: "quorate", members: 1, flags: STABLE });
  });
  after(async () => {
    rmSync(folder, { recursive: true });
    await cluster.stop({ keep: false });
  });

  function ctl(line: string, stdin = "", stopAt?: RegExp): Promise<CommandOutcome> {
    const environment = { ETCDCTL_ENDPOINTS: cluster.member(0).endpoint };
    const words = ["ctl", ...line.split(" ").filter((word) => word !== "")];
    return command(words, { environment, stdin, stopAt });
  }

  async function expectOutput(
    line: string,
    expected: string | RegExp,
    stdin = "",
  ): Promise<string> {
    const { code, stdout, stderr } = await ctl(line, stdin);
    assert.equal(code, 0, `${line}: ${stderr}`);
    if (typeof expected === "string") assert.equal(stdout, expected, line);
    else assert.match(stdout, expected, line);
    return stdout;
  }

  it("puts, gets, transacts, deletes and compacts", async () => {
    await expectOutput("put apple red", "OK\n");
    await expectOutput("put apple --prev-kv", "OK\napple\nred\n", "green");
    await expectOutput("get apple", "apple\ngreen\n");
    await expectOutput("get app --prefix --print-value-only", "green\n");
    await expectOutput(
      "get apple -w fields",
      /"ModRevision" : 3\n"Version" : 2\n"Value" : "green"\n/,
    );
    await expectOutput(
      "txn",
      "SUCCESS\n\nOK\n\napple\ngreen\n",
      'ver("apple") = "2"\n\nput b 1\nget apple\n\n\n',
    );
    await expectOutput("del apple --prev-kv", "1\napple\ngreen\n");
    await expectOutput("compaction 3", "compacted revision 3\n");
  });

  it("grants, renews and revokes leases", async () => {
    const granted = await expectOutput(
      "lease grant 60",
      /^lease [0-9a-f]{16} granted with TTL\(60s\)\n$/,
    );
    const id = granted.split(" ")[1] ?? "";
    await expectOutput(`put held x --lease=${id}`, "OK\n");
    await expectOutput(`lease timetolive ${id} --keys`, /attached keys\(\[held\]\)\n$/);
    await expectOutput(`lease keep-alive --once ${id}`, `lease ${id} keepalived with TTL(60)\n`);
    await expectOutput("lease list", `found 1 leases\n${id}\n`);
    await expectOutput(`lease revoke ${id}`, `lease ${id} revoked\n`);
  });

  it("runs the commands for members, endpoints and maintenance", async () => {
    await expectOutput("member list", /^[0-9a-f]+, started, m0, http:/);
    await expectOutput(
      "endpoint health --cluster",
      / is healthy: successfully committed proposal: took = /,
    );
    await expectOutput("endpoint status -w table", /│ {3}3\.7\.4 │ {11}3\.7\.0 │/);
    await expectOutput("endpoint hashkv", /, \d+, \d+\n$/);
    await expectOutput("alarm list", "");
    await expectOutput("defrag", /^Finished defragmenting etcd member\[/);
    await expectOutput("version", /^quorate ctl version: /);
  });

  it("saves a complete snapshot or no file", async () => {
    const path = join(folder, "s.db");
    await expectOutput(
      `snapshot save ${path}`,
      `Snapshot saved at ${path}\nServer version 3.7.0\n`,
    );
    assert.equal(statSync(path).size % 512, 32, "a database and its SHA-256");
    assert.equal(statSync(path).mode & 0o777, 0o600);
    const { code } = await ctl(`snapshot save ${join(folder, "late.db")} --command-timeout=1ns`);
    assert.equal(code, 5);
    assert.deepEqual(readdirSync(folder), ["s.db"]);
  });

  it("syncs a snapshot and its name before it reports success", async () => {
    const path = join(folder, "s.db");
    const synced = await syncsOf(() => expectOutput(`snapshot save ${path}`, /^Snapshot saved/));
    assert.match(String(synced[0]), /^s\.db\.\w+\.part$/);
    assert.deepEqual(synced.slice(1), [["s.db"]]);
  });

  it("saves to one path from several commands at once", async () => {
    const save = () => expectOutput(`snapshot save ${join(folder, "s.db")}`, /^Snapshot saved/);
    await Promise.all([save(), save(), save()]);
    assert.deepEqual(readdirSync(folder), ["s.db"]);
  });

  it("watches until a signal arrives", async () => {
    const compacted = await ctl("watch w --rev=1 -w json");
    assert.equal(compacted.code, 5);
    assert.match(
      compacted.stderr,
      /^watch was canceled \(etcdserver: mvcc: required revision has been compacted\)\n/,
    );
    const from = (await ctl("put w 1 -w json")).stdout;
    const revision = /"revision":(\d+)/.exec(from)?.[1] ?? "";
    const line = `watch w --rev=${revision} -- sh -c env`;
    const { code, stdout } = await ctl(line, "", /^ETCD_WATCH_VALUE=.*\n/m);
    assert.equal(code, ENDED_BY_SIGNAL);
    assert.match(stdout, /^PUT\nw\n1\n/);
    assert.match(stdout, /^ETCD_WATCH_VALUE="1"$/m);
  });

  it("holds a lock until a signal arrives, or while a program runs", async () => {
    await expectOutput("lock mutex -- sh -c env", /^ETCD_LOCK_KEY=mutex\//m);
    const { code, stdout } = await ctl("lock mutex", "", /^mutex\/.*\n/);
    assert.equal(code, 0);
    assert.match(stdout, /^mutex\/[0-9a-f]+\n\n$/);
    await expectOutput("get mutex/ --prefix", "");
    const failing = await ctl("lock mutex false");
    assert.deepEqual([failing.code, failing.stderr], [1, "Error: exit status 1\n"]);
  });

  it("notes the quota that the members of a new cluster need, which is no problem", async () => {
    const flags = [`--quota-backend-bytes=${8 * 1024 ** 3}`];
    await using large = await Cluster.start({ product: "quorate", members: 1, flags });
    await expectOutput(
      `follow check --endpoints=${large.endpoints}`,
      /^size .*--quota-backend-bytes=8589934592\n[^]*can be followed/m,
    );
  });

  it("takes the name of a member, unless another member has that ID", async () => {
    let flags: string[] = [];
    await using pair = await Cluster.start({
      product: "quorate",
      members: 2,
      flagsOf: () => flags,
    });
    const at = `--endpoints=${pair.endpoints} --command-timeout=60s`;
    const idOf = async (name: string): Promise<string> => {
      const { stdout } = await ctl(`member list ${at}`);
      return new RegExp(`^(\\w+), started, ${name},`, "m").exec(stdout)?.[1] ?? "";
    };
    const [first, second] = [await idOf("m0"), await idOf("m1")];
    await expectOutput(`move-leader m1 ${at}`, new RegExp(` to ${second}\n`));
    const unknown = await ctl(`member remove m7 ${at}`);
    assert.equal(unknown.code, 128);
    assert.match(unknown.stderr, /No member has that name either: use one of m\d, m\d\./);

    const renamed = pair.member(1);
    for (const [name, meant] of [
      ["db", second],
      [first, first],
    ]) {
      await renamed.stop("SIGTERM");
      flags = [`--name=${name}`];
      pair.restart(renamed);
      await until("the name is published", 60_000, async () => (await idOf(name)) === second);
      const { peerUrl } = pair.member(meant === first ? 0 : 1);
      const line = `member update ${name} --peer-urls=${peerUrl} ${at}`;
      await expectOutput(line, new RegExp(`^Member +${meant} updated`));
    }
  });

  it("ends with etcdctl's codes", async () => {
    using refusing = await refusingEndpoint();
    const cases: [string, number, RegExp][] = [
      ["get", 128, /^Error: get command needs one argument as key/],
      ["get k --rev=1", 1, /^Error: etcdserver: mvcc: required revision has been compacted\n$/],
      ["get k -w xml", 4, /^Error: unsupported output format\nUse one of simple, .*json/],
      ["get k -w table", 4, /^Error: table not supported as output format\n$/],
      ["get k --bogus", 1, /^Error: unknown flag: --bogus\nAdd --help/],
      ["get k --prefx", 1, /^Error: unknown flag: --prefx\nDid you mean --prefix\?\n$/],
      ["doctor --since=yesterday", 4, /^Error: --since=yesterday is not a time/],
      ["get k --endpoints=a%b", 128, /^Error: 'a%b' is not an endpoint: use host:port or a URL\n$/],
      ["bogus", 1, /^Error: unknown command "bogus" for "quorate ctl"/],
      ["lease timetolive zz", 128, /expecting ID in Hex\n$/],
      ["txn", 3, /^Error: EOF\n$/],
      ["get k --cert=/nowhere.pem --key=/nowhere.key", 128, /nowhere.* cannot be read/],
      [`get k --endpoints=${refusing.endpoint} --command-timeout=200ms`, 1, /no connection to 127/],
    ];
    for (const [line, code, message] of cases) {
      const outcome = await ctl(line);
      assert.equal(outcome.code, code, `${line}: ${outcome.stderr}`);
      assert.match(outcome.stderr, message, line);
    }
  });

  it("prints help", async () => {
    await expectOutput("--help", /usage: quorate ctl[\s\S]*lease keep-alive[\s\S]*--write-out/);
    await expectOutput("lease", /^usage: quorate ctl lease COMMAND/);
    await expectOutput("get --help", /--print-value-only/);
  });

  it("prefers flags to its own environment variables, and these to etcdctl's", async () => {
    const environment = { QUORATECTL_WRITE_OUT: "json", ETCDCTL_WRITE_OUT: "fields" };
    const endpoints = `--endpoints=${cluster.member(0).endpoint}`;
    const json = await command(["ctl", endpoints, "get", "k"], { environment });
    assert.match(json.stdout, /^\{"header"/);
    const simple = await command(["ctl", endpoints, "get", "k", "-w", "simple"], { environment });
    assert.equal(simple.stdout, "");
  });

  function runInto(line: string, stdout: Writable, signal = new AbortController().signal) {
    const environment = { ETCDCTL_ENDPOINTS: cluster.member(0).endpoint };
    const streams = { stdin: Readable.from([]), stdout, stderr: process.stderr };
    return run(line.split(" "), { ...streams, isTerminal: false, environment, signal });
  }

  it("formats a large range no faster than it is read", async () => {
    for (let at = 0; at < 20; at++) await expectOutput(`put large/${at}`, "OK\n", "x".repeat(2e5));
    for (const format of ["simple", "simple --hex", "fields", "json"]) {
      let [total, waitingMax] = [0, 0];
      const stdout = new Writable({
        write(chunk, _, done) {
          total += chunk.length;
          setImmediate(() => {
            waitingMax = Math.max(waitingMax, stdout.writableLength);
            done();
          });
        },
      });
      assert.equal(await runInto(`get large/ --prefix -w ${format}`, stdout), 0);
      await new Promise((resolve) => stdout.end(resolve));
      assert.ok(total > 4e6 && waitingMax < total / 4, `${format}: ${waitingMax} of ${total}`);
    }
  });

  it("does not change the output of a watch while it waits for its reader", async () => {
    const { header } = JSON.parse((await ctl("put kept first -w json")).stdout);
    const chunks: Buffer[] = [];
    const stdout = new Writable({ write: (chunk, _, done) => done(void chunks.push(chunk)) });
    const stop = new AbortController();
    const line = `watch kept --rev=${header.revision} -w protobuf`;
    const watching = runInto(line, stdout, stop.signal);
    await until("the first event", 20_000, () => chunks.length === 1);
    await ctl("put kept second");
    await until("the second event", 20_000, () => chunks.length === 2);
    stop.abort();
    await watching;
    assert.match(Buffer.concat(chunks).toString(), /first.*second/s);
  });
});
