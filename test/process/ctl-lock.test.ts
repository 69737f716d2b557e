/** `ctl lock` with a program, and `ctl elect`, when the key is deleted. */
import assert from "node:assert/strict";
import { symlinkSync } from "node:fs";
import { join } from "node:path";
import { after, before, it } from "node:test";
import { Client } from "../../src/client/client.ts";
import { Cluster, commandOf } from "../support/cluster.ts";
import { Running, until } from "../support/tools.ts";

let cluster: Cluster;
let admin: Client;

before(async () => {
  cluster = await Cluster.start({ product: "quorate", members: 1 });
  symlinkSync(join(import.meta.dirname, "../../node/main.ts"), join(cluster.folder, "etcdctl"));
  admin = new Client({ endpoints: [cluster.endpoints], attemptTimeoutMs: 10_000 });
});
after(async () => {
  admin.close();
  await cluster.stop();
});

/** The first word is the name of the program, `quorate` or `etcdctl`. */
function ctl(name: string, ...words: readonly string[]): Running {
  const command =
    name === "quorate"
      ? [...commandOf("quorate"), "ctl"]
      : [process.execPath, join(cluster.folder, name)];
  return new Running([...command, `--endpoints=${cluster.endpoints}`, ...words], {
    timeoutMs: 90_000,
  });
}

/** Deletes the command's key when the command has printed something. */
async function displaced(name: string, ...words: readonly string[]): Promise<Running> {
  const command = ctl(name, ...words);
  await until("the command holds its key", 60_000, () => command.stdout + command.stderr !== "");
  await admin.kv.delete({ prefix: "job/" });
  return command;
}

for (const line of ["etcdctl lock", "quorate lock --stop-on-loss=false"])
  it(`${line} reports a lost lock, lets the program run, and exits with its code`, async () => {
    const script = 'trap "exit 7" USR1; echo $$; while sleep 0.1; do :; done';
    const [name = "", ...words] = line.split(" ");
    const command = await displaced(name, ...words, "job", "--", "sh", "-c", script);
    await until("the loss is reported", 30_000, () => command.stderr !== "").finally(() =>
      process.kill(Number(command.stdout), "SIGUSR1"),
    );
    const { code, stderr } = await command.finished;
    assert.match(
      stderr,
      /^Warning: lost the lock: the key job\/\w+ was deleted.* program continues/,
    );
    assert.equal(code, 7);
  });

it("after a loss, lock sends SIGTERM and then SIGKILL, and fails", async () => {
  // The shell may report that the signal has ended its `sleep`.
  const script = 'exec 2>&-; trap "echo asked" TERM; echo running; while :; do sleep 0.1; done';
  const command = await displaced("quorate", "lock", "job", "--", "sh", "-c", script);
  const { code, stdout, stderr } = await command.finished;
  assert.match(stderr, /Stopping the program\.\nError: session expired\n$/);
  assert.deepEqual([code, stdout], [1, "running\nasked\n"]);
});

it("after a loss, lock also ends the processes that its program has started", async () => {
  // The output ends with the last process that has it, so a survivor would get to print its last line.
  const script = `sh -c 'trap "echo asked" TERM; echo running; for i in $(seq 200); do sleep 0.1; done; echo survived'; :`;
  const { code, stdout } = await (
    await displaced("quorate", "lock", "job", "--", "sh", "-c", script)
  ).finished;
  assert.deepEqual([code, stdout], [1, "running\nasked\n"]);
});

it("lock says nothing about a lock that it releases itself", async () => {
  const finished = await ctl("quorate", "lock", "job", "--", "true").finished;
  assert.deepEqual(finished, { code: 0, stdout: "", stderr: "" });
  assert.equal(await admin.kv.count({ prefix: "job/" }), 0);
});

it("elect fails when its key is deleted", async () => {
  const { code, stderr } = await (await displaced("quorate", "elect", "job", "me")).finished;
  assert.deepEqual([code, stderr], [1, "Error: elect: session expired\n"]);
});
