// @slow
/** How `quorate archive` treats the files and programs of a first setup. */
import assert from "node:assert/strict";
import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join, relative } from "node:path";
import { Readable } from "node:stream";
import { after, before, describe, it } from "node:test";
import { ClaimStore } from "../../../../src/backup/claim.ts";
import { SealedStore } from "../../../../src/backup/sealed-store.ts";
import { commandOf, freePorts } from "../../../support/cluster.ts";
import { StoredHistory } from "../../../support/stored-archive.ts";
import { run } from "../../../support/tools.ts";
import { command } from "../../../support/command-io.ts";
import { scratch } from "../../../support/fixtures/offline.ts";
import { MachineFixture } from "../../../support/fixtures/state-machine.ts";

describe("quorate archive", () => {
  const folder = scratch();
  const root = join(folder.path, "store");
  const place = [`--store-dir=${root}`, "--cluster=kv"];
  let segment = "";

  function file(name: string, content: string): string {
    writeFileSync(join(folder.path, name), content, { mode: 0o700 });
    return join(folder.path, name);
  }

  before(async () => {
    mkdirSync(root);
    const history = new StoredHistory(root, "kv", await MachineFixture.open(), Date.UTC(2026, 0));
    history.write(1);
    await history.snapshot();
    segment = history.write(1);
  });
  after(() => folder[Symbol.dispose]());

  it("does not start with a wrong password file, and does not log its content", async () => {
    const [port] = await freePorts(1);
    const flags = [
      `--root-passwords=${file("passwords", "[sesame]")}`,
      `--endpoints=127.0.0.1:${port}`,
      "--port=0",
    ];
    const { code, stderr } = await run([
      ...commandOf("quorate"),
      "archive",
      "run",
      ...place,
      ...flags,
    ]);
    assert.doesNotMatch(stderr, /sesame/);
    assert.match(stderr, /--root-passwords=.* is not a JSON list/);
    assert.equal(code, 2);
  });

  it("logs only JSON while it runs, also for a flag of another command", async () => {
    const { stderr } = await run([...commandOf("quorate"), "archive", "run", "--cluster-id=5"]);
    const { level, msg } = JSON.parse(stderr.split("\n")[0]);
    assert.deepEqual([level, msg], ["warn", "Warning: run ignores --cluster-id"]);
  });

  it("extracts keys although quorate is not on the PATH", async () => {
    const { stdout, stderr } = await run(
      [...commandOf("quorate"), "archive", "extract", ...place],
      { env: { PATH: root } },
    );
    assert.match(stdout, /"key":"key/, stderr);
  });

  it("runs a --quorate whose path has a space, and names the flag if it cannot", async () => {
    const program = file("my quorate", '#!/bin/sh\necho "$1 $2" >"$0.called"');
    await command(["archive", "extract", ...place, `--quorate=${program}`]);
    assert.equal(readFileSync(`${program}.called`, "utf8"), "snapshot extract\n");
    const { stderr } = await command(["archive", "extract", ...place, `--quorate=${root}/none`]);
    assert.match(stderr, /ENOENT. Set --quorate/);
  });

  it("counts the files that are not encrypted, if verify gets a key", async () => {
    const keys = file("keys", Buffer.alloc(32, 7).toString("base64"));
    const verify = () => command(["archive", "verify", ...place, `--encryption-key-file=${keys}`]);
    assert.match((await verify()).stderr, /not encrypted: 3\./);
    const body = Readable.from([readFileSync(segment)]);
    rmSync(segment);
    using store = new SealedStore(new ClaimStore(root), keys);
    await store.put(relative(root, segment), body, {
      owner: "a",
      signal: new AbortController().signal,
    });
    assert.equal(JSON.parse((await verify()).stdout).unencrypted, 2);
  });
});
