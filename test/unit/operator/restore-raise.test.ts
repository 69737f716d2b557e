// @slow
/** The command line of a restore Job ends at the minimum revision, with the programs of this and of earlier releases. */
import assert from "node:assert/strict";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { attachRaise } from "../../../operator/backup/jobs/own-program.ts";
import { minRevisionAt } from "../../../src/api/bump-revision.ts";
import { commandOf } from "../../support/cluster.ts";
import { StoredHistory } from "../../support/stored-archive.ts";
import { succeed } from "../../support/tools.ts";
import { ROOT } from "../../support/scan.ts";
import { scratch } from "../../support/fixtures/offline.ts";
import { MachineFixture } from "../../support/fixtures/state-machine.ts";

const MINIMUM = 6_307_200_000_000;
/** As in releases before 0.4.0, whose help and parser lack the flag, and which only add the bump. */
const WITHOUT_MIN_REVISION = `case "$*" in *--help*) exit 0;; *--min-revision*) exit 2;; esac
set -- "$@" --min-revision=0`;
/** As in releases before 0.6.0, which keep the revision without this flag. */
const WITHOUT_KEEP_REVISION = `case "$*" in *--help*) exit 0;; *--keep-revision*) exit 2;; esac
set -- "$@" --keep-revision`;
/** The settings of some other member, with which each restore would fail. */
const MEMBER_VARIABLES = { QUORATE_WAL_DIR: "/dev/null/wal", ETCD_CONFIG_FILE: "/dev/null/file" };

/** Restores a snapshot of revision 4. Resolves with the new revision, and with how often the data was built. */
async function restore(input, preamble = "", ...more: readonly string[]) {
  using work = scratch();
  const history = new StoredHistory(work.path, "kv", await MachineFixture.open(), Date.now());
  history.write(3);
  const key = `${await history.snapshot()}/snapshot.db.gz`;
  const [bin, calls] = [join(work.path, "bin"), join(work.path, "calls")];
  mkdirSync(bin);
  const script = `#!/bin/sh\necho "$*" >>${calls}\n${preamble}\nexec ${commandOf("quorate").join(" ")} "$@"\n`;
  writeFileSync(join(bin, "quorate"), script, { mode: 0o755 });
  const { args, env } = attachRaise({ origin: { key }, ...input });
  const flags = `--store-dir=${work.path} --key=${key} --data-dir=${work.path}/data --nonce=a --member=m --initial-cluster=m=http://127.0.0.1:1 --initial-cluster-token=t --peer-urls=http://127.0.0.1:1`;
  const variables = Object.fromEntries(env.map(({ name, value }) => [name, value]));
  const stdout = await succeed(
    [
      process.execPath,
      join(ROOT, "operator/main.ts"),
      "transfer",
      "restore",
      ...flags.split(" "),
      ...args,
      ...more,
    ],
    { env: { ...variables, PATH: `${bin}:${process.env.PATH}`, ...MEMBER_VARIABLES } },
  );
  return [JSON.parse(stdout).revision, readFileSync(calls, "utf8").match(/--data-dir/g).length];
}

describe("a restore Job", () => {
  it("builds the data once, at exactly the minimum", async () => {
    assert.deepEqual(await restore({ minRevision: MINIMUM, isOwnProgram: true }), [MINIMUM, 1]);
  });

  for (const isOwnProgram of [true, false])
    it(`neither adds the minimum nor ends below the usual bump, with old members and ${isOwnProgram ? "its own" : "another"} program`, async () => {
      const raised = await restore({ minRevision: MINIMUM, isOwnProgram }, WITHOUT_MIN_REVISION);
      assert.deepEqual(raised, [MINIMUM, 2]);
      const bumped = await restore({ minRevision: 50, isOwnProgram }, WITHOUT_MIN_REVISION);
      assert.deepEqual(bumped, [1_000_000_004, 1]);
    });

  it("ends at exactly the minimum with another program and current members", async () => {
    const minRevision = 2 * minRevisionAt(Date.now());
    assert.deepEqual(await restore({ minRevision, isOwnProgram: false }), [minRevision, 2]);
  });

  it("asks to keep the revision only if the members' program knows that flag", async () => {
    const input = { isOwnProgram: true };
    assert.deepEqual(await restore(input, "", "--bump-revision=0"), [4, 1]);
    assert.deepEqual(await restore(input, WITHOUT_KEEP_REVISION, "--bump-revision=0"), [4, 1]);
  });

  it("keeps the revision of a cluster that will follow another one", () => {
    for (const isOwnProgram of [true, false])
      assert.deepEqual(
        attachRaise({ minRevision: MINIMUM, isOwnProgram, origin: { followed: {} } }).args,
        [],
      );
  });
});
