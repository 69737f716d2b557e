// @needs root
/** An administrator runs commands as root, but the member runs as a user of its own, which must be able to use every file. */
import assert from "node:assert/strict";
import {
  chmodSync,
  chownSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { dirname, join } from "node:path";
import { describe, it } from "node:test";
import { gunzipSync } from "node:zlib";
import { commandOf } from "../support/cluster.ts";
import { scratch } from "../support/fixtures/offline.ts";
import { MachineFixture } from "../support/fixtures/state-machine.ts";
import { StoredHistory } from "../support/stored-archive.ts";
import { run, Running, succeed, until } from "../support/tools.ts";

const USER = 4242;
const quorate = (...args: readonly string[]): string[] => [...commandOf("quorate"), ...args];

/** Creates the user's empty directories, and a snapshot with a later log that only root can read. */
async function machine() {
  const folder = scratch();
  chmodSync(folder.path, 0o755);
  const [data, wal, secret] = ["data", "wal", "secret"].map((name) => join(folder.path, name));
  for (const path of [data, wal, secret]) mkdirSync(path, { mode: 0o700 });
  for (const path of [data, wal]) chownSync(path, USER, USER);
  const history = new StoredHistory(secret, "kv", await MachineFixture.open(), Date.now());
  history.write(3);
  const stored = join(secret, await history.snapshot(), "snapshot.db.gz");
  const snapshot = join(secret, "snapshot.db");
  writeFileSync(snapshot, gunzipSync(readFileSync(stored)), { mode: 0o600 });
  const log = dirname(history.write(2));
  const restore = (...flags: readonly string[]): Promise<string> =>
    succeed(quorate("snapshot", "restore", snapshot, `--data-dir=${data}`, ...flags));
  const ofRoot = (): Promise<string> =>
    succeed(["find", data, wal, "-uid", "0", "-o", "-gid", "0"]);
  return { ...folder, data, wal, secret, log, restore, ofRoot };
}

describe("root leaves no file of its own in another user's directories", () => {
  it("after a restore from files that only root can read", async () => {
    using at = await machine();
    const printed = await at.restore(`--wal-dir=${at.wal}`, `--log=${at.log}`, "--keep-revision");
    assert.match(printed, /, 6\n$/);
    assert.equal(await at.ofRoot(), "");
  });

  it("after any command on a stopped member", async () => {
    using at = await machine();
    await at.restore();
    await succeed(["chown", "-R", `${USER}:${USER}`, at.data]);
    const [dataDir, copy] = [`--data-dir=${at.data}`, join(at.secret, "copy")];
    for (const args of [
      ["hashkv", dataDir],
      ["wal", "verify", dataDir],
      ["ctl", "defrag", dataDir],
      ["snapshot", "extract", at.data],
      ["snapshot", "restore", at.data, `--data-dir=${copy}`],
      ["revert", dataDir],
    ]) {
      await succeed(quorate(...args));
      assert.equal(await at.ofRoot(), "", args.join(" "));
    }
    assert.equal(statSync(copy).uid, 0);
  });

  it("if a command fails or is killed", async () => {
    using at = await machine();
    await at.restore(`--wal-dir=${at.wal}`);
    await succeed(["chown", "-R", `${USER}:${USER}`, at.data, at.wal]);
    const revert = quorate("revert", `--data-dir=${at.data}`, `--wal-dir=${at.wal}`);

    // A limit on the size of files makes its writes fail.
    assert.match((await run(["prlimit", "--fsize=16384", ...revert])).stderr, /EFBIG/);
    assert.equal(await at.ofRoot(), "");

    const runs = join(at.data, "member", "RUNS");
    const changedMs = (): number | undefined => statSync(runs, { throwIfNoEntry: false })?.mtimeMs;
    const beforeMs = changedMs();
    const running = new Running(revert);
    const isWriting = (): boolean => changedMs() !== beforeMs;
    await until("the command writes", 60_000, isWriting, 1);
    running.child.kill("SIGKILL");
    await running.finished;
    assert.equal(await at.ofRoot(), "");
  });
});

describe("root", () => {
  it("does not write through a link to a file that the user cannot write", async () => {
    using at = await machine();
    await at.restore();
    const target = join(at.secret, "precious");
    writeFileSync(target, "root's");
    symlinkSync(target, join(at.data, "member", "RUNS.new"));
    await succeed(["chown", "-hR", `${USER}:${USER}`, at.data]);
    await run(quorate("hashkv", `--data-dir=${at.data}`));
    assert.deepEqual([readFileSync(target, "utf8"), statSync(target).uid], ["root's", 0]);
  });

  it("does not restore through a user's link into a directory of its own", async () => {
    using at = await machine();
    const [link, target] = [join(at.data, "link"), join(at.secret, "empty")];
    mkdirSync(target);
    symlinkSync(target, link);
    await succeed(["chown", "-h", `${USER}`, link]);
    await assert.rejects(at.restore(`--data-dir=${link}`), /belongs to user 4242/);
    assert.deepEqual(readdirSync(target), []);
  });

  it("stays root for a member that runs as root in a user's directory", async () => {
    using at = await machine();
    await succeed(["chown", "0:0", at.data]);
    await at.restore();
    const hashkv = quorate("hashkv", `--data-dir=${at.data}`);
    const hash = await succeed(hashkv);
    for (const path of [at.data, join(at.data, "member")]) chownSync(path, USER, USER);
    assert.equal(await succeed(hashkv), hash);
  });
});

it("root without capabilities, as in a hardened container, restores into a volume that is open to all", async () => {
  using at = await machine();
  chmodSync(at.data, 0o777);
  const restore = quorate(
    "snapshot",
    "restore",
    join(at.secret, "snapshot.db"),
    `--data-dir=${at.data}`,
  );
  await succeed(["setpriv", "--bounding-set=-all", "--inh-caps=-all", ...restore]);
});
