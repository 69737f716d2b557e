/** A test that hangs must fail, say where, and leave nothing running. */
import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { ROOT } from "../support/scan.ts";
import { type Finished, run, until } from "../support/tools.ts";

const folder = mkdtempSync(join(tmpdir(), "time-limit-"));
after(() => rmSync(folder, { recursive: true, force: true }));

async function awaitEnded(pid: string): Promise<void> {
  assert.match(pid, /^\d+$/);
  await until(`process ${pid} has ended`, 10_000, async () => {
    const { stdout } = await run(["ps", "-o", "stat=", "-p", pid]);
    return /^\s*(Z|$)/.test(stdout);
  });
}

describe("a test file that runs out of time", () => {
  const FILES = {
    leaks: `it("starts a process", () => { spawn("sleep", ["61"]); });`,
    orphans: `it("starts a process", () => {
      const child = spawn("sleep", ["62"], { stdio: "inherit" });
      child.unref();
      require("node:fs").writeFileSync("orphan", String(child.pid));
    });`,
    passes: `it("passes", () => {});`,
    waits: `it("ends", () => {}); it("never ends", () => new Promise(() => setInterval(() => {}, 1000)));`,
  };
  let result: Finished;

  before(async () => {
    const imports = `const { it } = require("node:test"), { spawn } = require("node:child_process");`;
    for (const [name, body] of Object.entries(FILES))
      writeFileSync(join(folder, `${name}.test.js`), `${imports}\n${body}`);
    const options = [
      "--test-concurrency=4",
      `--test-global-setup=${join(ROOT, "test/support/runner/time-limit.ts")}`,
      `--test-reporter=${join(ROOT, "test/support/runner/reporter.ts")}`,
    ];
    // With that variable, the runner would take itself for a test file.
    const command = ["env", "-u", "NODE_TEST_CONTEXT", process.execPath, "--test", ...options];
    result = await run(command, { cwd: folder, env: { TEST_FILE_SECONDS: "8" } });
  });
  after(() => process.kill(Number(readFileSync(join(folder, "orphan"), "utf8"))));

  it("fails the run, but not the other files", () => {
    assert.equal(result.code, 1, result.stderr);
    assert.match(result.stdout, /^ok +passes.test.js: 1 passed,/m);
    assert.match(result.stdout, /^# fail 3$/m);
  });

  it("names the test that has not ended", () => {
    assert.deepEqual(result.stdout.match(/unfinished: .*/g), ["unfinished: never ends"]);
  });

  it("names and ends the processes that it has left running", async () => {
    const [, pid = ""] = /^ +(\d+) .* sleep 61$/m.exec(result.stdout) ?? [];
    await awaitEnded(pid);
  });

  it("says so if an orphan holds its output open", () => {
    assert.match(result.stdout, /at orphans.test.js:1\n.* 8 s; it has exited, but a process/);
  });
});

describe("a program that runs out of time", () => {
  it("ends along with its children", { timeout: 30_000 }, async () => {
    const { stdout, stderr } = await run(["sh", "-c", "sleep 60 & echo $!; wait"], {
      timeoutMs: 2000,
    });
    assert.match(stderr, /killed: still running after 2000 ms/);
    await awaitEnded(stdout.trim());
  });

  it("is over although an orphan holds its output open", { timeout: 30_000 }, async () => {
    const { stdout, stderr } = await run(["sh", "-c", "sleep 60 & echo $!"], { timeoutMs: 2000 });
    process.kill(Number.parseInt(stdout));
    assert.match(stderr, /killed: still running after 2000 ms/);
  });
});
