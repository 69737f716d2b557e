import assert from "node:assert/strict";
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, it } from "node:test";
import { setImmediate } from "node:timers/promises";

import { LevelBackend } from "../../../../../src/backend/level.ts";
import { QuorateError } from "../../../../../src/base/errors.ts";
import { silentLogger } from "../../../../../src/base/ports.ts";
import { storedMember } from "../../../../../src/api/gen/command.ts";
import type { MemberId, Term } from "../../../../../src/raft/types.ts";
import { loadConfig, type Config } from "../../../../../node/base/config/config.ts";
import { DataDir, NO_FENCE } from "../../../../../node/replica/storage/data-dir.ts";
import {
  canRebuild,
  describeFinding,
  findDamageIn,
  restartToRebuild,
} from "../../../../../node/replica/integrity/damage.ts";
import { Integrity } from "../../../../../node/replica/integrity/integrity.ts";
import { repair } from "../../../../../node/replica/integrity/repair.ts";
import { LastRun } from "../../../../../node/replica/storage/last-run.ts";
import {
  endRebuildRequest,
  planRebuildRequest,
  readRebuildRequest,
  type SavedVote,
  writeRebuildRequest,
} from "../../../../../node/replica/storage/rebuild-request.ts";
import { savePeers, readPeers } from "../../../../../node/replica/storage/peers-file.ts";
import { fakeContext } from "../../../../support/fake-context.ts";

const id = (value: bigint): MemberId => value as MemberId;
const [one, two, three, four, five] = [id(1n), id(2n), id(3n), id(4n), id(5n)];

function scratch(): { readonly dir: DataDir } & Disposable {
  const path = mkdtempSync(join(tmpdir(), "quorate-integrity-"));
  const dir = new DataDir(path, null);
  dir.prepare(silentLogger);
  return { dir, [Symbol.dispose]: () => rmSync(path, { recursive: true, force: true }) };
}

function config(values: Readonly<Record<string, string>>): Config {
  return loadConfig(
    Object.entries(values).map(([name, value]) => `--${name}=${value}`),
    {},
  );
}

describe("a rebuild request", () => {
  it("is read as it was written, until it is deleted", () => {
    using place = scratch();
    assert.equal(readRebuildRequest(place.dir), null);
    const order = {
      reason: "log file x offset 4096: bad batch",
      log: true,
      savedVote: { term: 9 as Term, vote: two },
      avoid: [one, three],
      source: two,
      restarts: 2,
    };
    writeRebuildRequest(place.dir, order);
    assert.deepEqual(readRebuildRequest(new DataDir(place.dir.root, null)), order);
    endRebuildRequest(place.dir);
    assert.equal(readRebuildRequest(place.dir), null);
  });

  it("keeps the loss of the log and the saved vote, and avoids peers that sent a damaged snapshot", () => {
    const lost = { reason: "log", log: true, avoid: [] };
    const before = {
      ...planRebuildRequest(null, lost),
      savedVote: { term: 9 as Term, vote: two },
      source: three,
    };
    const next = planRebuildRequest(before, { reason: "store", log: false, avoid: [one] });
    assert.equal(next.log, true);
    assert.deepEqual(next.savedVote, before.savedVote);
    assert.deepEqual(new Set(next.avoid), new Set([one, three]));
    assert.equal(next.source, null);
    assert.equal(next.restarts, 2);
  });

  it("is rejected if its file is invalid", () => {
    using place = scratch();
    for (const text of ["{", "{}", '{"avoid":["x"]}', '{"avoid":[],"source":"-1"}']) {
      writeFileSync(join(place.dir.member, "REPAIR"), text);
      assert.throws(() => readRebuildRequest(place.dir), {
        code: "configuration",
        message: /REPAIR/,
      });
    }
  });
});

describe("damaged data", () => {
  it("is moved aside, replacing what was moved there before", () => {
    using place = scratch();
    const { dir } = place;
    for (const round of ["first", "second"]) {
      mkdirSync(dir.storePath());
      writeFileSync(join(dir.storePath(), round), "");
      writeFileSync(join(dir.wal, "0000000000000001.wal"), round);
      dir.setStoreAside();
      dir.setLogAside();
      dir.setStoreAside();
      dir.setLogAside();
    }
    assert.deepEqual(readdirSync(join(dir.member, "damaged")), ["second"]);
    assert.deepEqual(readdirSync(join(dir.wal, "damaged")), ["0000000000000001.wal"]);
    assert.equal(dir.hasLog, false);
  });

  it("is recognized by the error's code, and reported with a remedy", () => {
    using place = scratch();
    const error = new QuorateError("logCorruption", "log file x offset 4096: bad batch");
    assert.deepEqual(findDamageIn(error), { reason: error.message, log: true, avoid: [] });
    assert.equal(findDamageIn(new QuorateError("corruption", "bad"))?.log, false);
    assert.equal(findDamageIn(new QuorateError("storage", "disk")), null);
    assert.equal(findDamageIn(new Error("corruption")), null);
    const alone = config({ "data-dir": place.dir.root, "corruption-repair": "true" });
    const finding = { reason: "bad", log: false, avoid: [] };
    assert.match(describeFinding(alone, finding), /^bad: there is no peer .* restore a snapshot$/);
    assert.equal(canRebuild(alone), false);
    place.dir.writeIdentity({ clusterId: 1n, memberId: one, idSeed: 1n, ...NO_FENCE });
    savePeers(place.dir, [storedMember({ id: 2n, peerUrls: ["http://127.0.0.1:1"] })], one);
    assert.match(describeFinding(alone, finding), /--corruption-repair .* remove the member/);
    assert.equal(canRebuild(alone), true);
    assert.equal(canRebuild(config({ "data-dir": place.dir.root })), false);
    writeFileSync(join(place.dir.member, "IDENTITY"), "{");
    assert.equal(canRebuild(alone), false, "a member without an identity cannot be rebuilt");
  });

  it("is not repaired from members that only the flags still name", () => {
    using place = scratch();
    const initialCluster = new Map([
      ["a", ["http://127.0.0.1:1"]],
      ["b", ["http://127.0.0.1:2"]],
    ]);
    const last = {
      ...config({ "data-dir": place.dir.root, "corruption-repair": "true" }),
      initialCluster,
    };
    place.dir.writeIdentity({ clusterId: 1n, memberId: one, idSeed: 1n, ...NO_FENCE });
    assert.equal(canRebuild(last), true);
    savePeers(place.dir, [storedMember({ id: one })], one);
    assert.equal(canRebuild(last), false);
    assert.match(describeFinding(last, { reason: "bad", log: false, avoid: [] }), /keep a copy/);
  });
});

describe("a damaged member whose disk is full", () => {
  function member(dir: DataDir) {
    dir.writeIdentity({ clusterId: 1n, memberId: one, idSeed: 1n, ...NO_FENCE });
    savePeers(dir, [storedMember({ id: 2n, peerUrls: ["http://127.0.0.1:1"] })], one);
    symlinkSync("/dev/full", join(dir.member, "REPAIR.new"));
    const errors: string[] = [];
    const error = (fields: object, text: string) =>
      errors.push(`${text} ${JSON.stringify(fields)}`);
    return {
      config: config({ "data-dir": dir.root, "corruption-repair": "true" }),
      logger: { ...silentLogger, error, flush: () => {} },
      raftStatus: () => ({ role: "follower" }),
      dataDir: dir,
      fence: { raise: () => {} },
      states: () => ({}),
      errors,
    };
  }

  it("says why it cannot be rebuilt, and leaves the report of the damage to the caller", () => {
    using place = scratch();
    const { config, logger, errors } = member(place.dir);
    restartToRebuild(config, logger, { reason: "bad", log: false, avoid: [] });
    assert.match(errors.join("\n"), /cannot be rebuilt.*no space is left on the disk/);
  });

  it("stops serving a history that differs from that of the majority", async () => {
    using place = scratch();
    const { promise, resolve } = Promise.withResolvers<unknown>();
    new Integrity(fakeContext(member(place.dir)), false, resolve).onDivergent(
      "other hash",
      [one],
      0n,
    );
    assert.equal(findDamageIn(await promise)?.reason, "other hash");
  });
});

describe("members that find a damaged log at the same moment", () => {
  /** Returns how many have stopped. */
  async function scrubTogether(voters: MemberId[], damaged: MemberId[]): Promise<number> {
    const stopped = new Set<MemberId>();
    const members = new Map<MemberId, Integrity>();
    const verify = (): never => {
      throw new QuorateError("logCorruption", "bad batch");
    };
    const ask = async (peer: MemberId): Promise<void> => {
      await setImmediate();
      if (members.get(peer)?.isLeaving === true) throw new QuorateError("unavailable", "unhealthy");
    };
    for (const memberId of damaged) {
      const context = fakeContext({
        config: config({}),
        logger: silentLogger,
        identity: { memberId },
        machine: { backend: { verify } },
        links: { activeSinceMs: () => 0 },
        peers: { describe: ask },
        raftStatus: () => ({ membership: { voters } }),
        states: () => ({ of: () => "serving" }),
      });
      members.set(memberId, new Integrity(context, false, () => stopped.add(memberId)));
    }
    await Promise.all([...members.values()].map(({ scrub }) => scrub.run()));
    for (const [member, { isLeaving }] of members) assert.ok(stopped.has(member) || !isLeaving);
    return stopped.size;
  }

  it("stop only as far as a quorum remains", async () => {
    assert.equal(await scrubTogether([one, two, three], [one]), 1);
    assert.ok((await scrubTogether([one, two, three], [one, two])) <= 1);
    assert.equal(await scrubTogether([one, two, three, four, five], [one, two]), 2);
    assert.ok((await scrubTogether([one, two, three, four, five], [one, two, three])) <= 2);
  });
});

describe("a rebuild that cannot begin", () => {
  async function rebuild(dataDir: DataDir, savedVote: SavedVote | null): Promise<void> {
    const parts = { config: config({}), logger: silentLogger, dataDir };
    const request = planRebuildRequest(null, { reason: "bad", log: true, avoid: [] });
    await repair(parts as never, { ...request, savedVote });
  }

  it("leaves store and log in place", async () => {
    using place = scratch();
    const { dir } = place;
    mkdirSync(dir.storePath());
    writeFileSync(join(dir.wal, "0000000000000001.wal"), "");
    await assert.rejects(rebuild(dir, { term: 9 as Term, vote: two }), /has no peers/);
    assert.deepEqual([existsSync(dir.storePath()), dir.hasLog], [true, true]);
  });

  it("advises to replace the member only once the others have a quorum", async () => {
    using place = scratch();
    await assert.rejects(rebuild(place.dir, null), /last vote: keep .* quorum, then remove/);
  });
});

describe("the saved peer URLs", () => {
  it("do not include this member's own, and are written only when they change", () => {
    using place = scratch();
    const members = [
      storedMember({ id: 1n, peerUrls: ["http://a:1"] }),
      storedMember({ id: 3n, peerUrls: ["http://c:1", "http://c:2"] }),
      storedMember({ id: 2n, peerUrls: ["http://b:1"] }),
    ];
    savePeers(place.dir, members, 1n);
    assert.deepEqual(readPeers(place.dir), ["http://b:1", "http://c:1", "http://c:2"]);
    rmSync(join(place.dir.member, "PEERS"));
    assert.deepEqual(readPeers(place.dir), []);
  });
});

describe("flags about damage", () => {
  it("take etcd's names of today and yesterday", () => {
    const of = (values: Readonly<Record<string, string>>) => config(values).integrity;
    const day = 86_400_000;
    const off = { initialCheck: false, checkMs: 0, compactHashCheckMs: 0, scrubMs: day };
    const own = { compareMs: day, fencesItself: true };
    assert.deepEqual(of({}), { ...own, ...off });
    const gates = { "feature-gates": "InitialCorruptCheck=true,CompactHashCheck=true" };
    assert.deepEqual(of({ ...gates, "corrupt-check-time": "5m", "scrub-interval": "0" }), {
      ...own,
      initialCheck: true,
      checkMs: 300_000,
      compactHashCheckMs: 60_000,
      scrubMs: 0,
    });
    const former = {
      "experimental-initial-corrupt-check": "true",
      "experimental-corrupt-check-time": "2s",
      "experimental-compact-hash-check-enabled": "true",
      "experimental-compact-hash-check-time": "3s",
    };
    assert.deepEqual(of(former), {
      ...own,
      initialCheck: true,
      checkMs: 2_000,
      compactHashCheckMs: 3_000,
      scrubMs: day,
    });
  });

  it("leave comparing and fencing to the operator, if it manages the member", () => {
    const { compareMs, fencesItself } = config({ "boot-dir": "/boot" }).integrity;
    assert.deepEqual([compareMs, fencesItself], [0, false]);
  });

  it("refuse a gate that etcd does not have, and one that is neither true nor false", () => {
    assert.throws(() => config({ "feature-gates": "Nonsense=true" }), /unrecognized feature gate/);
    assert.throws(() => config({ "feature-gates": "CompactHashCheck" }), /=true or .*=false/);
  });
});

describe("the record of the last run", () => {
  /** A store with a byte flipped that no start reads by itself: in the filter of its table. */
  async function damagedStore(dir: DataDir): Promise<void> {
    const backend = await LevelBackend.open(dir.storePath());
    await backend.commit([{ type: "put", key: Buffer.from("k"), value: Buffer.from("v") }]);
    await backend.flush();
    await backend.close();
    const name = readdirSync(dir.storePath()).find((each) => each.endsWith(".ldb")) ?? "";
    const path = join(dir.storePath(), name);
    const bytes = readFileSync(path);
    bytes[2] = (bytes[2] ?? 0) ^ 1;
    writeFileSync(path, bytes);
  }

  it("makes the next start verify all checksums if the process ended while it opened the store", async () => {
    using place = scratch();
    await damagedStore(place.dir);
    const first = new LastRun(place.dir);
    await first.checkStore(place.dir.storePath(), silentLogger);
    const second = new LastRun(place.dir);
    const checked = second.checkStore(place.dir.storePath(), silentLogger);
    await assert.rejects(checked, { code: "corruption", message: /\.ldb is damaged/ });
  });

  it("tolerates one run without shutdown, but not several in a row", async () => {
    using place = scratch();
    await damagedStore(place.dir);
    for (let killed = 0; killed < 2; killed++) {
      const life = new LastRun(place.dir);
      await life.checkStore(place.dir.storePath(), silentLogger);
      life.onStoreOpen();
    }
    const third = new LastRun(place.dir);
    await assert.rejects(third.checkStore(place.dir.storePath(), silentLogger), {
      code: "corruption",
    });
    third.onCaughtUp();
    third.onShutdown();
    assert.equal(place.dir.readLastRun(), null);
    await new LastRun(place.dir).checkStore(place.dir.storePath(), silentLogger);
  });

  it("records a long run without blocking the event loop, and not after a shutdown", async (t) => {
    using place = scratch();
    t.mock.timers.enable({ apis: ["setTimeout"] });
    const life = new LastRun(place.dir);
    life.onStoreOpen();
    t.mock.timers.tick(300_000);
    assert.notEqual(place.dir.readLastRun(), "serving 0\n");
    while (place.dir.readLastRun() !== "serving 0\n") await setImmediate();
    const late = place.dir.updateLastRun("serving 0");
    life.onShutdown();
    await late;
    assert.equal(place.dir.readLastRun(), null);
  });
});
