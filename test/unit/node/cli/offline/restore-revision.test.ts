// @slow
/** `snapshot restore --min-revision`. */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { command } from "../../../../support/command-io.ts";
import { databaseOf, scratch, withDigest } from "../../../../support/fixtures/offline.ts";
import { MachineFixture } from "../../../../support/fixtures/state-machine.ts";

const PEERS = { a: "http://127.0.0.1:1", b: "http://127.0.0.1:2" };
const oneOfTwo = (name: "a" | "b"): string[] => [
  `--name=${name}`,
  `--initial-advertise-peer-urls=${PEERS[name]}`,
  `--initial-cluster=a=${PEERS.a},b=${PEERS.b}`,
];

describe("the revision of a restore", () => {
  const folder = scratch();
  const [older, newer] = [join(folder.path, "revision-2"), join(folder.path, "revision-3")];

  before(async () => {
    const source = await MachineFixture.open();
    for (const file of [older, newer]) {
      source.put("k", "v");
      writeFileSync(file, withDigest(await databaseOf(source)));
    }
  });
  after(() => folder[Symbol.dispose]());

  async function restore(...args: readonly string[]) {
    using target = scratch();
    const { code, stdout, stderr } = await command([
      "snapshot",
      "restore",
      ...args,
      `--data-dir=${target.path}`,
    ]);
    const [, clusterId, , revision] = stdout.split(",");
    return { code, stderr, clusterId, revision: Number(revision) };
  }

  it("grows from one restore to the next, although the second snapshot is older", async ({
    mock,
  }) => {
    mock.timers.enable({ apis: ["Date"], now: Date.UTC(2027, 0) });
    const first = await restore(newer, "--min-revision=now");
    mock.timers.tick(60_000);
    const second = await restore(older, "--min-revision=now");
    assert.deepEqual([first.revision, second.revision], [6_307_200_000_000, 6_307_206_000_000]);
    assert.doesNotMatch(second.stderr, /--min-revision/);
  });

  it("comes with a warning if the time of an earlier restore is used again", async ({ mock }) => {
    mock.timers.enable({ apis: ["Date"], now: Date.UTC(2027, 0) });
    const flag = "--min-revision=2027-01-01T00:00:00Z";
    assert.doesNotMatch((await restore(newer, flag)).stderr, /--min-revision/);
    mock.timers.tick(600_000);
    assert.match(
      (await restore(older, flag)).stderr,
      /--min-revision=2027-01-01T00:10:00Z instead/,
    );
  });

  it("is at least the bumped one, and below 10^14, whatever the time", async () => {
    for (const [flags, expected] of [
      [["--min-revision=2001-01-01T00:00:00Z"], 1_000_000_002],
      [["--min-revision=2999-01-01T00:00:00Z"], 9e13],
      [["--min-revision=50", "--bump-revision=10"], 50],
      [["--min-revision=50", "--bump-revision=100", "--mark-compacted"], 102],
    ] as const)
      assert.equal((await restore(older, ...flags)).revision, expected, flags.join(" "));
  });

  it("is the same for all members of one cluster", async () => {
    const rejected = await restore(older, ...oneOfTwo("a"), "--min-revision=now");
    assert.equal(rejected.code, 2);
    const advised = /pass (\S+) for all/.exec(rejected.stderr)?.[1] ?? assert.fail(rejected.stderr);
    const a = await restore(older, ...oneOfTwo("a"), advised);
    const b = await restore(older, ...oneOfTwo("b"), advised);
    assert.deepEqual([b.code, b.clusterId, b.revision], [0, a.clusterId, a.revision]);
    const other = await restore(older, ...oneOfTwo("b"), `--min-revision=${a.revision + 1}`);
    assert.notEqual(other.clusterId, a.clusterId);
  });

  it("comes with the safe flag if it, or the next one, may be too low", async () => {
    const bumped = await restore(older, "--bump-revision=10", "--mark-compacted");
    assert.equal(bumped.revision, 12);
    assert.match(bumped.stderr, /with --min-revision=\d{4}-/);
    const ahead = await restore(older, "--min-revision=95000000000000");
    assert.match(ahead.stderr, /use --min-revision=95001000000000/);
  });

  it("is not raised by a wrong value, or for a standby", async () => {
    for (const value of ["today", "-1", "1e9", "100000000000000", "2027-01-01", ""]) {
      const { code, stderr } = await restore(older, `--min-revision=${value}`);
      assert.equal(code, 2, value);
      assert.match(stderr, /--min-revision/);
    }
    const { stderr } = await restore(older, "--min-revision=now", "--follow=quorate");
    assert.match(stderr, /remove --min-revision/);
  });
});
