// @slow
/** Forces a new cluster from the files of one member, also with an interruption before each step. */
import assert from "node:assert/strict";
import { cpSync, existsSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after as afterAll, before as beforeAll, describe, it, mock } from "node:test";

import { replayLog } from "../../../../../node/replica/storage/replay-log.ts";
import { ForceNewError, type ForceOptions } from "../../../../../node/server/boot/force-new.ts";
import { type Config, loadConfig } from "../../../../../node/base/config/config.ts";
import { DataDir } from "../../../../../node/replica/storage/data-dir.ts";
import { forcedClusterId } from "../../../../../node/replica/storage/member-ids.ts";
import { MemberStats } from "../../../../../node/base/stats/stats.ts";
import { type Opened, openMember } from "../../../../../node/server/boot/open-member.ts";
import {
  type CommandKind,
  membershipChange,
  MembershipChangeKind,
  storedMember,
} from "../../../../../src/api/gen/command.ts";
import { AlarmAction, alarmRequest, AlarmType } from "../../../../../src/api/gen/maintenance.ts";
import { putRequest } from "../../../../../src/api/gen/kv.ts";
import { leaseGrantRequest } from "../../../../../src/api/gen/lease.ts";
import { silentLogger } from "../../../../../src/base/ports.ts";
import {
  EntryKind,
  type Index,
  makeEntry,
  type MemberId,
  type Term,
} from "../../../../../src/raft/types.ts";
import { entryData } from "../../../../support/fixtures/state-machine.ts";
import { mountSmall } from "../../../../support/small-disk.ts";

const CLUSTER = "a=http://127.0.0.1:1,b=http://127.0.0.1:2,c=http://127.0.0.1:3";
const TICKET: ForceOptions = { nonce: "force-1", fenceIncarnation: 2 };
const COMMITTED = 40;
const LAST = 60;
const TERM = 5 as Term;

class MemberFiles implements Disposable {
  readonly folder: string;
  readonly root: string;
  readonly dir: DataDir;

  constructor(below: string = tmpdir()) {
    this.folder = mkdtempSync(join(below, "quorate-force-"));
    this.root = join(this.folder, "a");
    this.dir = new DataDir(this.root, null);
  }

  config(...more: readonly string[]): Config {
    const own = ["--name=a", "--initial-advertise-peer-urls=http://127.0.0.1:1"];
    const sizes = ["--wal-segment-bytes=4194304"];
    const cluster = [`--data-dir=${this.root}`, `--initial-cluster=${CLUSTER}`];
    return loadConfig([...own, ...cluster, ...sizes, ...more], {});
  }

  async open(
    force: ForceOptions | null = null,
    onStage: (stage: string) => void = () => {},
  ): Promise<Opened> {
    return await openMember({
      config: this.config(),
      logger: { ...silentLogger, dropped: 0, flush() {}, nameMember() {} },
      dial: () => assert.fail("no peer is contacted"),
      bootstrap: null,
      force,
      onStage,
      stats: new MemberStats(),
      onFatal: (error) => assert.fail(String(error)),
    });
  }

  copy(): MemberFiles {
    const other = new MemberFiles();
    cpSync(this.root, other.root, { recursive: true });
    return other;
  }

  [Symbol.dispose](): void {
    rmSync(this.folder, { recursive: true, force: true });
  }
}

async function close(opened: Opened): Promise<void> {
  await opened.machine.close();
  await opened.wal.close();
  opened.lastRun.onShutdown();
  await opened.unlock();
}

function put(key: string): CommandKind {
  return { kind: "put", value: putRequest({ key: Buffer.from(key), value: Buffer.from(key) }) };
}

/** Most entries are puts. The last two, which are not committed, remove this member and raise an alarm. */
function commandAt(index: number, own: bigint, others: readonly bigint[]): CommandKind {
  const change = (kind: number, id: bigint, peerUrls: string[] = []): CommandKind => ({
    kind: "membership",
    value: membershipChange({ kind, member: storedMember({ id, peerUrls }) }),
  });
  switch (index) {
    case 3:
      return { kind: "leaseGrant", value: leaseGrantRequest({ id: 7n, ttl: 600 }) };
    case 5:
      return change(MembershipChangeKind.addLearner, 99n, ["http://127.0.0.1:9"]);
    case 7:
      return change(MembershipChangeKind.remove, others[1] ?? 0n);
    case LAST - 1:
      return change(MembershipChangeKind.remove, own);
    case LAST: {
      const memberId = others[0] ?? 0n;
      const { activate: action } = AlarmAction;
      return { kind: "alarm", value: alarmRequest({ action, memberId, alarm: AlarmType.corrupt }) };
    }
    default:
      return put(`k${index}`);
  }
}

/** Creates one of three members. Its log has entries after the commit index, which its store lacks. */
async function makeMember(files: MemberFiles): Promise<{ own: bigint; others: readonly bigint[] }> {
  const opened = await files.open();
  const own = opened.identity.memberId;
  const others = opened.machine.members
    .list()
    .map(({ id }) => id)
    .filter((id) => id !== own);
  const entries = Array.from({ length: LAST - 1 }, (_, at) => {
    const data = entryData(at + 2, commandAt(at + 2, own, others));
    return makeEntry(TERM, (at + 2) as Index, EntryKind.normal, data);
  });
  const hardState = { term: TERM, vote: own as MemberId, commit: COMMITTED as Index };
  await new Promise<void>((resolve) => opened.wal.append(entries, hardState, resolve));
  await replayLog(opened.machine, opened.wal, COMMITTED, null);
  await close(opened);
  return { own, others };
}

interface Found {
  readonly clusterId: string;
  readonly memberId: bigint;
  readonly fenceIncarnation: number;
  readonly usedNonce: string | null;
  readonly revision: number;
  readonly compactRevision: number;
  readonly keys: number;
  readonly hash: number;
  readonly leases: boolean;
  readonly voters: readonly bigint[];
  readonly learners: readonly bigint[];
  readonly removed: readonly bigint[];
  readonly alarms: number;
  readonly lastIndex: number;
  readonly applied: number;
  readonly term: number;
  readonly vote: bigint;
  readonly commit: number;
}

/** Opens the member as a start does, and summarizes its data. */
async function look(files: MemberFiles, force: ForceOptions | null = null): Promise<Found> {
  const opened = await files.open(force);
  const { identity, machine, wal, hardState } = opened;
  const hash = await machine.store.hash(0, new AbortController().signal);
  assert.equal(hash.kind, "hash");
  const found: Found = {
    clusterId: identity.clusterId.toString(16),
    memberId: identity.memberId,
    fenceIncarnation: identity.fenceIncarnation,
    usedNonce: identity.usedNonce,
    revision: machine.store.revision,
    compactRevision: machine.store.compactRevision,
    keys: machine.store.keyCount,
    hash: hash.kind === "hash" ? hash.hash.hash : 0,
    leases: machine.lessor.has(7n),
    ...machine.membership(),
    removed: [...machine.members.removed].toSorted((a, b) => (a < b ? -1 : 1)),
    alarms: machine.alarms.list().length,
    lastIndex: wal.lastIndex(),
    applied: machine.appliedIndex,
    term: hardState.term,
    vote: hardState.vote,
    commit: hardState.commit,
  };
  await close(opened);
  return found;
}

/** The summary of a copy that has applied the whole log, as a follower does, and has then raised its revision by `bump`. */
async function lookAfterWholeLog(files: MemberFiles, bump = 0): Promise<Found> {
  using other = files.copy();
  const opened = await other.open();
  await replayLog(opened.machine, opened.wal, LAST, null);
  if (bump > 0) {
    opened.machine.store.raise(bump);
    opened.machine.buffer.seal(LAST + 1, TERM);
    await opened.machine.buffer.drain();
    await opened.machine.buffer.flush();
  }
  await close(opened);
  return await look(other);
}

/** Every step of a forced cluster, in order. */
const STAGES = [
  "copying the data directory",
  "applying all log entries",
  "recording the new identity",
  "switching to the new store",
  "creating a new log",
  "writing the new identity",
  "deleting the request",
];
const WRITTEN = STAGES.indexOf("switching to the new store");

describe("forcing a new cluster", () => {
  // With a clock that is far behind, every attempt adds the same billion to the revision.
  beforeAll(() => mock.timers.enable({ apis: ["Date"], now: Date.UTC(2020, 0) }));
  afterAll(() => mock.timers.reset());

  it("raises the revision above that of an earlier recovery from the same data", async (context) => {
    context.after(() => mock.timers.setTime(Date.UTC(2020, 0)));
    using files = new MemberFiles();
    await makeMember(files);
    using copy = files.copy();
    mock.timers.setTime(Date.UTC(2027, 0, 1, 12, 0));
    const { revision } = await look(files, TICKET);
    mock.timers.setTime(Date.UTC(2027, 0, 1, 12, 1));
    assert.equal((await look(copy, TICKET)).revision, revision + 6_000_000);
  });

  it("keeps the whole log, makes this member the only voter, and changes the cluster id", async () => {
    using files = new MemberFiles();
    const { own, others } = await makeMember(files);
    const before = await look(files);
    const all = await lookAfterWholeLog(files);
    assert.ok(all.revision > before.revision, "the log holds more than was committed");
    assert.ok(all.removed.includes(own), "its end removes this member");
    assert.equal(all.alarms, 1, "and raises an alarm of another");

    const raised = await lookAfterWholeLog(files, 1_000_000_000);
    const stages: string[] = [];
    await close(await files.open(TICKET, (stage) => stages.push(stage)));
    assert.deepEqual(stages, STAGES);
    const forced = await look(files);
    assert.deepEqual(forced, {
      ...raised,
      clusterId: forced.clusterId,
      revision: all.revision + 1_000_000_000,
      compactRevision: all.revision + 1_000_000_000,
      memberId: own,
      fenceIncarnation: 2,
      usedNonce: "force-1",
      voters: [own],
      learners: [],
      removed: [...others, 99n].toSorted((a, b) => (a < b ? -1 : 1)),
      alarms: 0,
      lastIndex: LAST + 1,
      applied: LAST + 1,
      term: TERM + 1,
      vote: 0n,
      commit: LAST + 1,
    });
    assert.notEqual(forced.clusterId, before.clusterId);
    assert.deepEqual(await look(files), forced, "and stays so");
    assert.deepEqual(readdirSync(files.dir.member).toSorted(), [
      "FORMAT",
      "IDENTITY",
      "LOCK",
      "PEERS",
      "RUNS",
      "STORE",
      "snap",
      "store.1",
      "wal",
    ]);
  });

  it("leaves a copy from which the old member can start", async () => {
    using files = new MemberFiles();
    await makeMember(files);
    const before = await look(files);
    await close(await files.open(TICKET));
    rmSync(files.dir.member, { recursive: true });
    cpSync(join(files.root, "member.before-force-1"), files.dir.member, { recursive: true });
    assert.ok(existsSync(join(files.dir.snapPath, "db")), "a start script finds the data");
    assert.deepEqual(await look(files), before);
  });

  for (const [at, stage] of STAGES.entries()) {
    it(`can be repeated after an interruption before "${stage}", and is never half done`, async () => {
      using files = new MemberFiles();
      await makeMember(files);
      const before = await look(files);
      using whole = files.copy();
      const forced = await look(whole, TICKET);

      const cut = files.open(TICKET, (now) => {
        if (now === stage) throw new Error("cut off");
      });
      await assert.rejects(cut, at < WRITTEN ? ForceNewError : /^Error: cut off/);
      using withdrawn = files.copy();
      assert.deepEqual(await look(files, TICKET), forced, "with a repeated request");
      assert.deepEqual(await look(files), forced);
      // Once the request is on disk, a start completes it without the option.
      assert.deepEqual(await look(withdrawn), at < WRITTEN ? before : forced);
      assert.ok(!existsSync(join(withdrawn.dir.member, "FORCE")));
    });
  }

  it("creates one cluster, even if several starts have the flag", async () => {
    using files = new MemberFiles();
    const { own } = await makeMember(files);
    const before = await look(files);
    const flag: ForceOptions = { nonce: null, fenceIncarnation: null };
    const forced = await look(files, flag);
    assert.deepEqual(forced.voters, [own]);
    assert.equal(forced.fenceIncarnation, before.fenceIncarnation + 1);
    assert.equal(forced.usedNonce, null);
    assert.deepEqual(await look(files, flag), forced);
    assert.ok(existsSync(join(files.root, `member.before-${before.clusterId}`)));
  });

  it("ignores a flag that was left in place once the member has peers, until a start without it", async () => {
    const flag: ForceOptions = { nonce: null, fenceIncarnation: null };
    using fresh = new MemberFiles();
    const first = await look(fresh, flag);
    assert.equal(first.voters.length, 3);
    assert.deepEqual(await look(fresh, flag), first);

    using files = new MemberFiles();
    await makeMember(files);
    const forced = await look(files, flag);
    files.dir.writeText("PEERS", "http://127.0.0.1:2");
    assert.deepEqual(await look(files, flag), forced);
    await look(files);
    assert.notEqual((await look(files, flag)).clusterId, forced.clusterId);
  });

  it("ignores a flag that was left in place under an earlier release", async () => {
    using files = new MemberFiles();
    await makeMember(files);
    const identity = files.dir.readIdentity();
    const label = identity.clusterId.toString(16);
    const clusterId = forcedClusterId(identity.clusterId, label);
    // With the label as its nonce, a ticket leaves what the flag did in those releases.
    await look(files, { nonce: label, fenceIncarnation: null });
    files.dir.writeText("RUNS", null);
    files.dir.writeText("PEERS", "http://127.0.0.1:2");
    const found = await look(files, { nonce: null, fenceIncarnation: null });
    assert.equal(found.clusterId, clusterId.toString(16));
  });

  it("changes nothing if the data is incomplete, and says why", async () => {
    const faults: readonly [string, (dir: DataDir) => void, RegExp][] = [
      ["without a log", (dir) => dir.dropLog(), /only member: .*wal holds no log/],
      [
        "with a rebuild request",
        (dir) => dir.writeText("REPAIR", "{}"),
        /only member: its data is damaged/,
      ],
      [
        "with a damaged log",
        (dir) => writeFileSync(join(dir.wal, "0000000000000001.wal"), "no log"),
        /only member: /,
      ],
    ];
    for (const [claim, damage, reason] of faults) {
      using files = new MemberFiles();
      await makeMember(files);
      damage(files.dir);
      const { clusterId } = files.dir.readIdentity();
      await assert.rejects(files.open(TICKET), (error) => {
        assert.ok(error instanceof ForceNewError, claim);
        assert.match(error.message, reason, claim);
        return true;
      });
      assert.equal(files.dir.readIdentity().clusterId, clusterId, claim);
      assert.ok(!existsSync(join(files.dir.member, "FORCE")), claim);
    }
  });

  it("changes nothing without disk space for the copy, and succeeds once there is enough", async (context) => {
    const small = mountSmall(90);
    if (typeof small === "string") {
      context.skip(small);
      return;
    }
    using mounted = small;
    using files = new MemberFiles(mounted.path);
    await makeMember(files);
    const ballast = join(mounted.path, "ballast");
    writeFileSync(ballast, Buffer.alloc(20 * 1024 * 1024, 1));
    const before = await look(files);
    await assert.rejects(
      files.open(TICKET),
      /no disk space for a copy of the data: \d+ bytes are needed/,
    );
    assert.deepEqual(readdirSync(files.root), ["member"], "nothing is left of it");
    assert.deepEqual(await look(files), before);
    rmSync(ballast);
    assert.notEqual((await look(files, TICKET)).clusterId, before.clusterId);
  });
});
