// @always
/** A restore that is killed: no member starts from what it left, and running it again completes it. */
import assert from "node:assert/strict";
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { databaseOf, exampleMachine, scratch, withDigest } from "../support/fixtures/offline.ts";
import { MAIN } from "../support/cluster.ts";

const URL_FLAGS = ["listen-client", "advertise-client", "listen-peer", "initial-advertise-peer"];
const ADDRESSES = URL_FLAGS.map((name) => `--${name}-urls=http://127.0.0.1:0`);

function run(...args: readonly string[]): {
  status: number | null;
  stdout: string;
  stderr: string;
} {
  const { status, stdout, stderr } = spawnSync(process.execPath, [MAIN, ...args], {
    timeout: 60_000,
  });
  return { status, stdout: stdout.toString(), stderr: stderr.toString() };
}

describe("a restore that is killed", async () => {
  const snapshot = withDigest(await databaseOf(await exampleMachine()));

  for (const entry of ["RESTORING", "store.0"]) {
    it(`when ${entry} exists can be run again, and until then no member starts`, async () => {
      using folder = scratch();
      const [file, dataDir] = [join(folder.path, "snapshot.db"), join(folder.path, "data")];
      writeFileSync(file, snapshot);
      const restore = ["snapshot", "restore", file, `--data-dir=${dataDir}`, "--keep-revision"];

      const child = spawn(process.execPath, [MAIN, ...restore], { stdio: "ignore" });
      const ended = once(child, "exit");
      while (
        (child.exitCode ?? child.signalCode) === null &&
        !existsSync(join(dataDir, "member", entry))
      )
        await new Promise((resolve) => setTimeout(resolve, 1));
      child.kill("SIGKILL");
      assert.deepEqual(await ended, [null, "SIGKILL"]);

      const start = run(`--data-dir=${dataDir}`, ...ADDRESSES);
      assert.equal(start.status, 2);
      assert.match(start.stderr, /a restore was interrupted/);
      const other = join(folder.path, "log of another member");
      mkdirSync(other);
      writeFileSync(join(other, "vote"), "x");
      const wrong = run(...restore, `--wal-dir=${other}`);
      assert.equal(wrong.status, 2);
      assert.match(wrong.stderr, /is not empty/);
      assert.deepEqual(readdirSync(other), ["vote"]);
      const again = run(...restore);
      assert.equal(again.status, 0, again.stderr);
      const hashes = [file, `--data-dir=${dataDir}`].map((from) => run("hashkv", from).stdout);
      assert.equal(hashes[0], hashes[1]);
    });
  }
});
