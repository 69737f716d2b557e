/** `ctl lock` with a program, and `ctl elect`, when the key is deleted. */
import assert from "node:assert/strict";
import { after, before, it } from "node:test";
import { Client } from "../../src/client/client.ts";
import { Cluster, commandOf } from "../support/cluster.ts";
import { Running, until } from "../support/tools.ts";

let cluster: Cluster;
let admin: Client;

before(async () => {
  cluster = await Cluster.start({ product: "quorate", members: 1 });
  admin = new Client({ endpoints: [cluster.endpoints], attemptTimeoutMs: 10_000 });
});
after(async () => {
  admin.close();
  await cluster.stop();
});

function ctl(...words: readonly string[]): Running {
  const command = [...commandOf("quorate"), "ctl", `--endpoints=${cluster.endpoints}`, ...words];
  return new Running(command, { timeoutMs: 90_000 });
}

/** Deletes the command's key when the command has printed something. */
async function displaced(...words: readonly string[]): Promise<Running> {
  const command = ctl(...words);
  await until("the command holds its key", 60_000, () => command.stdout + command.stderr !== "");
  await admin.kv.delete({ prefix: "job/" });
  return command;
}

it("lock reports a lost lock, lets the program run, and exits with its code", async () => {
  const script = 'trap "exit 7" USR1; echo $$; while sleep 0.1; do :; done';
  const command = await displaced("lock", "job", "--", "sh", "-c", script);
  await until("the loss is reported", 30_000, () => command.stderr !== "").finally(() =>
    process.kill(Number(command.stdout), "SIGUSR1"),
  );
  const { code, stderr } = await command.finished;
  assert.match(stderr, /^Warning: lost the lock: the key job\/\w+ was deleted.* program continues/);
  assert.equal(code, 7);
});

it("lock --stop-on-loss sends SIGTERM and then SIGKILL, and fails", async () => {
  const script = 'trap "echo asked" TERM; echo running; while sleep 0.1; do :; done';
  const command = await displaced("lock", "job", "--stop-on-loss", "--", "sh", "-c", script);
  const { code, stdout, stderr } = await command.finished;
  assert.match(stderr, /Stopping the program\.\nError: session expired\n$/);
  assert.deepEqual([code, stdout], [1, "running\nasked\n"]);
});

it("lock --stop-on-loss says nothing about a lock that it releases itself", async () => {
  const finished = await ctl("lock", "job", "--stop-on-loss", "--", "true").finished;
  assert.deepEqual(finished, { code: 0, stdout: "", stderr: "" });
  assert.equal(await admin.kv.count({ prefix: "job/" }), 0);
});

it("elect fails when its key is deleted", async () => {
  const { code, stderr } = await (await displaced("elect", "job", "me")).finished;
  assert.deepEqual([code, stderr], [1, "Error: elect: session expired\n"]);
});
