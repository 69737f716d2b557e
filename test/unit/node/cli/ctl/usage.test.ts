// @slow
/** What `quorate ctl` leaves undone: it sends nothing before a usage error, and deletes nothing in a dry run. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { fileURLToPath } from "node:url";
import { CTL_COMMANDS } from "../../../../../node/cli/ctl/commands.ts";
import { Exit } from "../../../../../node/cli/ctl/exit.ts";
import { FORMATS } from "../../../../../node/cli/ctl/globals.ts";
import { STABLE } from "../../../../support/members.ts";
import { Cluster } from "../../../../support/cluster.ts";
import { run } from "../../../../support/tools.ts";
import { command, type CommandOutcome } from "../../../../support/command-io.ts";
import { scratch } from "../../../../support/fixtures/offline.ts";

const USAGE_CODES: readonly number[] = [Exit.invalidInput, Exit.badFeature, Exit.badArgs];
const STDIN = "\nput from txn\n\n\n";

/** Arguments with which the commands that need some reach the member, in an order in which most succeed. */
const ARGUMENTS: Readonly<Record<string, string>> = {
  put: "k v",
  get: "k",
  history: "k",
  del: "k",
  undo: "k --dry-run",
  compaction: "1",
  watch: "k --rev=1",
  export: "k",
  diff: "k --revision=1",
  apply: "k FOLDER/keys.json --dry-run",
  load: "FOLDER/keys.jsonl",
  lock: "door",
  elect: "chair me",
  completion: "bash",
  "move-leader": "1",
  "lease grant": "600",
  "lease revoke": "1",
  "lease timetolive": "1",
  "lease keep-alive": "1",
  "member add": "m --learner --peer-urls=PEER",
  "member remove": "1",
  "member update": "1 --peer-urls=PEER",
  "member promote": "1",
  "snapshot save": "FOLDER/saved.db",
  "snapshot status": "FOLDER/saved.db",
  "snapshot restore": "FOLDER/saved.db --data-dir=FOLDER/restored",
  "role add": "r",
  "role grant-permission": "r read k",
  "role get": "r",
  "user add": "u --no-password",
  "user grant-role": "u r",
  "user get": "u",
  "user passwd": "u --interactive=false",
  "user revoke-role": "u r",
  "user delete": "u",
  "role revoke-permission": "r k",
  "role delete": "r",
  "downgrade validate": "3.4",
  "downgrade enable": "3.4",
  "follow promote": "--acknowledge-data-loss",
  "make-mirror": "PEER --prefix=unused/",
};
/** These run for a minute, or until they are stopped. */
const ENDLESS = /^(watch|lock|elect|console|make-mirror|check) /;

describe("quorate ctl with a member", () => {
  const folder = scratch();
  const names = [
    ...new Set([...Object.keys(ARGUMENTS), ...CTL_COMMANDS.map(({ words }) => words)]),
  ];
  const lineOf = (name: string): string => `${name} ${ARGUMENTS[name] ?? ""}`.trimEnd();
  let cluster: Cluster;

  before(async () => {
    writeFileSync(join(folder.path, "keys.jsonl"), '{"key":"a","value":"b"}\n');
    writeFileSync(join(folder.path, "keys.json"), '{"keys":{"k":"v"},"prefix":"k"}');
    cluster = await Cluster.start({ product: "quorate", members: 1, flags: STABLE });
  });
  after(async () => {
    folder[Symbol.dispose]();
    await cluster.stop({ keep: false });
  });

  /** Runs the command through a relay of its own, which tells whether it has sent anything. */
  async function ctl(line: string, stdin = STDIN): Promise<CommandOutcome & { hasSent: boolean }> {
    const sockets: Socket[] = [];
    const { hostname, port } = new URL(cluster.member(0).clientUrl);
    const relay = createServer({ noDelay: true }, (socket) => {
      const member = connect({ host: hostname, port: Number(port), noDelay: true });
      for (const each of [socket, member]) sockets.push(each.on("error", () => {}));
      socket.pipe(member).pipe(socket);
    });
    await once(relay.listen(0, "127.0.0.1"), "listening");
    const endpoint = `127.0.0.1:${(relay.address() as AddressInfo).port}`;
    const words = line.replaceAll("FOLDER", folder.path).replace("PEER", `http://${endpoint}`);
    try {
      const outcome = await command(["ctl", ...words.split(" ")], {
        environment: { ETCDCTL_ENDPOINTS: endpoint },
        stdin,
        ...(ENDLESS.test(line) ? { signal: AbortSignal.timeout(100) } : {}),
      });
      return { ...outcome, hasSent: sockets.length > 0 };
    } finally {
      relay.close();
      for (const socket of sockets) socket.destroy();
    }
  }

  it("no command contacts a member before it rejects a format", async () => {
    const late: string[] = [];
    for (const format of FORMATS) {
      for (const name of names) {
        const line = `${lineOf(name)} -w ${format}`;
        const { code, stderr, hasSent } = await ctl(line);
        assert.doesNotMatch(stderr, /declares the formats/, line);
        assert.notEqual(code, Exit.badArgs, `${line} has the right arguments: ${stderr}`);
        if (code === Exit.badFeature && hasSent) late.push(line);
      }
    }
    assert.deepEqual(late, []);
  });

  it("no command contacts a member before it rejects its arguments or its input", async () => {
    const wrong = [
      ...names.flatMap((name) => [`${lineOf(name)} --bogus`, `${lineOf(name)} -w tabel`]),
      ...Object.keys(ARGUMENTS),
      "get k --count-only",
      "get k --print-value-only -w json",
      "del k -w table",
      "undo k --delete-new",
      "undo k --at=1m --revision=2",
      "user get u --detail -w table",
    ];
    for (const line of wrong) {
      const { code, hasSent } = await ctl(line);
      assert.deepEqual([code !== 0, hasSent], [true, false], line);
    }
    const { code, hasSent } = await ctl("txn", "\nput a 1\ndel b --dry-run\n\n\n");
    assert.deepEqual([USAGE_CODES.includes(code), hasSent], [true, false]);
  });

  it("no command silently drops an argument", async () => {
    const lines = [
      ...names.filter((name) => name !== "lock").map((name) => `${lineOf(name)} one two`),
      "put greeting hello world",
      "watch k --interactive",
      "role grant-permission r read  end",
    ];
    for (const line of lines) {
      const { code, hasSent } = await ctl(line);
      assert.deepEqual([code, hasSent], [Exit.badArgs, false], line);
    }
    for (const [line, stdin] of [
      ["txn", "\nput greeting hello world\n\n\n"],
      ["watch -i", "watch a b c\n"],
      ["user add u --interactive=false", "two words\n"],
    ] as const) {
      const { code, hasSent } = await ctl(line, stdin);
      assert.deepEqual([code, hasSent], [Exit.badArgs, false], line);
    }
  });

  it("snapshot save leaves files alone if a flag is wrong", async () => {
    using own = scratch();
    writeFileSync(join(own.path, "a.db.part"), "of another download");
    assert.notEqual((await ctl(`snapshot save ${own.path}/a.db --cert=`)).code, 0);
    assert.deepEqual(readdirSync(own.path), ["a.db.part"]);
    assert.equal(readFileSync(join(own.path, "a.db.part"), "utf8"), "of another download");
  });

  it("del --dry-run lists the keys that del then deletes", async () => {
    for (const key of ["dry/a", "dry/b", "dry0"]) await ctl(`put ${key} v`);
    const preview = await ctl("del dry/ --prefix --dry-run");
    assert.deepEqual(
      [preview.code, preview.stdout, preview.stderr],
      [0, "2\ndry/a\ndry/b\n", "Dry run: 2 keys would be deleted.\n"],
    );
    assert.match((await ctl("del dry/b dry1 --dry-run -w json")).stdout, /"deleted":2,/);
    assert.equal((await ctl("del dry --dry-run")).stdout, "0\n");
    const withValues = await ctl("del dry/ --prefix --prev-kv --dry-run");
    assert.equal(withValues.stdout, "2\ndry/a\nv\ndry/b\nv\n");
    assert.equal((await ctl("del dry/ --prefix --prev-kv")).stdout, withValues.stdout);
  });

  it("put stops reading a value that the member would reject", async () => {
    const { code, stderr } = await ctl("put huge", "x".repeat(17 * 1024 * 1024));
    assert.equal(code, Exit.error);
    assert.match(stderr, /standard input has more than 16 MiB/);
  });

  it("get loads neither the other commands nor the description of all messages", async () => {
    const main = fileURLToPath(new URL("../../../../../node/main.ts", import.meta.url));
    const hook = "registerHooks({ load: (url, c, next) => (console.error(url), next(url, c)) })";
    const listing = `--import=data:text/javascript,import { registerHooks } from "node:module"; ${hook}`;
    const endpoints = `--endpoints=${cluster.member(0).endpoint}`;
    const { code, stderr } = await run([
      process.execPath,
      listing,
      main,
      "ctl",
      "get",
      "k",
      endpoints,
    ]);
    assert.equal(code, 0, stderr);
    assert.match(stderr, /ctl\/kv\.ts/);
    assert.doesNotMatch(
      stderr,
      /gen\/registry|ctl\/(commands|member)\.ts|node\/(replica\/storage|server\/boot)\//,
    );
  });

  it("asks for the password once, however many endpoints there are", async () => {
    const { endpoint } = cluster.member(0);
    const line = `endpoint status --user=root --endpoints=${endpoint},${endpoint}`;
    assert.equal((await ctl(line, "secret\n")).stderr, "Password: \n");
  });
});
