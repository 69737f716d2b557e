// @slow
/** How `snapshot restore` raises the revision. */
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
    let expected = 6_307_200_000_000;
    for (const args of [
      [newer],
      [older],
      [older, "--min-revision=now"],
      [older, "--min-revision=2027-01-01T00:00:00Z"],
      [older, "--bump-revision=1000000000", "--mark-compacted"],
      [older, "--bump-revision=0"],
    ]) {
      const { revision, stderr } = await restore(...args);
      assert.equal(revision, expected, args.join(" "));
      assert.doesNotMatch(stderr, /--min-revision/);
      mock.timers.tick(60_000);
      expected += 6_000_000;
    }
  });

  it("grows with each restore of data that was itself restored a moment ago", async ({ mock }) => {
    mock.timers.enable({ apis: ["Date"], now: Date.UTC(2027, 0) });
    using restored = scratch();
    await command(["snapshot", "restore", older, `--data-dir=${restored.path}`]);
    const revisions = [];
    for (const source of [restored.path, restored.path, older]) {
      mock.timers.tick(60_000);
      revisions.push((await restore(source)).revision - 6_307_200_000_000);
    }
    assert.deepEqual(revisions, [6_000_000, 12_000_000, 18_000_000]);
    mock.timers.setTime(Date.UTC(2026, 0));
    assert.equal((await restore(restored.path)).revision, 6_308_200_000_000, "the clock is behind");
  });

  it("stays with --keep-revision, which no flag may contradict", async () => {
    assert.equal((await restore(newer, "--keep-revision")).revision, 3);
    assert.equal((await restore(newer, ...oneOfTwo("a"), "--keep-revision")).revision, 3);
    for (const flag of ["--min-revision=now", "--bump-revision=1", "--mark-compacted"]) {
      const { code, stderr } = await restore(newer, "--keep-revision", flag);
      assert.equal(code, 2);
      assert.match(stderr, new RegExp(`remove ${flag.split("=")[0]}\n`));
    }
  });

  it("comes with a warning if several members get an earlier time, which is rejected after an hour", async ({
    mock,
  }) => {
    mock.timers.enable({ apis: ["Date"], now: Date.UTC(2027, 0) });
    const flags = [...oneOfTwo("a"), "--min-revision=2027-01-01T00:00:00Z"];
    assert.doesNotMatch((await restore(newer, ...flags)).stderr, /instead/);
    mock.timers.tick(600_000);
    assert.match(
      (await restore(older, ...flags)).stderr,
      /--min-revision=2027-01-01T00:10:00Z instead/,
    );
    const { clusterId } = await restore(older, ...flags);
    mock.timers.tick(3_600_000);
    const { code, stderr } = await restore(older, ...flags);
    assert.equal(code, 2);
    const [, number] = /more than an hour old.* (--min-revision=\d+)\n/.exec(stderr);
    assert.equal((await restore(older, ...oneOfTwo("b"), number)).clusterId, clusterId);
  });

  it("is at least the bumped one, and below 10^14, whatever the time", async () => {
    for (const [flags, expected] of [
      [[...oneOfTwo("a"), "--min-revision=0"], 1_000_000_002],
      [["--min-revision=2999-01-01T00:00:00Z"], 9e13],
      [["--min-revision=50", "--bump-revision=10"], 50],
      [["--min-revision=50", "--bump-revision=100", "--mark-compacted"], 102],
    ] as const)
      assert.equal((await restore(older, ...flags)).revision, expected, flags.join(" "));
  });

  it("is the same for all members of one cluster", async () => {
    for (const flags of [["--min-revision=now"], ["--bump-revision=10", "--mark-compacted"]])
      assert.equal((await restore(older, ...oneOfTwo("a"), ...flags)).code, 2);
    const rejected = await restore(older, ...oneOfTwo("a"));
    assert.equal(rejected.code, 2);
    const advised = /pass (\S+) for all/.exec(rejected.stderr)?.[1] ?? assert.fail(rejected.stderr);
    const a = await restore(older, ...oneOfTwo("a"), advised);
    const b = await restore(older, ...oneOfTwo("b"), advised);
    assert.deepEqual([b.code, b.clusterId, b.revision], [0, a.clusterId, a.revision]);
    const other = await restore(older, ...oneOfTwo("b"), `--min-revision=${a.revision + 1}`);
    assert.notEqual(other.clusterId, a.clusterId);
  });

  it("comes with the safe flag if the next one may be too low", async () => {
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
