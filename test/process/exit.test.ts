/** Every program gives its exit code, whatever the threads of V8 and libuv are doing at that moment. */
import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, describe, it } from "node:test";
import { ROOT } from "../support/scan.ts";
import { freePorts } from "../support/cluster.ts";
import { run, Running, succeed, until } from "../support/tools.ts";

const folder = mkdtempSync(join(tmpdir(), "process-exit-"));
after(() => rmSync(folder, { recursive: true, force: true }));
const QUORATE = join(ROOT, "node/main.ts");
const OPERATOR = join(ROOT, "operator/main.ts");
const WAIT_MS = 60_000;

async function memberFlags(): Promise<string[]> {
  const [client, peer] = (await freePorts(2)).map((port) => `http://127.0.0.1:${port}`);
  return [
    `--data-dir=${mkdtempSync(join(folder, "data-"))}`,
    `--listen-client-urls=${client}`,
    `--advertise-client-urls=${client}`,
    `--listen-peer-urls=${peer}`,
    `--initial-advertise-peer-urls=${peer}`,
  ];
}

describe("while a thread of V8 allocates, as its compilers do", () => {
  /** Without incremental marking, every allocation beyond the heap's limit waits for the main thread. */
  const flags = [
    "--stress-concurrent-allocation",
    "--no-incremental-marking",
    "--max-old-space-size=4096",
  ];
  // These flags make the start of a real program take many seconds. The tests below show that each one takes the same way out.
  for (const [how, statement, expected] of [
    ["process.exit", "process.exit(2)", 2],
    ["exitWhenIdle", "exit.exitWhenIdle()", 0],
    ["exitWhenIdle with a timer left", "setInterval(() => {}, 1e6); exit.exitWhenIdle()", 0],
    ["an uncaught error", "throw new Error()", 1],
  ] as const)
    it(`${how} ends the process`, async () => {
      const script = `const exit = require("./src/process/prompt-exit.ts"); exit.ensurePromptExit(); setTimeout(() => { ${statement} }, 200)`;
      const command = [process.execPath, ...flags, "--eval", script];
      const { code, stderr } = await run(command, { cwd: ROOT, timeoutMs: WAIT_MS });
      assert.equal(code, expected, stderr);
    });
});

describe("while a name lookup hangs", async () => {
  // glibc reads this file before its first lookup, and a named pipe without a writer never opens.
  const env = { RESOLV_HOST_CONF: join(folder, "host.conf") };
  await succeed(["mkfifo", env.RESOLV_HOST_CONF]);
  const [port] = await freePorts(1);

  const lookUp = `--import=data:text/javascript,process.getBuiltinModule("dns").lookup("localhost",()=>{})`;
  const cases: readonly (readonly [
    what: string,
    args: readonly string[],
    says: RegExp,
    exit: number,
  ])[] = [
    ["a member", [QUORATE, ...(await memberFlags()), "--data-dir=/dev/null/a"], /cannot start/, 1],
    ["an operator", [OPERATOR, "--no-such-flag"], /no-such-flag/, 2],
    ["a transfer", [OPERATOR, "transfer", "--no-such-flag"], /no-such-flag/, 2],
  ];
  for (const [what, args, says, exit] of cases)
    it(`${what} that cannot start exits with ${exit}`, async () => {
      const command = [process.execPath, lookUp, ...args];
      const { code, stdout, stderr } = await run(command, { env, timeoutMs: WAIT_MS });
      assert.equal(code, exit, stderr);
      assert.match(stdout + stderr, says);
    });

  it("an uncaught error is printed", async () => {
    const script = `require("./src/process/prompt-exit.ts").ensurePromptExit(); throw new Error("the cause")`;
    const command = [process.execPath, lookUp, "--eval", script];
    const { code, stderr } = await run(command, { cwd: ROOT, env, timeoutMs: WAIT_MS });
    assert.equal(code, 1, stderr);
    assert.match(stderr, /^Error: the cause\n +at /m);
  });

  it("a command that succeeds exits with 0", async () => {
    const command = [process.execPath, lookUp, QUORATE, "ctl", "version"];
    const { code, stderr } = await run(command, { env, timeoutMs: WAIT_MS });
    assert.equal(code, 0, stderr);
  });

  it("a command that gives up exits with its code", async () => {
    const flags = [`--endpoints=localhost:${port}`, "--dial-timeout=1s", "--command-timeout=1s"];
    const command = [process.execPath, QUORATE, "ctl", ...flags, "get", "a"];
    const { code, stderr } = await run(command, { env, timeoutMs: WAIT_MS });
    assert.equal(code, 1, stderr);
    assert.match(stderr, /deadline exceeded/);
  });

  it("a member that is stopped exits with 0", async () => {
    const flags = await memberFlags();
    const own = flags.at(-1)?.split("=")[1];
    const cluster = `--initial-cluster=default=${own},other=http://localhost:${port}`;
    const command = [process.execPath, QUORATE, ...flags, cluster, "--election-timeout=500"];
    const member = new Running(command, { env, timeoutMs: WAIT_MS });
    await until("the member campaigns", WAIT_MS, () => /candidate/i.test(member.stderr));
    member.child.kill("SIGTERM");
    const { code, stderr } = await member.finished;
    assert.equal(code, 0, stderr);
    assert.match(stderr, /"stopped"/);
  });
});

describe("while standard error is on a disk that has failed", async () => {
  const [source, library] = ["failed-disk.c", "failed-disk.so"].map((name) => join(folder, name));
  writeFileSync(
    source,
    `#include <errno.h>
    #include <sys/syscall.h>
    #include <unistd.h>
    int fsync(int fd) { return fd == 2 ? (errno = EIO, -1) : syscall(SYS_fsync, fd); }`,
  );
  await succeed(["cc", "-shared", "-fPIC", "-o", library, source]);
  const failOnSignal = `--import=data:text/javascript,process.on("SIGUSR2",()=>{throw new Error()})`;

  for (const [how, signal, expected] of [
    ["is stopped", "SIGTERM", 0],
    ["has a fatal error", "SIGUSR2", 1],
  ])
    it(`a member that ${how} exits with ${expected}`, async () => {
      const flags = await memberFlags();
      const url = flags[1].split("=")[1];
      const command = [process.execPath, failOnSignal, QUORATE, ...flags];
      const member = new Running(command, { env: { LD_PRELOAD: library }, timeoutMs: WAIT_MS });
      const isReady = async () => (await fetch(`${url}/readyz`).catch(() => null))?.ok === true;
      await until("the member is ready", WAIT_MS, isReady);
      member.child.kill(signal);
      const { code, stderr } = await member.finished;
      assert.equal(code, expected, stderr);
    });
});

describe("the output of a program without an exit code", () => {
  it("says that its time ran out", async () => {
    const { stderr } = await run(["sleep", "60"], { timeoutMs: 10 });
    assert.match(stderr, /killed: still running after 10 ms/);
  });

  it("names the signal that ended it", async () => {
    const { stderr } = await run(["sh", "-c", "kill -KILL $$"]);
    assert.match(stderr, /ended by SIGKILL before its time ran out/);
  });
});
