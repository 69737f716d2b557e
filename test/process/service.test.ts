/** A member under a service manager: the message that it is ready, and signals. */
import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, describe, it, type TestContext } from "node:test";
import { fileURLToPath } from "node:url";
import { notifyReady } from "../../node/base/runtime/systemd-notify.ts";
import { silentLogger } from "../../src/base/ports.ts";
import { Client } from "../../src/client/client.ts";
import { commandOf, freePorts } from "../support/cluster.ts";
import { MANAGER } from "../support/service-manager.ts";
import { Running, until } from "../support/tools.ts";

const LIFETIME_MS = 120_000;
const LAUNCHER = fileURLToPath(new URL("../../node/bin/quorate.js", import.meta.url));
/** Stands for a systemd that is busy, as during a boot. Its queue is full, and it reads only after SIGUSR1. */
const BUSY_MANAGER = `
import signal, socket, sys
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGUSR1])
s = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
s.bind(sys.argv[1])
try:
    while True:
        with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as other:
            other.sendto(b".", socket.MSG_DONTWAIT, sys.argv[1])
except BlockingIOError:
    print("full")
signal.sigwait([signal.SIGUSR1])
while True:
    print(s.recv(4096).decode())`;

const folder = mkdtempSync(join(tmpdir(), "quorate-service-"));
after(() => rmSync(folder, { recursive: true, force: true }));

interface Service {
  readonly member: Running;
  readonly endpoint: string;
  /** What the manager has printed. */
  readonly messages: string;
}

/** Resolves once a process has said that the member is ready. */
async function startService(
  context: TestContext,
  command: readonly string[],
  socket: string,
): Promise<Service> {
  const manager = new Running(["python3", "-uc", MANAGER, socket], { timeoutMs: LIFETIME_MS });
  context.after(() => manager.child.kill("SIGKILL"));
  await until("the manager listens", 30_000, () => manager.stdout.includes("listening"));
  const [endpoint = "", peer] = (await freePorts(2)).map((port) => `http://127.0.0.1:${port}`);
  const flags = [
    `--data-dir=${mkdtempSync(join(folder, "data-"))}`,
    `--listen-client-urls=${endpoint}`,
    `--advertise-client-urls=${endpoint}`,
    `--listen-peer-urls=${peer}`,
    `--initial-advertise-peer-urls=${peer}`,
  ];
  const member = new Running(["env", `NOTIFY_SOCKET=${socket}`, ...command, ...flags], {
    timeoutMs: LIFETIME_MS,
  });
  context.after(async () => {
    member.child.kill("SIGTERM");
    await member.finished;
  });
  await until("the member is ready", 60_000, () => {
    assert.equal(member.child.exitCode, null, member.stderr);
    return manager.stdout.includes("READY=1\n");
  });
  return { member, endpoint, messages: manager.stdout };
}

describe("a member that runs as a service", () => {
  it("says from its main process that it is ready, and ignores the signals that etcd ignores", async (context) => {
    const { member, endpoint, messages } = await startService(
      context,
      commandOf("quorate"),
      join(folder, "notify"),
    );
    assert.equal(messages, `listening\n${member.child.pid} READY=1\n`);

    for (const signal of ["SIGUSR1", "SIGUSR2", "SIGALRM", "SIGPIPE", "SIGHUP"] as const)
      member.child.kill(signal);
    await using client = new Client({ endpoints: [endpoint], timeoutMs: 30_000 });
    await client.kv.put("still", "there");
    member.child.kill("SIGTERM");
    member.child.kill("SIGINT");
    const { code, stderr } = await member.finished;
    assert.equal(code, 0, stderr);
    assert.doesNotMatch(stderr, /debugger|inspector/i);
  });

  it("is the main process also behind the launcher, and reaches an abstract socket", async (context) => {
    const command = [process.execPath, LAUNCHER];
    const { member, messages } = await startService(context, command, `@${folder}`);
    assert.equal(messages, `listening\n${member.child.pid} READY=1\n`);
    await until("the log arrives", 30_000, () => member.stderr.includes("ready to serve"));
  });

  it("waits for a manager whose queue is full", async (context) => {
    const socket = join(folder, "busy");
    const manager = new Running(["python3", "-uc", BUSY_MANAGER, socket], {
      timeoutMs: LIFETIME_MS,
    });
    context.after(() => manager.child.kill("SIGKILL"));
    await until("the queue is full", 30_000, () => manager.stdout.includes("full"));
    const warn = context.mock.fn();
    notifyReady({ ...silentLogger, warn }, socket);
    assert.equal(warn.mock.callCount(), 0);
    manager.child.kill("SIGUSR1");
    await until("the message arrives", 30_000, () => manager.stdout.includes("READY=1"));
  });
});
