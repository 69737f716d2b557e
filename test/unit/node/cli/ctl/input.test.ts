// @slow
/** What `quorate ctl` reads from files, pipes and standard input, with a member. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { Client } from "../../../../../src/client/client.ts";
import { openWithPasswordFile } from "../../../../../src/client/passwords.ts";
import { STABLE } from "../../../../support/members.ts";
import { Cluster } from "../../../../support/cluster.ts";
import { savedForms } from "../../../../support/saved-forms.ts";
import { command, type CommandOutcome } from "../../../../support/command-io.ts";

describe("the input of quorate ctl", () => {
  const folder = mkdtempSync(join(tmpdir(), "quorate-input-"));
  const file = join(folder, "input");
  const keys = '{"key":"/a","value":"café"}\n{"key":"/b","value":"2"}\n';
  let cluster: Cluster;

  before(async () => {
    const flags = [...STABLE, "--bcrypt-cost=4"];
    cluster = await Cluster.start({ product: "quorate", members: 1, flags });
  });
  after(async () => {
    rmSync(folder, { recursive: true });
    await cluster.stop({ keep: false });
  });

  function ctl(line: string, stdin: string | Buffer = ""): Promise<CommandOutcome> {
    const environment = { ETCDCTL_ENDPOINTS: cluster.member(0).endpoint };
    return command(["ctl", ...line.split(" ")], { environment, stdin });
  }

  /** Checks that the command succeeded, and deletes what it wrote. */
  async function assertWritten({ code, stderr }: CommandOutcome, what: string): Promise<void> {
    assert.equal(code, 0, `${what}: ${stderr}`);
    assert.equal((await ctl("del / --prefix --prev-kv")).stdout, "2\n/a\ncafé\n/b\n2\n", what);
  }

  it("load writes the keys of a pipe and of standard input", async () => {
    const pipe = join(folder, "pipe");
    execFileSync("mkfifo", [pipe]);
    const [loaded] = await Promise.all([ctl(`load ${pipe}`), writeFile(pipe, keys)]);
    await assertWritten(loaded, "a pipe");
    for (const name of ["-", "/dev/stdin"])
      await assertWritten(await ctl(`load ${name}`, keys.trimEnd()), name);
  });

  it("load and txn write the same from every form of a text", async () => {
    for (const [form, bytes] of savedForms(keys)) {
      writeFileSync(file, bytes);
      await assertWritten(await ctl(`load ${file}`), form);
    }
    for (const [form, bytes] of savedForms("\nput /a café\nput /b 2\n\n\n"))
      await assertWritten(await ctl("txn", bytes), form);
  });

  it("txn and the prompts for a password read lines that end with only a carriage return", async () => {
    await assertWritten(await ctl("txn", "\rput /a café\rput /b 2\r\r\r"), "txn");
    assert.match((await ctl("txn", "\rput /a café\r\rput /b")).stderr, /EOF/);
    assert.equal((await ctl("get / --prefix")).stdout, "");
    assert.equal((await ctl("user add twice", "pw\rpw\r")).stdout, "User twice created\n");
  });

  it("load and txn write nothing of an input with a mistake, and name it", async () => {
    const cases = [
      [Buffer.from(keys, "latin1"), /input: line 1 is not UTF-8 text: save it as UTF-8/],
      [Buffer.from(keys, "utf16le"), /input: line 1 is not UTF-8/],
      [`${keys}{"key":"/c"`, /input: line 3 is not a key/],
      [`${keys}{"key":"/c","value":"\\ud800"}`, /input: line 3 is not a key/],
      [`${keys}{"key":"/c","valueBase64":"QUJDR"}`, /input: line 3 is not a key/],
      ["\n", /input has no keys/],
    ] as const;
    for (const [content, message] of cases) {
      writeFileSync(file, content);
      for (const outcome of [await ctl(`load ${file}`), await ctl("load -", content)]) {
        assert.notEqual(outcome.code, 0);
        assert.match(outcome.stderr, message);
      }
    }
    const txn = await ctl("txn", Buffer.from("\nput /a café\n\n\n", "latin1"));
    assert.match(txn.stderr, /standard input: line 2 is not UTF-8/);
    assert.equal((await ctl("get / --prefix")).stdout, "");
  });

  it("put stores the bytes of standard input as they are", async () => {
    const value = Buffer.from("fffe61000d000a00e9", "hex");
    await ctl("put bytes", value);
    const { stdout } = await ctl("get bytes -w json");
    assert.ok(stdout.includes(`"value":"${value.toString("base64")}"`), stdout);
  });

  it("a password is the same in every form, and one that was set verbatim still logs in", async () => {
    const logIn = async (name: string, content: Buffer): Promise<void> => {
      writeFileSync(file, content);
      const endpoints = [cluster.member(0).endpoint];
      await using client = await openWithPasswordFile(
        file,
        "FILE",
        (password) => new Client({ endpoints, user: { name, password } }),
      );
      await client.auth.rolesOf(name);
    };
    const forms = savedForms("sécret\n");
    await ctl("user add root --interactive=false", forms.get("UTF-16 as PowerShell writes it"));
    await ctl("user add marked:\ufeffpw\n");
    await ctl("user add latin:caf\ufffd");
    await ctl("user grant-role root root");
    assert.equal((await ctl("auth enable")).code, 0);
    for (const [form, bytes] of forms) {
      assert.equal((await ctl("get a --user=root", bytes)).code, 0, form);
      await logIn("root", bytes);
    }
    const latin = Buffer.from("café\n", "latin1");
    await logIn("marked", Buffer.from("\ufeffpw\n"));
    await logIn("latin", latin);
    await logIn("root", Buffer.from("sécret\r\n", "utf16le"));
    assert.match((await ctl("user get latin --user=latin", latin)).stderr, /is not UTF-8/);
    assert.equal((await ctl("user get latin --user=latin", "caf\ufffd\n")).code, 0);
    await assert.rejects(logIn("root", latin), /FILE: line 1 is not UTF-8/);
    await assert.rejects(logIn("root", Buffer.from("\n")), /FILE has no password/);
    const added = await ctl("user add other", Buffer.concat([latin, latin]));
    assert.match(added.stderr, /standard input: line 1 is not UTF-8/);
    await assert.rejects(logIn("root", Buffer.from("wrong\n")), /authentication failed/);
  });
});
