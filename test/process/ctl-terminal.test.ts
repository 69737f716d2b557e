/** `quorate ctl` on a terminal: prompts, passwords, and the effect of Ctrl-C, Ctrl-D and a closed window. */
import assert from "node:assert/strict";
import { symlinkSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { Cluster, MAIN } from "../support/cluster.ts";
import { until } from "../support/tools.ts";
import { command } from "../support/command-io.ts";
import { Terminal } from "../support/terminal.ts";
import { STABLE } from "../support/members.ts";

const CTRL_C = "\u0003";
const CTRL_D = "\u0004";
const CTRL_U = "\u0015";
const CTRL_W = "\u0017";
const DELETE = "\u007f";

describe("quorate ctl on a terminal", () => {
  let cluster: Cluster;
  const open = new Set<Terminal>();

  before(async () => {
    cluster = await Cluster.start({ product: "quorate", members: 1, flags: STABLE });
  });
  after(async () => {
    await Promise.all([...open].map((terminal) => terminal.close()));
    await cluster.stop({ keep: false });
  });

  function environment(): Readonly<Record<string, string>> {
    return { ETCDCTL_ENDPOINTS: cluster.member(0).endpoint };
  }

  function ctl(line: string): Terminal {
    return onTerminal(`"${process.execPath}" "${MAIN}" ctl ${line}`);
  }

  function onTerminal(line: string): Terminal {
    const terminal = new Terminal(line, environment());
    open.add(terminal);
    return terminal;
  }

  /** Runs another command, to check the result. */
  async function expectOutput(line: string, expected: RegExp): Promise<void> {
    const { stdout, stderr } = await command(["ctl", ...line.split(" ")], {
      environment: environment(),
    });
    assert.match(stdout + stderr, expected);
  }

  async function addUser(name: string, first: string, second: string): Promise<Terminal> {
    const terminal = ctl(`user add ${name}`);
    await terminal.shows(`Password of ${name}: `);
    terminal.type(first);
    await terminal.shows(`Type password of ${name} again for confirmation: `);
    terminal.type(second);
    return terminal;
  }

  it("asks for a new password twice, without showing it", async () => {
    const terminal = await addUser("ann", "secret\r", "secret\r");
    await terminal.shows("User ann created");
    assert.deepEqual(await terminal.end(), { code: 0, echoes: true });
    assert.doesNotMatch(terminal.output, /secret/);
    const changed = ctl("user passwd ann");
    await changed.shows("Password of ann: ");
    changed.type("another\r");
    await changed.shows("again for confirmation: ");
    changed.type("one\r");
    await changed.shows("Error: given passwords are different");
    assert.deepEqual(await changed.end(), { code: 128, echoes: true });
  });

  it("supports editing keys in a password, and accepts both lines in one paste", async () => {
    const corrected = `wrong${CTRL_U}two wrongs${CTRL_W}${DELETE}${DELETE}${DELETE}${DELETE}ö${DELETE}secret\r`;
    const typed = await addUser("bob", corrected, "secret\r");
    assert.equal((await typed.end()).code, 0);
    const pasted = ctl("user add carl");
    await pasted.shows("Password of carl: ");
    pasted.type("secret\rsecret\r");
    await pasted.shows("User carl created");
    assert.equal((await pasted.end()).code, 0);
  });

  it("ends after Ctrl-C or Ctrl-D in a password prompt, and restores the terminal", async () => {
    for (const [key, code] of [
      [CTRL_C, 255],
      [CTRL_D, 128],
    ] as const) {
      const terminal = ctl("user add dora");
      await terminal.shows("Password of dora: ");
      terminal.type(key);
      assert.deepEqual(await terminal.end(), { code, echoes: true });
    }
    await expectOutput("user list", /^(?!.*dora)/s);
  });

  it("reads the password without a prompt with --interactive=false", async () => {
    const terminal = ctl("user add emil --interactive=false");
    // There is no prompt to wait for: the terminal buffers the line.
    terminal.type("secret\r");
    await terminal.shows("User emil created");
    assert.equal((await terminal.end()).code, 0);
  });

  it("reads a value up to Ctrl-D, and then asks for the user's password", async () => {
    const terminal = ctl("--user=ann put fruit");
    terminal.type(`apple\r${CTRL_D}`);
    await terminal.shows("Password to log in as ann: ");
    terminal.type("secret\r");
    await terminal.shows("OK");
    assert.deepEqual(await terminal.end(), { code: 0, echoes: true });
    await expectOutput("get fruit", /^fruit\napple\n\n$/);
  });

  it("fits a table to the terminal, and leaves it as wide as etcdctl's in a pipe", async () => {
    const { endpoint } = cluster.member(0);
    const status = `"${process.execPath}" "${MAIN}" ctl endpoint status -w table`;
    const three = `--endpoints=${endpoint},${endpoint},${endpoint}`;
    const terminal = onTerminal(`stty cols 80; ${status} ${three}; echo piped; ${status} | cat`);
    assert.equal((await terminal.end()).code, 0);
    const { screen } = terminal;
    const fitted = screen.slice(0, screen.indexOf("piped"));
    assert.ok(Math.max(...fitted.map((line) => line.length)) <= 80, fitted.join("\n"));
    assert.match(fitted.join("\n"), /IS LEADER( │ +true){3} │/);
    assert.match(screen.at(fitted.length + 2) ?? "", /ENDPOINT.*DOWNGRADE ENABLED/);
  });

  it("breaks help between words", async () => {
    for (const words of [["help"], ["ctl"], ["snapshot", "restore"]]) {
      const line = words[0] === "help" ? "--help" : `${words.join(" ")} --help`;
      const terminal = onTerminal(`stty cols 72; "${process.execPath}" "${MAIN}" ${line}`);
      await terminal.end();
      const { screen } = terminal;
      assert.deepEqual(
        screen.filter(({ length }) => length > 72),
        [],
      );
      const piped = await command([...words, "--help"]);
      assert.deepEqual(screen.join(" ").match(/[^\s,]+/g), piped.stdout.match(/[^\s,]+/g));
    }
  });

  it("prints the control characters of del --dry-run as text", async () => {
    await expectOutput("put dry/\u001B[2K \u001B[1A", /OK/);
    const preview = ctl("del dry/ --prefix --prev-kv --dry-run");
    await preview.shows("dry/\\x1b[2K\r\n\\x1b[1A\r\n");
    assert.equal((await preview.end()).code, 0);
  });

  it("says that a value with spaces needs quotes, and as etcdctl stores the first word", async () => {
    const terminal = ctl("put greeting hello world");
    await terminal.shows("Quote an argument that has spaces");
    assert.equal((await terminal.end()).code, 128);
    const link = join(cluster.folder, "etcdctl");
    symlinkSync(MAIN, link);
    const lenient = onTerminal(`"${process.execPath}" "${link}" put greeting hello world`);
    await lenient.shows("Quote a value that has spaces");
    assert.equal((await lenient.end()).code, 0);
  });

  it("prompts for each part of a transaction", async () => {
    const terminal = ctl("txn --interactive");
    await terminal.shows("compares:");
    terminal.type('ver("tree") = "0"\r\r');
    await terminal.shows("success requests (get, put, del):");
    terminal.type("put tree oak\r\r");
    await terminal.shows("failure requests (get, put, del):");
    terminal.type("\r");
    await terminal.shows("SUCCESS");
    assert.equal((await terminal.end()).code, 0);
    const ended = ctl("txn -i");
    await ended.shows("compares:");
    ended.type(CTRL_D);
    await ended.shows("Error: EOF: standard input needs compares");
    assert.equal((await ended.end()).code, 3);
  });

  it("reads watch commands line by line", async () => {
    const terminal = ctl("watch --interactive");
    terminal.type("bogus\r");
    await terminal.shows("Invalid command bogus (only support watch)");
    terminal.type("watch river --rev=1\r");
    await expectOutput("put river Elbe", /OK/);
    await terminal.shows(/PUT\r\nriver\r\nElbe\r\n/);
    terminal.type(CTRL_C);
    assert.equal((await terminal.end()).code, 130);
  });

  it("ends after Ctrl-C with the exit code that shells expect, and releases locks", async () => {
    const watching = ctl("watch sky --progress-notify --rev=1");
    await expectOutput("put sky blue", /OK/);
    await watching.shows("blue");
    watching.type(CTRL_C);
    assert.deepEqual(await watching.end(), { code: 130, echoes: true });
    const deleting = ctl("del a z");
    await deleting.shows("will be deleted");
    deleting.type(CTRL_C);
    assert.equal((await deleting.end()).code, 130);
    await expectOutput("get sky", /blue/);
    for (const line of ["lock door", "elect chair me"]) {
      const holding = ctl(line);
      const [key] = (await holding.shows(/(door|chair)\/[0-9a-f]+/)).split("/");
      holding.type(CTRL_C);
      assert.equal((await holding.end()).code, 0);
      await expectOutput(`get ${key}/ --prefix`, /^$/);
    }
  });

  it("runs a program under a lock on the same terminal", async () => {
    // Without exec, dash loses a Ctrl-C that comes while it starts `sleep`.
    const terminal = ctl("lock stage -- sh -c 'test -t 1 && echo on a terminal; exec sleep 60'");
    await terminal.shows("on a terminal");
    terminal.type(CTRL_C);
    await terminal.shows("Error: signal: interrupt");
    assert.equal((await terminal.end()).code, 255);
  });

  it("releases a lock when its window is closed", async () => {
    const terminal = ctl("lock window --ttl=600");
    await terminal.shows(/window\/[0-9a-f]+/);
    await terminal.close();
    await until("the lock is free", 30_000, async () => {
      const { stdout } = await command(["ctl", "get", "window/", "--prefix"], {
        environment: environment(),
      });
      return stdout === "";
    });
  });
});
