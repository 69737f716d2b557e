// @slow
/** When a member cannot be opened, the error says what to do. Once the cause is gone, the next start finds all data. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import {
  chmodSync,
  chownSync,
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statfsSync,
  statSync,
  truncateSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";

import { replayLog } from "../../../../../node/replica/storage/replay-log.ts";
import { loadConfig } from "../../../../../node/base/config/config.ts";
import { explainDisk } from "../../../../../node/replica/storage/disk-error.ts";
import { quietOptions } from "../../../../../node/server/boot/quiet-options.ts";
import { type Opened, openMember } from "../../../../../node/server/boot/open-member.ts";
import { putRequest } from "../../../../../src/api/gen/kv.ts";
import { QuorateError } from "../../../../../src/base/errors.ts";
import { EntryKind, type Index, makeEntry, type Term } from "../../../../../src/raft/types.ts";
import { entryData } from "../../../../support/fixtures/state-machine.ts";
import { mountSmall } from "../../../../support/small-disk.ts";

const KEYS = 20;
const NOBODY = 65_534;
const home = mkdtempSync(join(tmpdir(), "quorate-opening-"));
/** A member with data. The tests work on copies. */
const made = join(home, "made");
let copies = 0;

async function open(dataDir: string, ...flags: readonly string[]): Promise<Opened> {
  const args = [`--data-dir=${dataDir}`, "--wal-segment-bytes=4194304", ...flags];
  return await openMember(quietOptions(loadConfig(args, {})).options);
}

async function close(opened: Opened): Promise<void> {
  try {
    await opened.machine.close();
  } finally {
    await opened.wal.close();
    opened.lastRun.onShutdown();
    await opened.unlock();
  }
}

/** Opens the member as a start does. Resolves with the number of its keys. */
async function keysOf(dataDir: string, ...flags: readonly string[]): Promise<number> {
  const opened = await open(dataDir, ...flags);
  await replayLog(opened.machine, opened.wal, opened.hardState.commit, null);
  const { keyCount } = opened.machine.store;
  await close(opened);
  return keyCount;
}

/** Resolves with the error message. Fails if the member opens. */
async function refusal(dataDir: string, ...flags: readonly string[]): Promise<string> {
  try {
    await close(await open(dataDir, ...flags));
  } catch (error) {
    assert.ok(error instanceof QuorateError, String(error));
    return error.message;
  }
  return assert.fail(`${dataDir} was opened`);
}

async function fill(dataDir: string, ...flags: readonly string[]): Promise<void> {
  const opened = await open(dataDir, ...flags);
  const entries = Array.from({ length: KEYS }, (_, at) => {
    const value = putRequest({ key: Buffer.from(`k${at}`), value: Buffer.alloc(100, at) });
    return makeEntry(
      1 as Term,
      (at + 2) as Index,
      EntryKind.normal,
      entryData(at + 2, { kind: "put", value }),
    );
  });
  const hardState = { ...opened.hardState, commit: (KEYS + 1) as Index };
  await new Promise<void>((resolve) => opened.wal.append(entries, hardState, resolve));
  await close(opened);
}

function copyOf(path: string): string {
  const copy = join(home, `copy-${copies++}`);
  cpSync(path, copy, { recursive: true });
  return copy;
}

/** Runs `work` as a user without access to root's files. */
async function asNobody<T>(work: () => Promise<T>): Promise<T> {
  if (process.geteuid?.() !== 0) return await work();
  process.seteuid?.(NOBODY);
  try {
    return await work();
  } finally {
    process.seteuid?.(0);
  }
}

function remount(path: string, option: string): void {
  const { status, stderr } = spawnSync("mount", ["-o", `remount,${option}`, path]);
  assert.equal(status, 0, stderr.toString());
}

before(async () => await fill(made));
after(() => rmSync(home, { recursive: true, force: true }));

describe("opening a member on a failing file system", () => {
  it("reports a lack of inodes for each new file, and succeeds once there are enough", async (context) => {
    const disk = mountSmall(64);
    if (typeof disk === "string") return context.skip(disk);
    using mounted = disk;
    const fresh = join(mounted.path, "fresh");
    const kept = join(mounted.path, "kept");
    cpSync(made, kept, { recursive: true });
    for (const [path, keys] of [
      [kept, KEYS],
      [fresh, 0],
    ] as const) {
      const refused = new Set<string>();
      for (let more = 1; ; more++) {
        assert.ok(more < 60, [...refused].join("\n"));
        const { files, ffree } = statfsSync(mounted.path);
        remount(mounted.path, `nr_inodes=${files - ffree + more}`);
        const found = await keysOf(path).catch(
          (error: unknown) => QuorateError.from(error).message,
        );
        if (typeof found === "string") {
          assert.match(found, /^no inode is left on the disk of .*: remove files .*ENOSPC/);
          refused.add(found);
          continue;
        }
        assert.equal(found, keys);
        break;
      }
      assert.ok(refused.size > 1, [...refused].join("\n"));
    }
  });

  it("reports a lack of space at each step, and succeeds once there is enough", async (context) => {
    const disk = mountSmall(20);
    if (typeof disk === "string") return context.skip(disk);
    using mounted = disk;
    const ballast = join(mounted.path, "ballast");
    const fresh = join(mounted.path, "fresh");
    const kept = join(mounted.path, "kept");
    cpSync(made, kept, { recursive: true });
    for (const [path, keys] of [
      [kept, KEYS],
      [fresh, 0],
    ] as const) {
      let refused = 0;
      for (const kibibytes of [0, 4, 12, 20, 1000, 4104, 4140]) {
        writeFileSync(ballast, "");
        spawnSync("sh", ["-c", `cat /dev/zero >"$0" 2>&1`, ballast]);
        truncateSync(ballast, Math.max(0, statSync(ballast).size - kibibytes * 1024));
        const found = await keysOf(path).catch(
          (error: unknown) => QuorateError.from(error).message,
        );
        rmSync(ballast);
        if (typeof found === "number") {
          assert.equal(found, keys);
          continue;
        }
        // Some sizes are enough to open the member, but not for the writes when it is closed.
        assert.match(
          found,
          /^no space is left on the disk of .*: free some|^Could not flush .*[Nn]o space/,
        );
        if (found.startsWith("Could")) continue;
        refused++;
      }
      assert.ok(refused > 0);
      assert.equal(await keysOf(path), keys);
    }
  });

  it("reports a read-only file system", async (context) => {
    const disk = mountSmall(16);
    if (typeof disk === "string") return context.skip(disk);
    using mounted = disk;
    const kept = join(mounted.path, "kept");
    cpSync(made, kept, { recursive: true });
    remount(mounted.path, "ro");
    for (const path of [kept, join(mounted.path, "fresh")]) {
      assert.match(await refusal(path), /is read-only: mount it for writing/);
    }
    remount(mounted.path, "rw");
    assert.equal(await keysOf(kept), KEYS);
  });

  it("names the user that lacks permission, and never takes an unreadable member for a new one", async () => {
    const path = copyOf(made);
    chmodSync(home, 0o755);
    chmodSync(path, 0o755);
    for (const [part, mode] of [
      ["member", 0o000],
      ["member/IDENTITY", 0o000],
      ["member/wal", 0o000],
      ["member/store.0", 0o500],
      ["member/LOCK", 0o500],
    ] as const) {
      const own = copyOf(path);
      if (process.geteuid?.() === 0) {
        for (const name of ["", ...readdirSync(own, { recursive: true, encoding: "utf8" })]) {
          chownSync(join(own, name), NOBODY, NOBODY);
        }
      }
      chmodSync(join(own, part), mode);
      const message = await asNobody(() => refusal(own));
      assert.match(
        message,
        /^user \d+ has no permission to use .*: change its owner or mode/,
        part,
      );
      chmodSync(join(own, part), 0o700);
      assert.equal(await asNobody(() => keysOf(own)), KEYS, part);
    }
  });

  it("names the path if it is a file instead of a directory, or too long", async () => {
    const file = join(home, "file");
    writeFileSync(file, "");
    const inhabited = join(home, "with-file");
    mkdirSync(inhabited);
    writeFileSync(join(inhabited, "member"), "");
    const below = join(file, "below");
    for (const path of [file, below, inhabited]) {
      assert.match(
        await refusal(path),
        /it or one of its parents is a file: choose another directory/,
      );
    }
    assert.match(await refusal(join(home, "d"), `--wal-dir=${file}`), /file must be a directory, /);
    assert.match(
      await refusal(join(home, "n".repeat(300))),
      /path .* is too long for the file system: choose a shorter/,
    );
  });

  it("names the limit to raise if too many files are open", () => {
    const script = [
      `import { quietOptions } from ${JSON.stringify(new URL("../../../../../node/server/boot/quiet-options.ts", import.meta.url))};`,
      `import { loadConfig } from ${JSON.stringify(new URL("../../../../../node/base/config/config.ts", import.meta.url))};`,
      `import { openMember } from ${JSON.stringify(new URL("../../../../../node/server/boot/open-member.ts", import.meta.url))};`,
      `import { openSync } from "node:fs";`,
      `const config = loadConfig(["--data-dir=" + process.argv[1]], {});`,
      `for (let at = Number(process.argv[2]); at < 100; at = openSync("/dev/null", "r") + 1);`,
      `await openMember(quietOptions(config).options).catch((error) => console.log(error.message));`,
      `process.exit();`,
    ].join("\n");
    const path = copyOf(made);
    const { stdout, stderr } = spawnSync(
      "sh",
      [
        "-c",
        'ulimit -n 103 && exec "$@"',
        "sh",
        process.execPath,
        "--input-type=module",
        "-e",
        script,
        path,
        "0",
      ],
      { encoding: "utf8" },
    );
    assert.match(
      stdout,
      /^this process has too many open files .*: raise its limit \(ulimit -n/,
      stderr,
    );
  });

  it("explains errors of LevelDB, and leaves unknown errors and damage as they are", () => {
    const explained = (text: string): string => {
      const inner = new Error(text);
      const outer = new Error("Database failed to open", { cause: inner });
      return QuorateError.from(explainDisk(outer, "/data")).message;
    };
    assert.match(
      explained("IO error: lock /data/LOCK: No locks available"),
      /^the file system of \/data\/LOCK cannot lock files: use a local disk/,
    );
    assert.match(
      explained("IO error: /data/000005.ldb: Input/output error"),
      /^the disk failed to read or write \/data\/000005.ldb/,
    );
    assert.match(
      explained("IO error: /data/x: Stale file handle"),
      /no longer responds: mount it again/,
    );
    assert.equal(explained("another matter"), "Database failed to open");
    const damage = new QuorateError(
      "corruption",
      "a block is damaged",
      new Error("IO error: /x: Input/output error"),
    );
    assert.equal(explainDisk(damage, "/data"), damage);
  });
});

describe("opening a member with missing or damaged files", () => {
  it("names the disk that is not mounted, and writes nothing to its mount point", async () => {
    const mount = join(home, "log-disk");
    const wal = join(mount, "wal");
    const path = join(home, "log-elsewhere");
    await fill(path, `--wal-dir=${wal}`);
    renameSync(mount, `${mount}.away`);
    mkdirSync(mount);
    assert.match(
      await refusal(path, `--wal-dir=${wal}`),
      /holds no log, .*: mount its disk or correct --wal-dir.* have a quorum/,
    );
    assert.deepEqual(readdirSync(mount), []);
    rmSync(mount, { recursive: true });
    renameSync(`${mount}.away`, mount);
    renameSync(path, `${path}.away`);
    assert.match(
      await refusal(path, `--wal-dir=${wal}`),
      /data directory is missing: mount its disk or correct --data-dir/,
    );
    rmSync(path, { recursive: true });
    renameSync(`${path}.away`, path);
    assert.equal(await keysOf(path, `--wal-dir=${wal}`), KEYS);
  });

  it("starts from the beginning after an interrupted first start, even with another name", async () => {
    const path = join(home, "unfinished");
    await close(await open(path));
    for (const gone of ["IDENTITY", "FORMAT", "PEERS", "RUNS"]) rmSync(join(path, "member", gone));
    assert.equal(await keysOf(path, "--name=other", "--initial-cluster-token=other"), 0);
  });

  it("keeps the store of a member that has lost its identity, even if its log is not found", async () => {
    const path = copyOf(made);
    const identity = join(path, "member", "IDENTITY");
    renameSync(identity, join(path, "away"));
    for (const flags of [[`--wal-dir=${join(path, "other-log")}`], []])
      assert.match(await refusal(path, ...flags), /IDENTITY is missing, but a member has run/);
    renameSync(join(path, "away"), identity);
    assert.equal(await keysOf(path), KEYS);
  });

  it("recreates a lock that a power cut has damaged, unless another process holds it", async () => {
    const breaks: readonly ((lock: string, names: readonly string[]) => void)[] = [
      (lock) => rmSync(join(lock, "CURRENT")),
      (lock, names) => rmSync(join(lock, names.find((name) => name.startsWith("MANIFEST")) ?? "")),
      (lock, names) => names.forEach((name) => writeFileSync(join(lock, name), "")),
    ];
    for (const damage of breaks) {
      const path = copyOf(made);
      const lock = join(path, "member", "LOCK");
      damage(lock, readdirSync(lock));
      assert.equal(await keysOf(path), KEYS);
      const opened = await open(path);
      damage(lock, readdirSync(lock));
      assert.match(await refusal(path), /is in use by another process/);
      await close(opened);
    }
  });

  it("finds its store if the file STORE is damaged, and deletes none if the one in use is missing", async () => {
    const path = copyOf(made);
    const pointer = join(path, "member", "STORE");
    writeFileSync(pointer, "");
    assert.equal(await keysOf(path), KEYS);
    writeFileSync(pointer, "store.7\n");
    assert.match(await refusal(path), /store\.7 is missing: .*damaged/);
    assert.ok(existsSync(join(path, "member", "store.0", "CURRENT")));
    for (const name of ["FORMAT", "IDENTITY"]) {
      const file = join(path, "member", name);
      const text = readFileSync(file);
      writeFileSync(file, "");
      assert.match(await refusal(path), new RegExp(`${name} is damaged`));
      writeFileSync(file, text);
    }
  });
});
