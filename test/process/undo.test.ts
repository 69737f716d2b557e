/** `quorate ctl undo` by time, at a terminal, and when something gets in its way. */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { rmSync, statSync, writeFileSync } from "node:fs";
import { type AddressInfo, connect, createServer } from "node:net";
import { dirname, join } from "node:path";
import { after, before, describe, it } from "node:test";
import { MARK_DELAY_MS_MAX } from "../../src/api/log-marks.ts";
import { Client } from "../../src/client/client.ts";
import { Cluster, MAIN } from "../support/cluster.ts";
import { ConfigCommands, documentOf, numberedKeys } from "../support/configuration.ts";
import { HistoryCommand } from "../support/history.ts";
import { Terminal } from "../support/terminal.ts";
import { run, until } from "../support/tools.ts";
import { contentOf, expectUndo, undo, type UndoReport } from "../support/undo.ts";
import { command } from "../support/command-io.ts";
import { STABLE } from "../support/members.ts";
import { PATIENT } from "../support/patient.ts";

const VALUE = "a value that only a write sends";

describe("undo", () => {
  let cluster: Cluster;
  let client: Client;
  let at: string;

  before(async () => {
    const flags = [...STABLE, "--bcrypt-cost=4", "--prefix-limits=full/=1MiB"];
    cluster = await Cluster.start({ product: "quorate", members: 1, flags });
    at = cluster.endpoints;
    client = new Client({ endpoints: [at], timeoutMs: 60_000 });
  });
  after(async () => {
    client.close();
    await cluster.stop();
  });

  /** Writes keys and deletes them. Resolves with what they were. */
  async function lose(
    prefix: string,
    count: number,
    value: string | Buffer = VALUE,
  ): Promise<string[]> {
    for (let from = 0; from < count; from += 10) {
      const length = Math.min(10, count - from);
      await Promise.all(
        Array.from({ length }, (_, n) => client.kv.put(prefix + (from + n), value)),
      );
    }
    const content = await contentOf(client, prefix);
    await client.kv.delete({ prefix });
    return content;
  }

  /** A time after the latest change of the key, and before all changes from now on. */
  async function timeAfter(key: string): Promise<string> {
    const [latest] = (await new HistoryCommand(`--endpoints=${at}`).report(key)).versions;
    const noted = (latest?.unixMs ?? 0) + MARK_DELAY_MS_MAX;
    await until("the member has noted the time", 60_000, () => Date.now() > noted);
    return new Date().toISOString();
  }

  /** Calls `onWrite` when a client sends VALUE for the first time. If it returns true, the response is lost. */
  async function withRelay<T>(
    onWrite: () => boolean,
    body: (endpoint: string) => Promise<T>,
  ): Promise<T> {
    const { hostname, port } = new URL(cluster.member(0).clientUrl);
    let hasWritten = false;
    const relay = createServer({ noDelay: true }, (socket) => {
      const member = connect({ host: hostname, port: Number(port), noDelay: true });
      for (const each of [socket, member]) each.on("error", () => {});
      socket.pipe(member).pipe(socket);
      socket.on("data", (bytes: Buffer) => {
        if (hasWritten || !bytes.includes(VALUE)) return;
        hasWritten = true;
        if (!onWrite()) return;
        member.unpipe(socket).resume();
        const isApplied = async (): Promise<boolean> =>
          (await client.kv.count({ prefix: "lost/" })) > 0;
        void until("the write is applied", 60_000, isApplied).finally(() => {
          for (const each of [socket, member]) each.destroy();
        });
      });
    });
    await once(relay.listen(0, "127.0.0.1"), "listening");
    try {
      return await body(`127.0.0.1:${(relay.address() as AddressInfo).port}`);
    } finally {
      relay.close();
    }
  }

  it("goes back to a time, also if the prefix has not changed since the compaction before it", async () => {
    const early = new Date(Date.now() - 60_000).toISOString();
    for (const key of ["time/a", "time/b", "other"]) await client.kv.put(key, "good");
    const { revision } = await client.kv.put("other", "");
    const good = await timeAfter("other");
    for (const key of ["other", "time/a", "time/c"]) await client.kv.put(key, "bad");
    await client.kv.delete("time/b");
    const line = `time/ --prefix --at=${good} --overwrite --delete-new`;
    const counts = { recreate: 1, overwrite: 1, delete: 1 };
    assert.equal((await expectUndo(at, `${line} --dry-run`, 0, counts)).revision, revision + 1);

    await client.kv.compact(revision);
    assert.match((await undo(at, `time/ --prefix --at=${early}`)).stderr, /compacted.*archive/);
    await expectUndo(at, `time/b --at=${good} --dry-run`, 0, { recreate: 1 });
    await expectUndo(at, `${line} --yes`, 0, counts);
    assert.deepEqual(await contentOf(client, "time/"), ["time/a=good", "time/b=good"]);
  });

  it("fails if a time is after the last change, as it is when a clock is wrong", async () => {
    await client.kv.put("late/kept", "");
    await client.kv.put("late/lost", "");
    await client.kv.delete("late/lost");
    const { code, stderr } = await undo(
      at,
      `late/ --prefix -y --at=${await timeAfter("late/lost")}`,
    );
    assert.equal(code, 1);
    assert.match(stderr, /found no change after .* clock/);
  });

  it("says so if it has not searched the whole history for deletions", async () => {
    await lose("far/", 3);
    for (let round = 0; round < 20; round++)
      await Promise.all(Array.from({ length: 500 }, () => client.kv.put("other", "")));
    await lose("far/routine", 1);
    assert.match((await undo(at, "far/ --prefix --dry-run")).stdout, /were not searched/);
  });

  it("asks at a terminal, and survives other writers, a lease's end and a compaction meanwhile", async (context) => {
    const { id } = await client.leases.grant(600);
    await client.kv.put("ask/leased", "", { lease: id });
    await client.kv.put("ask/\u001B[2K", "");
    await lose("ask/", 3);
    const ask = async (): Promise<Terminal> => {
      const line = `"${process.execPath}" "${MAIN}" ctl undo ask/ --prefix --overwrite`;
      const terminal = new Terminal(line, { ETCDCTL_ENDPOINTS: at });
      context.after(() => terminal.close());
      await terminal.shows(String.raw`ask/\x1b[2K`);
      await terminal.shows("Change 5 keys? [y/N] ");
      return terminal;
    };
    const [declined, agreed] = await Promise.all([ask(), ask()]);
    declined.type("\r");
    assert.deepEqual([(await declined.end()).code, await contentOf(client, "ask/")], [5, []]);

    await client.leases.revoke(id);
    await client.kv.put("ask/0", VALUE);
    await client.kv.compact((await client.kv.put("ask/1", "later")).revision, { physical: true });
    agreed.type("y\r");
    await agreed.shows(/3 of 5 keys.*Kept 1 key .*ask\/1.*Skipped 1 key .*ask\/leased/s);
    assert.equal((await agreed.end()).code, 6);
    const wanted = ["ask/\u001B[2K=", `ask/0=${VALUE}`, "ask/1=later", `ask/2=${VALUE}`];
    assert.deepEqual(await contentOf(client, "ask/"), wanted);
  });

  it("is like apply in how it asks at a terminal, where apply also shows its progress", async (context) => {
    const file = join(cluster.folder, "asked.json");
    writeFileSync(file, documentOf("asked/", numberedKeys(600, "v")).stdin);
    for (const [answer, code, count] of [
      ["n", 5, 0],
      ["y", 0, 600],
    ] as const) {
      const line = `"${process.execPath}" "${MAIN}" ctl apply asked/ ${file} --batches`;
      const terminal = new Terminal(line, { ETCDCTL_ENDPOINTS: at });
      context.after(() => terminal.close());
      await terminal.shows(/Compared 500 keys.*Change 600 keys\? \[y\/N\] /s);
      terminal.type(`${answer}\r`);
      if (count > 0) await terminal.shows("Wrote 500 keys");
      assert.deepEqual(
        [(await terminal.end()).code, await client.kv.count({ prefix: "asked/" })],
        [code, count],
      );
    }
  });

  it("shares --at with export and diff, for which no change since is no error", async () => {
    const ctl = new ConfigCommands(at);
    await client.kv.put("then/a", "good");
    const good = await timeAfter("then/a");
    await ctl.expect(0, `diff then/ --at=${good}`);
    await client.kv.put("then/a", "bad");
    await timeAfter("then/a");
    assert.match((await ctl.expect(1, `diff then/ --at=${good}`)).stdout, /-good\n +\+bad/);
    assert.match((await ctl.expect(0, `export then/ --at=${good}`)).stdout, /then\/a: good/);
  });

  it("writes each key once if two runs race, or if a response is lost", async () => {
    const versions = async (prefix: string): Promise<number[]> =>
      (await client.kv.getAll({ prefix })).rows.map(({ version }) => version);
    await lose("race/", 300);
    const runs = await Promise.all([1, 2].map(() => undo(at, "race/ --prefix --yes")));
    assert.deepEqual(
      [runs.map(({ code }) => code), await versions("race/")],
      [[0, 0], Array(300).fill(1)],
    );

    await lose("lost/", 3);
    const { result } = await withRelay(
      () => true,
      (relay) => expectUndo(relay, "lost/ --prefix --yes", 0, { recreate: 3 }),
    );
    assert.deepEqual([result?.outcomes.done?.count, await versions("lost/")], [3, [1, 1, 1]]);
  });

  it("counts what it wrote before a signal, and can be continued", async () => {
    const wanted = await lose("stop/", 200);
    const stop = new AbortController();
    const { stdout, stderr } = await withRelay(
      () => (stop.abort(), false),
      (relay) => undo(relay, "stop/ --prefix --yes -w json", { signal: stop.signal }),
    );
    const { result } = JSON.parse(stdout) as UndoReport;
    assert.ok(result?.savedFile);
    rmSync(dirname(result.savedFile), { recursive: true });
    assert.equal(result.outcomes.done?.count, 128);
    const flag = /run undo again with (--revision=\d+)/.exec(stderr)?.[1] ?? "";
    await expectUndo(at, `stop/ --prefix --yes ${flag}`, 0, { same: 128, recreate: 72 });
    assert.deepEqual(await contentOf(client, "stop/"), wanted);
  });

  it("brings back more than it keeps in memory, or nothing if TMPDIR cannot take the rest", async () => {
    const wanted = await lose("large/", 36, randomBytes(1_100_000));
    const line = `ctl undo large/ --prefix --yes --endpoints=${at} --command-timeout=60s`;
    const failed = await run(["env", `TMPDIR=${MAIN}`, process.execPath, MAIN, ...line.split(" ")]);
    assert.match(failed.stderr, /could not keep the old values.*Nothing was written/);
    await expectUndo(at, "large/ --prefix --yes", 0, { recreate: 36 });
    assert.ok((await contentOf(client, "large/")).join() === wanted.join());
    await client.kv.delete({ prefix: "large/" });
  });

  it("goes on beside a full prefix, and saves the values that find no space from a compaction", async () => {
    for (const key of ["full/a", "full/b", "full/c", "fully/free"]) await client.kv.put(key, "");
    const wanted = await contentOf(client, "full/");
    const revision = (await client.kv.delete({ prefix: "full" })).revision - 1;
    const flood = "x".repeat(1_100_000);
    await client.kv.put("full/flood", flood);
    await until("the limit applies", 60_000, () =>
      client.kv.put(`full/${randomBytes(4).toString("hex")}`, "").then(
        () => false,
        () => true,
      ),
    );
    const { code, stdout, stderr } = await undo(at, `full --prefix --yes --revision=${revision}`);
    assert.match(stdout, /Brought 1 of 4 keys back.*no space for 3 keys/s);
    assert.deepEqual(await contentOf(client, "fully/"), ["fully/free="]);
    assert.match(stderr, /without compacting beyond.*quorate ctl load/s);
    const file = /(\S+) has the 3 keys not written/.exec(stderr)?.[1] ?? "";
    assert.deepEqual([code, statSync(file).mode & 0o777], [6, 0o600]);
    await client.kv.compact((await client.kv.delete({ prefix: "full/" })).revision);
    const load = ["ctl", "load", file, `--endpoints=${at}`];
    await until("the file is loaded", 60_000, async () => (await command(load)).code === 0);
    rmSync(dirname(file), { recursive: true });
    assert.deepEqual(await contentOf(client, "full/"), wanted);
  });

  it("is named by del and history, and the archive by get after a compaction", async () => {
    const stderrOf = async (line: string): Promise<string> =>
      (await command(["ctl", ...line.split(" "), `--endpoints=${at}`], { isTerminal: true }))
        .stderr;
    const { revision } = await client.kv.put("hint/a", "");
    assert.match(
      await stderrOf("del hint/ --prefix"),
      new RegExp(`undo .*--revision=${revision} `),
    );
    assert.match(await stderrOf("history hint/a"), /undo brings this key back/);
    assert.match(await stderrOf("history hint/"), /undo with --prefix/);
    await client.kv.compact(revision + 1);
    assert.match(await stderrOf(`get hint/a --rev=${revision}`), /compacted\n.*archive extract/);
  });

  it("needs only the permissions for its keys", async () => {
    await client.kv.put("own/0", "first");
    const good = await timeAfter("own/0");
    await client.kv.delete({ prefix: "own/" });
    for (const name of ["root", "reader", "writer"]) {
      await client.auth.addUser(name, "pw", PATIENT);
      await client.auth.addRole(name);
      await client.auth.grantRole(name, name);
    }
    await client.auth.grantPermission("reader", "read", { prefix: "own/" });
    await client.auth.grantPermission("writer", "readwrite", { prefix: "own/" });
    await client.auth.enable();
    assert.match((await undo(at, "ow --prefix --user=writer:pw")).stderr, /permission denied/);
    const { result } = await expectUndo(at, "own/ --prefix -y --user=reader:pw", 1, {
      recreate: 1,
    });
    assert.ok(result?.savedFile);
    rmSync(dirname(result.savedFile), { recursive: true });
    await expectUndo(at, `own/ --prefix -y --user=writer:pw --at=${good}`, 0, { recreate: 1 });
  });
});
