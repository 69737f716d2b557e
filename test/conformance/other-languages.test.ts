// @needs kubeload, python, java
/** Runs the programs of docs/other-languages.md against a member with the certificates of docs/tls.md. */
import assert from "node:assert/strict";
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, it } from "node:test";
import { commandOf, freePorts } from "../support/cluster.ts";
import { codeBlocks, sectionOf } from "../support/markdown.ts";
import { Running, succeed, tool, until } from "../support/tools.ts";
import { ROOT } from "../support/scan.ts";

const read = (path) => readFileSync(join(ROOT, path), "utf8");
const PAGE = read("docs/other-languages.md");
const cwd = mkdtempSync(join(tmpdir(), "other-languages-"));
const [clientPort, peerPort] = await freePorts(2);
const withPorts = (code) =>
  code.replaceAll("3679", `${clientPort}`).replaceAll("3680", `${peerPort}`);
let member;

before(async () => {
  const [certificates, start] = codeBlocks(sectionOf(read("docs/tls.md"), "Enable TLS"));
  await succeed(["bash", "-ec", certificates.code], { cwd });
  const flags = withPorts(start.code).match(/--\S+/g);
  member = new Running([...commandOf("quorate"), ...flags], { cwd, timeoutMs: 900_000 });
  await until("the member is ready", 120_000, () => member.stderr.includes("ready to serve"));
});
after(async () => {
  member.child.kill();
  await member.finished;
  rmSync(cwd, { recursive: true });
});

async function outputOf(language, file, command) {
  const { code } = codeBlocks(PAGE).find((block) => block.language === language);
  writeFileSync(join(cwd, file), withPorts(code));
  // If Go's build cache is empty, compiling etcd's client takes minutes.
  return await succeed([...command, file], { cwd, timeoutMs: 600_000 });
}

it("the example in Go writes and reads a key", async () => {
  for (const file of ["go.mod", "go.sum"])
    cpSync(join(ROOT, "test/bench/kubeload", file), join(cwd, file));
  // With the flag of kubeload's build, Go finds the client in its cache.
  const output = await outputOf("go", "main.go", ["go", "run", "-gcflags=all=-dwarf=false"]);
  assert.equal(output, "hello from Go\n");
});

it("the example in Python writes and reads a key", async () => {
  const output = await outputOf("python", "hello.py", [tool("python-clients")]);
  assert.equal(output, "hello from Python\n");
});

it("the example in Java writes and reads a key", async () => {
  assert.equal(await outputOf("java", "Hello.java", [tool("java-client")]), "hello from Java\n");
});

it("the page names the versions that have run", () => {
  for (const [name, file, pattern] of [
    ["go.etcd.io/etcd/client/v3", "test/bench/kubeload/go.mod", /client\/v3 v(\S+)/],
    ["etcd3", "test/conformance/python/requirements.txt", /^etcd3==(\S+)/m],
    ["etcd3gw", "test/conformance/python/requirements.txt", /^etcd3gw==(\S+)/m],
    ["io.etcd:jetcd-core", "test/support/cluster/lib.sh", /JETCD_VERSION:-([\d.]+)/],
  ] as const)
    assert.ok(PAGE.includes(`\`${name}\` ${pattern.exec(read(file))[1]}`), name);
});
