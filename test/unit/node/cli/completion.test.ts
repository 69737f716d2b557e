import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { SCRIPTS } from "../../../../node/cli/base/completion-scripts.ts";
import { command } from "../../../support/command-io.ts";

/** The words that can follow `line`, whose last word is being typed. */
async function next(line: string): Promise<string[]> {
  const { code, stdout } = await command(["completion", "next", ...line.split(" ")]);
  assert.equal(code, 0);
  return stdout
    .split("\n")
    .flatMap((found) => found.split("\t")[0] ?? [])
    .filter(Boolean);
}

describe("quorate completion", () => {
  it("knows commands, their parts, and their flags with the values of --write-out", async () => {
    assert.deepEqual(await next("sn"), ["snapshot"]);
    assert.deepEqual(await next("snapshot "), ["save", "status", "usage", "restore", "extract"]);
    assert.deepEqual(await next("snapshot restore kv.db --data"), ["--data-dir="]);
    assert.deepEqual(await next("completion "), ["bash", "zsh", "fish"]);
    assert.deepEqual(await next("--advertise-cl"), ["--advertise-client-urls="]);
    assert.deepEqual(await next("ctl lease gr"), ["grant"]);
    assert.deepEqual(await next("ctl get --pre"), ["--prefix"]);
    assert.deepEqual(await next("ctl get --endp"), ["--endpoints="]);
    assert.deepEqual(await next("ctl get -w j"), ["json"]);
    assert.deepEqual(await next("ctl get --write-out=t"), ["--write-out=table"]);
  });

  it("finds the command behind flags and their values", async () => {
    assert.deepEqual(await next("ctl --endpoints get --hex member pro"), ["promote"]);
    assert.deepEqual(await next("ctl --endpoints=a:1 member pro"), ["promote"]);
  });

  it("knows no keys and files, and nothing about the arguments of other programs", async () => {
    for (const line of ["ctl get ", "ctl put key ", "ctl lock name -- s", "ctl get --cacert "])
      assert.deepEqual(await next(line), [], line);
  });

  it("prints the script of each shell, also as etcdctl does", async () => {
    for (const [shell, script] of Object.entries(SCRIPTS)) {
      const { stdout } = await command(["completion", shell]);
      assert.equal(stdout.replace(/.*\n$/, ""), script, "a checkout adds one line");
      assert.equal((await command(["ctl", "completion", shell])).stdout, stdout);
    }
    assert.deepEqual(await command(["completion", "tcsh"]), {
      code: 2,
      stdout: "",
      stderr: "quorate completion: no completion for 'tcsh': use bash, zsh, fish\n",
    });
    assert.equal((await command(["ctl", "completion"])).code, 128);
  });
});
