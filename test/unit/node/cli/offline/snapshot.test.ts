// @slow
/** The commands that check, hash and restore snapshot files. */
import assert from "node:assert/strict";
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { commandLine } from "../../../../../node/cli/base/greeting.ts";
import { readProgress } from "../../../../../node/server/boot/boot-disk.ts";
import { ENDED_BY_SIGNAL } from "../../../../../node/cli/base/command-io.ts";
import { etcdRevisionOf } from "../../../../../src/etcd-files/layout.ts";
import { DataDir } from "../../../../../node/replica/storage/data-dir.ts";
import { logMetadata } from "../../../../../node/replica/storage/read-only-log.ts";
import { Bucket } from "../../../../../src/backend/buckets.ts";
import { LevelBackend } from "../../../../../src/backend/level.ts";
import { toRecordKey, toRecordValue } from "../../../../../src/backend/record.ts";
import { emptyTotals, encodeState, STATE_KEY } from "../../../../../src/backend/state.ts";
import { QuorateError } from "../../../../../src/base/errors.ts";
import { LogDisk } from "../../../../model/simulation/log-device.ts";
import { recordedFormat, valueFiles } from "../../../../support/store-format.ts";
import { command, type CommandOutcome } from "../../../../support/command-io.ts";
import {
  databaseOf,
  exampleMachine,
  scratch,
  withDigest,
} from "../../../../support/fixtures/offline.ts";
import { MachineFixture } from "../../../../support/fixtures/state-machine.ts";
import { append, openOn, run } from "../../../../model/simulation/wal-harness.ts";

const example = await exampleMachine();
const database = await databaseOf(example);
const { revision, compactRevision } = example.machine.store;
const hash = await example.hash();

/** A snapshot file in a new folder, and the data directory for its restore. */
function place(bytes: Buffer): { readonly file: string; readonly dataDir: string } & Disposable {
  const folder = scratch();
  const file = join(folder.path, "snapshot.db");
  writeFileSync(file, bytes);
  return {
    file,
    dataDir: join(folder.path, "data"),
    [Symbol.dispose]: () => folder[Symbol.dispose](),
  };
}

function restore(
  { file, dataDir }: { readonly file: string; readonly dataDir: string },
  ...flags: readonly string[]
): Promise<CommandOutcome> {
  return command(["snapshot", "restore", file, `--data-dir=${dataDir}`, ...flags]);
}

async function json(...args: readonly string[]): Promise<Readonly<Record<string, unknown>>> {
  const { code, stdout, stderr } = await command([...args, "-o", "json"]);
  assert.equal(code, 0, stderr);
  return JSON.parse(stdout) as Record<string, unknown>;
}

describe("quorate snapshot", () => {
  it("status prints revision, live keys, size and version in every format", async () => {
    using at = place(withDigest(database));
    const found = await json("snapshot", "status", at.file);
    const { keyCount } = example.machine.store;
    assert.deepEqual(
      { ...found, hash: typeof found["hash"] },
      {
        hash: "number",
        revision,
        totalKey: keyCount,
        totalSize: database.length,
        version: "3.7.0",
      },
    );
    const { stdout } = await command(["snapshot", "status", at.file, "--write-out=table"]);
    assert.match(stdout, /^┌─+┬.*\n│ +HASH +│ REVISION │ TOTAL KEYS │ TOTAL SIZE │ VERSION │\n/);
    const simple = await command(["snapshot", "status", at.file]);
    assert.match(simple.stdout, /^[0-9a-f]+, \d+, \d+, \d+ kB, 3\.7\.0\n$/);
  });

  it("accepts long flags with one dash, as Go programs do", async () => {
    using at = place(withDigest(database));
    const { code, stdout } = await command(["hashkv", at.file, "-write-out=json"]);
    assert.deepEqual([code, JSON.parse(stdout).hash], [0, hash]);
  });

  it("hashkv prints the member's hash for the file and for a restored data directory", async () => {
    using at = place(withDigest(database));
    const expected = { hash, hashRevision: revision, compactRevision };
    assert.deepEqual(await json("hashkv", at.file), expected);
    assert.equal((await restore(at, "--keep-revision")).code, 0);
    assert.deepEqual(await json("hashkv", `--data-dir=${at.dataDir}`), expected);
    const old = await json("hashkv", at.file, "--rev=250");
    assert.deepEqual(await json("hashkv", `--data-dir=${at.dataDir}`, "--rev=250"), old);
    const early = await command(["hashkv", at.file, "--rev=10"]);
    assert.deepEqual([early.code, early.stdout], [2, ""]);
    assert.match(early.stderr, /--rev=10 was compacted/);
  });

  it("restore creates the same ids from the same file, unless --bump-revision, the token or --incarnation differs", async () => {
    const ids = async (...flags: readonly string[]): Promise<string> => {
      using at = place(withDigest(database));
      const found = await json(
        "snapshot",
        "restore",
        at.file,
        `--data-dir=${at.dataDir}`,
        "--min-revision=0",
        ...flags,
      );
      return `${String(found["clusterId"])}/${String(found["memberId"])}`;
    };
    const first = await ids();
    assert.equal(await ids(), first);
    const bumped = await ids("--bump-revision=1000", "--mark-compacted");
    const named = await ids("--initial-cluster-token=other");
    const again = await ids("--incarnation=2");
    assert.equal(await ids("--incarnation=1"), first);
    assert.equal(new Set([first, bumped, named, again]).size, 4);
  });

  it("restore with --bump-revision raises the last revision, and compacts all older ones", async () => {
    using at = place(withDigest(database));
    const { code, stderr } = await restore(at, "--bump-revision=1000", "--min-revision=0");
    assert.equal(code, 0, stderr);
    const found = await json("hashkv", `--data-dir=${at.dataDir}`);
    assert.equal(found["hashRevision"], revision + 1000);
    assert.equal(found["compactRevision"], revision + 1000);
  });

  it("restore with --incarnation sets the recovery epoch, so that the new member is not fenced", async () => {
    const incarnation = async (...flags: readonly string[]): Promise<number> => {
      using at = place(withDigest(database));
      assert.equal((await restore(at, ...flags)).code, 0);
      return new DataDir(at.dataDir, null).readIdentity().fenceIncarnation;
    };
    assert.equal(await incarnation(), 1);
    assert.equal(await incarnation("--incarnation=7"), 7);
  });

  it("the log of a restored member is valid and starts after the restored entry", async () => {
    using at = place(withDigest(database));
    await restore(at);
    const log = await json("wal", "verify", `--data-dir=${at.dataDir}`);
    assert.deepEqual([log["firstIndex"], log["lastIndex"], log["tornBytes"]], [2, 1, 0]);
    const wal = join(at.dataDir, "member", "wal");
    const [segment = ""] = readdirSync(wal).filter((name) => name.endsWith(".wal"));
    const bytes = readFileSync(join(wal, segment));
    bytes[20] = (bytes[20] ?? 0) ^ 1;
    writeFileSync(join(wal, segment), bytes);
    const { code, stderr } = await command(["wal", "verify", `--data-dir=${at.dataDir}`]);
    assert.equal(code, 1);
    assert.match(stderr, new RegExp(`^quorate wal: [^\\n]*${segment}[^\\n]*\\n$`));
  });

  it("a gap in the log is damage only if the store lacks the entries before it", async () => {
    using at = place(withDigest(database));
    await restore(at);
    const dataDir = new DataDir(at.dataDir, null);
    const identity = dataDir.readIdentity();
    const disk = new LogDisk();
    const { wal } = await openOn(disk, { metadata: logMetadata(identity) });
    for (let index = 1; index <= 30; index++) await append(wal, run(index, index + 1, 1));
    await wal.close();
    dataDir.dropLog();
    disk.files.delete("0000000000000002.wal");
    for (const [name, bytes] of disk.files) writeFileSync(join(dataDir.wal, name), bytes);
    const verify = ["wal", "verify", `--data-dir=${at.dataDir}`];
    const { code, stderr } = await command(verify);
    assert.equal(code, 1);
    assert.match(stderr, /the log file before it is missing/);

    const store = await LevelBackend.open(dataDir.storePath());
    const key = toRecordKey(Bucket.meta, STATE_KEY);
    const value = toRecordValue(key, encodeState(30, 1, emptyTotals()));
    await store.commit([{ type: "put", key, value }]);
    await store.flush();
    await store.close();
    assert.equal((await json(...verify))["lastIndex"], 30);
    assert.equal(readProgress(dataDir, identity).lastIndex, 30);
  });
});

describe("quorate snapshot restore", () => {
  it("accepts an empty directory, and creates the log in --wal-dir", async () => {
    using at = place(withDigest(database));
    const logDir = join(at.dataDir, "..", "log");
    mkdirSync(at.dataDir);
    const outcome = await restore(at, `--wal-dir=${logDir}`, "--keep-revision");
    assert.equal(outcome.code, 0, outcome.stderr);
    assert.equal(existsSync(join(at.dataDir, "member", "wal")), false);
    const dirs = [`--data-dir=${at.dataDir}`, `--wal-dir=${logDir}`];
    assert.equal((await json("wal", "verify", ...dirs))["firstIndex"], 2);
    assert.equal((await json("hashkv", ...dirs))["hash"], hash);
    const again = join(at.dataDir, "..", "again");
    const taken = await restore({ file: at.file, dataDir: again }, `--wal-dir=${logDir}`);
    assert.equal(taken.code, 2);
    assert.match(taken.stderr, /--wal-dir=.* is not empty/);
    assert.equal(existsSync(again), false);
  });
});

describe("quorate snapshot restore", () => {
  it("writes store format 2 with value files, and warns that --store-format has no effect", async () => {
    using at = place(withDigest(database));
    const { code, stderr } = await restore(at, "--keep-revision", "--store-format=1");
    assert.equal(code, 0, stderr);
    assert.match(stderr, /ignores --store-format/);
    assert.equal(recordedFormat(at.dataDir), 2);
    assert.notDeepEqual(valueFiles(at.dataDir), []);
    assert.equal((await json("hashkv", `--data-dir=${at.dataDir}`))["hash"], hash);
  });

  it("accepts the database file of an etcd data directory up to 3.7, but no newer one", async () => {
    for (const version of ["", "3.6.0", "3.7.0"]) {
      using at = place(await databaseOf(example, version));
      const { code, stderr } = await restore(at, "--skip-hash-check", "--keep-revision");
      assert.equal(code, 0, stderr);
      assert.equal((await json("hashkv", `--data-dir=${at.dataDir}`))["hash"], hash);
    }
    using at = place(await databaseOf(example, "3.8.0"));
    const { code, stderr } = await restore(at, "--skip-hash-check");
    assert.equal(code, 2);
    assert.match(stderr, /storage version 3\.8\.0, this release reads up to 3\.7/);
    assert.equal(existsSync(at.dataDir), false);
  });
});

describe("quorate snapshot restore rejects, and writes nothing", () => {
  it("a revision that only etcd supports, without calling it damage", async () => {
    const high = Buffer.from(database);
    const lastKeyAt = high.lastIndexOf(etcdRevisionOf(revision));
    high.writeBigInt64BE(2n ** 56n, lastKeyAt);
    using at = place(withDigest(high));
    const { code, stderr } = await restore(at);
    assert.equal(code, 2);
    assert.match(stderr, /revision 72057594037927936, .* up to 9007199254740991/);
    assert.doesNotMatch(stderr, /damaged/);
    assert.equal(existsSync(at.dataDir), false);
  });

  const foreign = Buffer.alloc(8192, 1);
  const altered = Buffer.from(database);
  altered[9000] = (altered[9000] ?? 0) ^ 1;
  // The head of a page in the middle, so that a restore has written records before it finds the damage.
  let page = Math.floor(database.indexOf("value 250") / 4096);
  while (database.readBigUInt64LE(page * 4096) !== BigInt(page)) page--;
  const broken = Buffer.from(database).fill(0xff, page * 4096, page * 4096 + 16);
  const cases: readonly (readonly [string, Buffer, number, RegExp, readonly string[]])[] = [
    ["a file that was cut off", withDigest(database).subarray(0, 9000), 1, /cut off/, []],
    ["a file without a checksum", database, 2, /no checksum at its end.*--skip-hash-check/, []],
    [
      "a file that was altered",
      Buffer.concat([altered, withDigest(database).subarray(-32)]),
      1,
      /modified/,
      [],
    ],
    [
      "an intact database with a wrong checksum",
      Buffer.concat([database, Buffer.alloc(32)]),
      1,
      /modified/,
      [],
    ],
    ["a damaged page under a right checksum", withDigest(broken), 1, /damaged.*page/, []],
    ["a damaged page with --skip-hash-check", broken, 1, /damaged.*page/, ["--skip-hash-check"]],
    ["a file that is not a database", withDigest(foreign), 1, /not an etcd database/, []],
    ["an empty file", Buffer.alloc(0), 1, /not an etcd database/, []],
    [
      "a member that is not in the cluster",
      withDigest(database),
      2,
      /--initial-cluster does not include/,
      ["--initial-cluster=b=http://127.0.0.1:1"],
    ],
    [
      "an unknown flag",
      withDigest(database),
      2,
      /unknown flag --nam: did you mean --name\?/,
      ["--nam=x"],
    ],
  ];
  for (const [what, bytes, code, reason, flags] of cases) {
    it(what, async () => {
      using at = place(bytes);
      const outcome = await restore(at, ...flags);
      assert.match(outcome.stderr, reason);
      assert.match(outcome.stderr, /^quorate snapshot: [^\n]+\n$/);
      assert.deepEqual([outcome.code, outcome.stdout], [code, ""]);
      assert.equal(existsSync(at.dataDir), false);
    });
  }

  it("a second delete of a key, also by the commands that only read", async () => {
    const fixture = await MachineFixture.open();
    for (const key of ["twice-a", "twice-b"]) fixture.put(key);
    for (const key of ["twice-a", "twice-b"]) fixture.deleteRange(key);
    const bytes = await databaseOf(fixture);
    bytes.write("twice-a", bytes.lastIndexOf("twice-b"));
    using at = place(withDigest(bytes));
    assert.match((await restore(at)).stderr, /it deletes a key that does not exist/);
    assert.equal(existsSync(at.dataDir), false);
    for (const words of [["snapshot", "status"], ["snapshot", "usage"], ["hashkv"]])
      assert.match((await command([...words, at.file])).stderr, /revision 5 deletes a deleted key/);
  });

  it("a directory that holds something, which is left as it is", async () => {
    using at = place(withDigest(database));
    mkdirSync(at.dataDir);
    writeFileSync(join(at.dataDir, "mine"), "x");
    const { code, stderr } = await restore(at);
    assert.equal(code, 2);
    assert.match(stderr, /is not empty/);
    assert.deepEqual(readdirSync(at.dataDir), ["mine"]);
  });

  it("a file that does not exist", async () => {
    using at = place(Buffer.alloc(0));
    const { code, stderr } = await command(["snapshot", "restore", `${at.file}.no`]);
    assert.equal(code, 2);
    assert.match(stderr, /does not exist\n$/);
  });

  it("to continue after a signal, and deletes its files", async () => {
    using at = place(withDigest(database));
    const signal = AbortSignal.abort(new QuorateError("cancelled", "ended by SIGINT"));
    const args = ["snapshot", "restore", at.file, `--data-dir=${at.dataDir}`];
    const { code, stderr } = await command(args, { signal });
    assert.deepEqual([code, stderr], [ENDED_BY_SIGNAL, ""]);
    assert.equal(existsSync(at.dataDir), false);
  });
});

describe("quorate snapshot restore reports", () => {
  it("a command to start a member whose peer URL has the usual port of its scheme", async () => {
    using at = place(withDigest(database));
    const url = "https://a.example:443";
    const flags = [`--initial-cluster=default=${url}`, `--initial-advertise-peer-urls=${url}`];
    const { code, stderr } = await restore(at, ...flags);
    assert.equal(code, 0, stderr);
    assert.match(stderr, /--listen-peer-urls=https:\/\/0\.0\.0\.0:443 /);
    assert.match(stderr, /--advertise-client-urls=https:\/\/a\.example:442 /);
  });

  it("a command with TLS for clients and peers if a peer URL has TLS", async () => {
    using at = place(withDigest(database));
    const url = "https://10.0.0.1:2380";
    const flags = [`--initial-cluster=default=${url}`, `--initial-advertise-peer-urls=${url}`];
    const { code, stderr } = await restore(at, ...flags);
    assert.equal(code, 0, stderr);
    assert.deepEqual(stderr.split("\n").slice(-4), [
      `  ${commandLine([])} --name=default --data-dir=${at.dataDir} --listen-peer-urls=${url} ` +
        "--listen-client-urls=https://10.0.0.1:2379 --advertise-client-urls=https://10.0.0.1:2379 " +
        "--cert-file=CERT --key-file=KEY --trusted-ca-file=CA " +
        "--peer-cert-file=CERT --peer-key-file=KEY --peer-trusted-ca-file=CA",
      "",
      "Replace CERT, KEY, and CA with the files of the member's certificate, its key, and your CA.",
      "",
    ]);
  });

  it("each setting, which of them are defaults, and how to start the member", async () => {
    using at = place(withDigest(database));
    const { code, stdout, stderr } = await restore(
      at,
      "--name=a",
      "--keep-revision",
      "--initial-cluster=a=http://10.0.0.1:2380,b=http://10.0.0.2:2380",
      "--initial-advertise-peer-urls=http://10.0.0.1:2380",
    );
    assert.equal(code, 0, stderr);
    const [directory, cluster, member, last] = stdout.trimEnd().split(", ");
    assert.deepEqual([directory, Number(last)], [at.dataDir, revision], "a line for scripts");
    assert.deepEqual(stderr.split("\n"), [
      `Restored revision ${revision} for member ${member} of the new cluster ${cluster}:`,
      "",
      "  name             a",
      `  data directory   ${at.dataDir}`,
      "  peer URLs        http://10.0.0.1:2380",
      "  cluster          a=http://10.0.0.1:2380,b=http://10.0.0.2:2380",
      "  cluster's token  etcd-cluster (default)",
      "",
      "Restore the same file for b, with the same --initial-cluster, if you have not already.",
      "Start this member:",
      "",
      `  ${commandLine([])} --name=a --data-dir=${at.dataDir} --listen-peer-urls=http://10.0.0.1:2380 ` +
        "--listen-client-urls=http://10.0.0.1:2379 --advertise-client-urls=http://10.0.0.1:2379",
      "",
    ]);
  });
});
