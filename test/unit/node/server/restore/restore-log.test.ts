// @slow
/** `quorate snapshot restore --log`: a snapshot and the archived log after it. */
import assert from "node:assert/strict";
import { cpSync, existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { fileURLToPath } from "node:url";
import { encodeSegment, UNKNOWN_HASH } from "../../../../../src/archive/segment.ts";
import { SegmentBuilder } from "../../../../../src/archive/segment-builder.ts";
import { segmentName, TAIL_NAME } from "../../../../../src/archive/segment-names.ts";
import { timeText } from "../../../../../src/base/time-text.ts";
import { Terminal } from "../../../../support/terminal.ts";
import { command } from "../../../../support/command-io.ts";
import {
  databaseOf,
  exampleMachine,
  scratch,
  withDigest,
} from "../../../../support/fixtures/offline.ts";
import { entryData } from "../../../../support/fixtures/state-machine.ts";
import { putRequest } from "../../../../../src/api/gen/kv.ts";
import { leaseRevokeRequest } from "../../../../../src/api/gen/lease.ts";

const NOON = Date.UTC(2026, 11, 19, 12);
const ENTRIES = 60;
/** Entries in a segment, and between two marks. */
const CUT = 10;
const MARKED = 5;

/** What the cluster had after an entry of the log. */
interface Moment {
  readonly index: number;
  readonly revision: number;
  readonly hash: number;
}

describe("a restore with the archived log", () => {
  const folder = scratch();
  const file = join(folder.path, "base.db");
  const log = join(folder.path, "log");
  const moments: Moment[] = [];
  /** Live keys in the snapshot. */
  let exampleKeys = 0;
  /** The time at which entry number `at` after the snapshot was noted. */
  const timeAt = (at: number): string => timeText(NOON + at * 1000);
  /** The segment that begins after entry number `at`. */
  const segmentAt = (at: number): string => {
    const first = (moments[0]?.index ?? 0) + at + 1;
    return segmentName({ first, last: first + CUT - 1 });
  };

  before(async () => {
    const source = await exampleMachine();
    source.apply({ kind: "clusterVersion", value: { version: "3.7.0" } });
    writeFileSync(file, withDigest(await databaseOf(source)));
    mkdirSync(log);
    exampleKeys = source.machine.store.keyCount;
    const note = async (): Promise<Moment> => ({
      index: source.machine.appliedIndex,
      revision: source.machine.store.revision,
      hash: await source.hash(),
    });
    const begin = await note();
    moments.push(begin);
    const builder = new SegmentBuilder(5n, { index: begin.index, term: 1, hash: UNKNOWN_HASH }, 0);
    for (let at = 1; at <= ENTRIES; at++) {
      const key = Buffer.from(`after${at % 7}`);
      const data = entryData(
        source.nextIndex,
        at === 30
          ? { kind: "leaseRevoke", value: leaseRevokeRequest({ id: 7n }) }
          : { kind: "put", value: putRequest({ key, value: Buffer.from(`${at}`) }) },
      );
      source.applyData(data);
      const moment = await note();
      const { index, revision } = moment;
      moments.push(moment);
      const mark = at % MARKED === 0 ? { index, revision, unixMs: NOON + at * 1000 } : null;
      builder.add(index, [{ term: 1, data }], mark);
      if (at % CUT === 0)
        writeFileSync(
          join(log, segmentName({ first: index - CUT + 1, last: index })),
          builder.build().bytes,
        );
    }
    const { index, revision } = await note();
    const last = { index, term: 1, hash: UNKNOWN_HASH };
    const idle = [{ index, revision, unixMs: NOON + 100_000 }];
    writeFileSync(join(log, TAIL_NAME), encodeSegment(5n, last, [], idle));
  });
  after(() => folder[Symbol.dispose]());

  async function restore(
    ...flags: readonly string[]
  ): Promise<{ readonly code: number; readonly stderr: string; readonly hash: unknown }> {
    using target = scratch();
    const dataDir = join(target.path, "data");
    const args = [
      "snapshot",
      "restore",
      file,
      `--data-dir=${dataDir}`,
      "--keep-revision",
      ...flags,
    ];
    const { code, stderr } = await command(args);
    assert.equal(existsSync(dataDir), code === 0, "there are all data or none");
    if (code !== 0) return { code, stderr, hash: null };
    const found = await command(["hashkv", `--data-dir=${dataDir}`, "-o", "json"]);
    const { hash, hashRevision } = JSON.parse(found.stdout) as Record<string, number>;
    return { code, stderr, hash: { hash, revision: hashRevision } };
  }

  async function restores(at: number, ...flags: readonly string[]): Promise<void> {
    const { stderr, hash } = await restore(`--log=${log}`, ...flags);
    const { index: _, ...expected } = moments[at] ?? { index: 0 };
    assert.deepEqual(hash, expected, `${flags.join(" ")}: ${stderr}`);
  }

  async function refuses(reason: RegExp, ...flags: readonly string[]): Promise<void> {
    const { code, stderr } = await restore(...flags);
    assert.match(stderr, reason);
    assert.notEqual(code, 0);
  }

  it("has everything without a target", () => restores(ENTRIES));

  it("ends with the last entry that was there at a time", async () => {
    await restores(25, `--to-time=${timeAt(25)}`);
    await restores(25, `--to-time=${timeAt(29)}`);
    await restores(ENTRIES, `--to-time=${timeAt(95)}`);
  });

  it("leaves no progress on a terminal if it ends in the middle of the log", async () => {
    const main = fileURLToPath(new URL("../../../../../node/main.ts", import.meta.url));
    const flags = `--log=${log} --to-revision=${moments[33]?.revision} --prefix=after1`;
    const terminal = new Terminal(
      `"${process.execPath}" "${main}" snapshot extract ${file} ${flags}`,
    );
    assert.equal((await terminal.end()).code, 0);
    assert.match(terminal.output, /applying the log: \d{2,} B of /);
    assert.equal(terminal.screen.join("\n").trim(), '{"key":"after1","value":"29"}');
  });

  it("ends with a revision", async () => {
    await restores(0, `--to-revision=${moments[0]?.revision}`);
    await restores(33, `--to-revision=${moments[33]?.revision}`);
    await restores(ENTRIES, `--to-revision=${moments[ENTRIES]?.revision}`);
  });

  it("gives all members of a new cluster the same data and ids, and other targets other ids", async () => {
    const ids = new Set<string>();
    for (const [name, time] of [
      ["a", 25],
      ["b", 25],
      ["a", 30],
    ] as const) {
      using target = scratch();
      const { stdout, stderr } = await command([
        "snapshot",
        "restore",
        file,
        `--log=${log}`,
        `--to-time=${timeAt(time)}`,
        "--output=json",
        "--keep-revision",
        `--data-dir=${join(target.path, "data")}`,
        `--name=${name}`,
        "--initial-cluster=a=http://127.0.0.1:1,b=http://127.0.0.1:2",
        `--initial-advertise-peer-urls=http://127.0.0.1:${name === "a" ? 1 : 2}`,
      ]);
      ids.add((JSON.parse(stdout) as { clusterId: string }).clusterId);
      assert.equal(stderr, "");
    }
    assert.equal(ids.size, 2);
  });

  it("says what there is if the target is outside of the log", async () => {
    const all = `--log=${log}`;
    await refuses(
      /is before the end of this snapshot: .* from 2026-12-19T12:00:05Z on/,
      all,
      `--to-time=${timeAt(4)}`,
    );
    await refuses(
      /is after the end of the log, at 2026-12-19T12:01:40Z/,
      all,
      `--to-time=${timeAt(101)}`,
    );
    await refuses(/is before the snapshot, which ends with revision/, all, "--to-revision=7");
    await refuses(/is after the end of the log, .* and revision \d+/, all, "--to-revision=900000");
    await refuses(/has no time zone/, all, "--to-time=2026-12-19T12:00:00");
    await refuses(/are mutually exclusive/, all, "--to-revision=7", `--to-time=${timeAt(4)}`);
    await refuses(/need --log/, "--to-revision=7");
    await refuses(/does not exist/, `--log=${log}/none`);
    await refuses(/holds no archived log/, `--log=${folder.path}`);
  });

  it("reads over no missing segment, and says from when on a newer snapshot is needed", async () => {
    const gap = join(folder.path, "gap");
    cpSync(log, gap, { recursive: true });
    rmSync(join(gap, segmentAt(20)));
    assert.equal((await restore(`--log=${gap}`, `--to-time=${timeAt(20)}`)).code, 0);
    const missing =
      /the entries \d+ to \d+ are missing: .* at 2026-12-19T12:00:20Z and revision \d+\. Use a newer snapshot for times after 2026-12-19T12:00:35Z/;
    await refuses(missing, `--log=${gap}`);
    await refuses(missing, `--log=${gap}`, `--to-time=${timeAt(22)}`);
    await refuses(missing, `--log=${gap}`, `--to-revision=${moments[40]?.revision}`);
    rmSync(join(gap, segmentAt(0)));
    await refuses(/is missing entries \d+ to \d+, which follow the snapshot/, `--log=${gap}`);
  });

  it("names a damaged segment, and what can be restored in spite of it", async () => {
    const bad = join(folder.path, "bad");
    cpSync(log, bad, { recursive: true });
    const path = join(bad, segmentAt(30));
    const bytes = readFileSync(path);
    bytes[300] = (bytes[300] ?? 0) ^ 4;
    writeFileSync(path, bytes);
    assert.equal((await restore(`--log=${bad}`, `--to-time=${timeAt(27)}`)).code, 0);
    const { stderr } = await restore(`--log=${bad}`);
    assert.ok(stderr.includes(`${path}: it does not match the checksum`), stderr);
    assert.match(stderr, /writes up to 2026-12-19T12:00:30Z can be restored\n$/);
  });

  it("notices that the log belongs to another cluster", async () => {
    const other = await exampleMachine();
    other.put("only there");
    const foreign = join(folder.path, "foreign.db");
    writeFileSync(foreign, withDigest(await databaseOf(other)));
    using target = scratch();
    const dataDir = join(target.path, "data");
    const args = ["snapshot", "restore", foreign, `--log=${log}`, `--data-dir=${dataDir}`];
    const { stderr } = await command(args);
    assert.match(
      stderr,
      /the log does not belong to this snapshot: after entry \d+ the data is at/,
    );
    assert.equal(existsSync(dataDir), false);
  });

  it("can be read without a restore, by prefix", async () => {
    const extract = (...flags: readonly string[]): ReturnType<typeof command> =>
      command(["snapshot", "extract", file, ...flags]);
    const { stdout, stderr } = await extract(
      `--log=${log}`,
      `--to-time=${timeAt(10)}`,
      "--prefix=after",
    );
    const lines = stdout
      .trim()
      .split("\n")
      .map((line) => JSON.parse(line) as object);
    const expected = [7, 8, 9, 10, 4, 5, 6].map((at) => ({
      key: `after${at % 7}`,
      value: `${at}`,
    }));
    assert.deepEqual(lines, expected, stderr);
    const all = (await extract()).stdout.trim().split("\n");
    assert.equal(all.length, exampleKeys);
    assert.equal(new Set(all).size, exampleKeys);
    // A raised revision is stored with an empty key, which `ctl load` would reject.
    const raised = join(folder.path, "raised");
    await command(["snapshot", "restore", file, `--data-dir=${raised}`, "--min-revision=now"]);
    assert.deepEqual(
      (await command(["snapshot", "extract", raised])).stdout.trim().split("\n"),
      all,
    );
  });
});
