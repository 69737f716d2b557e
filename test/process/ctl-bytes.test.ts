/** Arguments and variables that are not UTF-8 keep their bytes, or are rejected. A shell passes them, because Node cannot. */
import assert from "node:assert/strict";
import { symlinkSync } from "node:fs";
import { join } from "node:path";
import { after, before, it } from "node:test";
import { Client } from "../../src/client/client.ts";
import { Cluster, MAIN } from "../support/cluster.ts";
import { command } from "../support/command-io.ts";
import { type Finished, Running, until } from "../support/tools.ts";
import { contentOf } from "../support/undo.ts";

let cluster: Cluster;
let client: Client;

before(async () => {
  cluster = await Cluster.start({ product: "quorate", members: 1 });
  client = new Client({ endpoints: [cluster.endpoints], timeoutMs: 60_000 });
  for (const name of ["quorate", "etcd", "etcdctl"]) symlinkSync(MAIN, join(cluster.folder, name));
});
after(async () => {
  client.close();
  await cluster.stop();
});

const bytes = (text: string): Buffer => Buffer.from(text, "latin1");

/** Starts a line of Bash, in which `$Q`, `$ETCD`, and `$CTL` run the program under its names. */
function start(line: string): Running {
  const setup = `cd "$1"; Q="$0 quorate" ETCD="$0 etcd" CTL="$0 etcdctl"; unset npm_command
    export ETCDCTL_ENDPOINTS=${cluster.endpoints} ETCDCTL_COMMAND_TIMEOUT=60s`;
  return new Running(["bash", "-ec", `${setup}\n${line}`, process.execPath, cluster.folder], {
    timeoutMs: 120_000,
  });
}

async function succeed(line: string): Promise<string> {
  const { code, stdout, stderr } = await start(line).finished;
  assert.equal(code, 0, stderr);
  return stdout;
}

function assertRejected({ code, stderr }: Finished, message: RegExp): void {
  assert.match(stderr, message);
  assert.notEqual(code, 0);
}

it("keys, values, and range ends keep their bytes, under each name", async () => {
  await succeed(
    String.raw`$CTL put $'menu/\x80' $'caf\xe9'; $Q ctl put $'menu/\xef\xbf\xbd' $'\xed\xa0\x80'`,
  );
  assert.deepEqual(await contentOf(client, "menu/"), [
    "menu/\x80=caf\xe9",
    "menu/\xef\xbf\xbd=\xed\xa0\x80",
  ]);
  for (const key of ["name/a", "name/é"]) await client.kv.put(key, "");
  await succeed(String.raw`$CTL del --range name/ $'name/\x80'`);
  assert.deepEqual(await contentOf(client, "name/"), ["name/\xc3\xa9="]);
});

it("undo, permissions, and extracts get the bytes of a key", async () => {
  await client.kv.put(bytes("id/\x80"), "there");
  await client.kv.delete(bytes("id/\x80"));
  await client.auth.addRole("r");
  const output = await succeed(String.raw`$Q ctl undo --yes $'id/\x80'
    $CTL role grant-permission r read $'a\x80' $'a\x81'
    $Q ctl snapshot save saved.db; $Q snapshot extract saved.db --prefix=$'id/\x80'`);
  assert.match(output, /\{"keyBase64":"aWQvgA==","value":"there"\}/);
  const granted = await command([
    "ctl",
    "role",
    "get",
    "r",
    "-w",
    "fields",
    `--endpoints=${cluster.endpoints}`,
  ]);
  assert.match(granted.stdout, /"Key" : "a\\x80"\n"RangeEnd" : "a\\x81"/);
});

it("watch gets the bytes of a key from a variable and from its input", async () => {
  await client.kv.put(bytes("w\xff"), "seen");
  for (const line of [
    String.raw`ETCDCTL_WATCH_KEY=$'w\xff' exec $CTL watch --rev=1`,
    "exec $CTL watch -i",
  ]) {
    const watch = start(
      line.endsWith("-i")
        ? String.raw`mkfifo input; exec 0<>input; echo 'watch "w\xff" --rev=1' >&0; ${line}`
        : line,
    );
    await until("the event is printed", 60_000, () => watch.stdout.includes("seen")).finally(() =>
      watch.child.kill(),
    );
    await watch.finished;
  }
});

it("the program of a lock gets the bytes of its arguments and variables", async () => {
  const program = String.raw`sh -c 'printf "%s|" "$V" "$@" | od -An -tx1' - $'\xe9\\n\n' '' '%b'`;
  const output = await succeed(String.raw`V=$'\xff\n' $Q ctl lock door -- ${program}`);
  assert.equal(output.trim(), "ff 0a 7c e9 5c 6e 0a 7c 7c 25 62 7c");
});

it("passwords, names, and paths must be UTF-8", async () => {
  for (const line of [
    String.raw`$CTL user add $'ann:caf\xe9'`,
    String.raw`$CTL get a --user=$'ann:caf\xe9'`,
    String.raw`ETCDCTL_PASSWORD=$'caf\xe9' $CTL get a --user=ann`,
    String.raw`$Q snapshot status $'caf\xe9.db'`,
    String.raw`$ETCD --data-dir=$'caf\xe9' --version`,
    String.raw`ETCD_DATA_DIR=$'caf\xe9' $ETCD --version`,
  ])
    assertRejected(await start(line).finished, /must be valid UTF-8\n$/);
  assert.deepEqual(await client.auth.users(), []);
  await succeed(String.raw`ETCD_NO_SETTING=$'caf\xe9' $ETCD --version`);
});

it("nothing is written if the bytes are lost", async () => {
  for (const line of [
    // The title replaces the command line in /proc.
    String.raw`NODE_OPTIONS=--title=other $CTL put lost $'caf\xe9'`,
    String.raw`npm_command=exec $Q ctl put lost $'caf\xef\xbf\xbd'`,
  ])
    assertRejected(await start(line).finished, /exact bytes are not available/);
  assert.equal(await client.kv.get("lost"), null);
});
