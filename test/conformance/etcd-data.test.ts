/** A member that finds the data of a real etcd serves no empty store, and the command that it prints migrates them. */
import assert from "node:assert/strict";
import { cpSync, mkdtempSync, readdirSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";

import { Cluster, commandOf, freePorts } from "../support/cluster.ts";
import { run, Running, type RunOptions, succeed, tool, until } from "../support/tools.ts";
import { etcdctl } from "./support/migration.ts";

const home = mkdtempSync(join(tmpdir(), "conformance-etcd-data-"));
after(() => rmSync(home, { recursive: true, force: true }));
const WAIT_MS = 120_000;

const [client = "", peer = ""] = (await freePorts(2)).map((port) => `http://127.0.0.1:${port}`);
const FLAGS: readonly string[] = [
  "--name=a",
  `--listen-client-urls=${client}`,
  `--advertise-client-urls=${client}`,
  `--listen-peer-urls=${peer}`,
  `--initial-advertise-peer-urls=${peer}`,
];

/** Starts the server, runs etcdctl, and stops the server. Resolves with the output of both. */
async function ask(
  server: readonly string[],
  options: RunOptions,
  ...args: readonly string[]
): Promise<{ readonly answer: string; readonly log: string }> {
  const running = new Running(server, { ...options, timeoutMs: WAIT_MS });
  try {
    await until("the server is ready", WAIT_MS, () => {
      assert.equal(running.child.exitCode, null, running.stderr);
      return running.stderr.includes("ready to serve client requests");
    });
    const flags = [`--endpoints=${client}`, "--dial-timeout=60s", "--command-timeout=60s"];
    return { answer: await succeed([tool("etcdctl"), ...flags, ...args]), log: running.stderr };
  } finally {
    running.child.kill("SIGTERM");
    await running.finished;
  }
}

function member(...flags: readonly string[]): string[] {
  return [...commandOf("quorate"), ...FLAGS, ...flags];
}

/** Resolves with the message of a start that is refused, and that changes nothing. */
async function refusal(command: readonly string[], options: RunOptions): Promise<string> {
  const list = (): unknown => readdirSync(options.cwd ?? "", { recursive: true });
  const files = list();
  const { code, stderr } = await run(command, { ...options, timeoutMs: WAIT_MS });
  assert.equal(code, 2, stderr);
  assert.deepEqual(list(), files);
  return stderr.slice(stderr.search(/^quorate: /m));
}

/** Types the command of the message into a shell. Resolves with the flags that the message asks for. */
async function migrate(message: string, cwd: string): Promise<string[]> {
  const typed = /^ {2}(?:npx )?quorate (.*)$/m.exec(message)?.[1] ?? assert.fail(message);
  await succeed(["sh", "-c", `"$@" ${typed}`, "-", ...commandOf("quorate")], { cwd });
  return /^Then start this member with (.*)\. etcd's/m.exec(message)?.[1]?.split(" ") ?? [];
}

async function assertKept(command: readonly string[], options: RunOptions): Promise<void> {
  assert.equal((await ask(command, options, "get", "kept")).answer, "kept\nyes\n");
}

describe("a member that finds etcd's data", () => {
  const original = join(home, "a.etcd");
  before(() => ask([tool("etcd"), ...FLAGS], { cwd: home }, "put", "kept", "yes"));

  function folderWith(name: string): string {
    const cwd = mkdtempSync(join(home, "case-"));
    cpSync(original, join(cwd, name), { recursive: true });
    return cwd;
  }

  it("in NAME.etcd serves them after the printed command, with the same flags", async () => {
    const cwd = folderWith("a.etcd");
    const message = await refusal(member(), { cwd });
    assert.doesNotMatch(message, /WAL/);
    assert.deepEqual(await migrate(message, cwd), []);
    await assertKept(member(), { cwd });
  });

  it("warns of writes that only the WAL has, and quotes the flags to start with", async () => {
    const cwd = folderWith("my data");
    const etcd = [tool("etcd"), ...FLAGS, "--data-dir=my data"];
    await ask(etcd, { cwd }, "put", "late", "yes");
    // As after a crash, the database is older than the WAL.
    cpSync(join(original, "member/snap/db"), join(cwd, "my data/member/snap/db"));
    const message = await refusal(member("--data-dir=my data"), { cwd });
    assert.match(message, /last writes are only in its WAL/);
    assert.match(message, /start this member with '--data-dir=my data\/quorate'\./);
    assert.equal((await ask(etcd, { cwd }, "get", "late")).answer, "late\nyes\n");
    assert.doesNotMatch(await refusal(member("--data-dir=my data"), { cwd }), /WAL/);
  });

  it("in ETCD_DATA_DIR and --wal-dir serves them from new directories, and etcd still can", async () => {
    const cwd = folderWith("data");
    renameSync(join(cwd, "data", "member", "wal"), join(cwd, "wal"));
    const options = { cwd, env: { ETCD_DATA_DIR: "data", ETCD_WAL_DIR: "wal" } };
    const flags = await migrate(await refusal(member(), options), cwd);
    assert.deepEqual(flags, ["--data-dir=data/quorate", "--wal-dir=wal/quorate"]);
    await assertKept(member(...flags), options);
    assert.match(await refusal(member(), options), /been migrated: .* --data-dir=data\/quorate /);
    await assertKept([tool("etcd"), ...FLAGS], options);
  });

  it("in --wal-dir alone, or in a variable that the file overrides, does not start", async () => {
    const cwd = folderWith("it's old");
    const apart = member("--data-dir=new", "--wal-dir=it's old/member/wal");
    assert.match(await refusal(apart, { cwd }), /Replace ETCD_DATA_DIR with/);
    writeFileSync(join(cwd, "a.yml"), FLAGS.join("\n").replaceAll(/^--(.*)=/gm, "$1: "));
    const options = { cwd, env: { ETCD_DATA_DIR: "it's old" } };
    await migrate(await refusal(member("--config-file=a.yml"), options), cwd);
    await assertKept(member("--config-file=a.yml"), options);
  });

  it("starts empty, with a warning, if --data-dir names another directory", async () => {
    const options = { cwd: folderWith("a.etcd") };
    const { answer, log } = await ask(member("--data-dir=new"), options, "get", "kept");
    assert.equal(answer, "");
    assert.match(log, /"a\.etcd".*starting without etcd's data/);
  });

  it("names all members of etcd's cluster, even without --initial-cluster", async () => {
    const etcd = await Cluster.start({ product: "etcd", members: 2 });
    try {
      const { name, dataDir } = etcd.member(0);
      await etcdctl(etcd.member(0), "put", "kept", "yes");
      await etcd.member(0).stop("SIGTERM");
      const flags = [`--name=${name}`, `--data-dir=${dataDir}`];
      const message = await refusal(member(...flags), { cwd: dataDir });
      const cluster = /--initial-cluster=(\S+)/.exec(message)?.[1] ?? "";
      assert.deepEqual(cluster.split(",").toSorted(), etcd.initialCluster.split(",").toSorted());
      assert.match(message, /ends at entry [1-9]\d*\. Take that of the member with the highest/);
      assert.ok(message.includes(`this same file for ${etcd.member(1).name},`), message);
    } finally {
      await etcd.stop();
    }
  });
});
