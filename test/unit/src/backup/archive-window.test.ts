// @slow
/** What an archiver deletes. */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { existsSync, mkdirSync, readdirSync, rmSync, utimesSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, describe, it } from "node:test";
import { Sealer, type SealingKey, parseSealingKeys } from "../../../../src/archive/sealing.ts";
import { ArchiveStore } from "../../../../src/backup/archiver/archive-store.ts";
import { findRestore } from "../../../../src/backup/archiver/find-restore.ts";
import { Bases } from "../../../../src/backup/archiver/bases.ts";
import { runArchive } from "../../../../node/cli/archive/commands.ts";
import { outcomeText } from "../../../../node/cli/archive/outcome-text.ts";
import { ARCHIVER } from "../../../../src/backup/flags.ts";
import { optionsOf, scanOptions } from "../../../../src/backup/program.ts";
import { ClaimStore } from "../../../../src/backup/claim.ts";
import { SealedStore } from "../../../../src/backup/sealed-store.ts";
import { type ObjectStore, StoreError } from "../../../../src/backup/store.ts";
import type { Lineage } from "../../../../src/backup/succession.ts";
import { timeText } from "../../../../src/base/time-text.ts";
import { StoredHistory } from "../../../support/stored-archive.ts";
import { captured } from "../../../support/transfer-commands.ts";
import { scratch } from "../../../support/fixtures/offline.ts";
import { MachineFixture } from "../../../support/fixtures/state-machine.ts";

const NOON = Date.UTC(2026, 11, 19, 12);
const WEEK_SECONDS = 7 * 86_400;

/** Fails to delete after `allowed` objects. */
class RefusingStore extends ClaimStore {
  allowed = Number.POSITIVE_INFINITY;

  override async delete(...args: Parameters<ClaimStore["delete"]>): Promise<void> {
    if (this.allowed-- <= 0) throw new StoreError("failed", "not now");
    await super.delete(...args);
  }
}

/** Like a bucket with a retention policy: it keeps what was written after `sinceMs`. */
class RetainingStore extends ClaimStore {
  sinceMs = 0;
  refusals = 0;

  override async delete(key: string): Promise<void> {
    if (((await this.head(key))?.modifiedMs ?? 0) <= this.sinceMs) return await super.delete(key);
    this.refusals++;
    throw new StoreError("immutable", `${key} is retained`);
  }
}

describe("the window of an archive", () => {
  const folder = scratch();
  const root = folder.path;
  after(() => folder[Symbol.dispose]());

  /** A snapshot every ten seconds, from `fromSeconds` after noon on. */
  async function written(
    name: string,
    id: bigint,
    snapshots: number,
    fromSeconds = 0,
    machine?: MachineFixture,
  ) {
    const history = new StoredHistory(
      root,
      name,
      machine ?? (await MachineFixture.open()),
      NOON + fromSeconds * 1000,
      id,
    );
    const bases: string[] = [];
    for (let at = 0; at < snapshots; at++) {
      history.write(10);
      bases.push(await history.snapshot());
    }
    const left = (): number[] =>
      bases.flatMap((base, at) => (existsSync(join(root, base)) ? [at] : []));
    return { history, bases, left };
  }

  /** As the archiver of the cluster 5 does, with a window of 25 seconds. */
  function clean(
    name: string,
    nowMs: number,
    store: ObjectStore = new ClaimStore(root),
    lineage: Lineage = {},
  ): Promise<number> {
    const bases = new Bases({
      archive: new ArchiveStore(store, name),
      cluster: name,
      source: { endpoints: [], credentials: {}, passwordsFile: null, policy: "Any" },
      everyMs: 10_000,
      windowMs: 25_000,
      lineage,
      signal: new AbortController().signal,
      now: () => nowMs,
      log: () => {},
    });
    return bases.clean("5");
  }

  async function textOf(command: string, name: string): Promise<string> {
    const args = [command, `--store-dir=${root}`, `--cluster=${name}`];
    return outcomeText((await captured(runArchive, args)).result);
  }

  it("begins with the last snapshot before it, whatever the archiver's clock says", async () => {
    const { history, left } = await written("old", 5n, 6);
    assert.equal(await clean("old", NOON), 0, "by this clock nothing is old");
    // Two snapshots of two files each, and the two parts before the third.
    assert.equal(await clean("old", history.nowMs + WEEK_SECONDS * 1000), 6);
    assert.deepEqual(left(), [2, 3, 4, 5]);
    assert.equal(await clean("old", history.nowMs), 0);
  });

  it("keeps as many snapshots as it holds, although all clocks have jumped ahead", async () => {
    const { history, left } = await written("jump", 5n, 3);
    history.idle(WEEK_SECONDS);
    await history.snapshot();
    await clean("jump", history.nowMs);
    assert.deepEqual(left(), [1, 2]);
  });

  it("also moves while nothing is written", async () => {
    const { history, left } = await written("idle", 5n, 1);
    for (let at = 0; at < 6; at++) {
      history.idle(10);
      await history.snapshot();
    }
    await clean("idle", history.nowMs);
    const count = (name: string): number => readdirSync(join(root, history.folder, name)).length;
    assert.deepEqual([left(), count("base"), count("tail")], [[], 4, 3]);
  });

  it("does not begin with a snapshot that has decayed", async () => {
    const { history, bases, left } = await written("rot", 5n, 6);
    writeFileSync(join(root, bases[2] ?? "", "snapshot.db.gz"), "damaged");
    await clean("rot", history.nowMs);
    assert.deepEqual(left(), [1, 2, 3, 4, 5]);
  });

  it("leaves the history of another cluster that is being written, and the own one", async () => {
    const own = await written("two", 5n, 9);
    const other = await written("two", 6n, 7, 20);
    await clean("two", own.history.nowMs);
    assert.deepEqual([own.left(), other.left().length], [[5, 6, 7, 8], 7]);
  });

  it("keeps a dismissed cluster while it is needed, and then deletes it in spite of failures", async () => {
    const machine = await MachineFixture.open();
    const earlier = await written("line", 4n, 2, 0, machine);
    const { history } = await written("line", 5n, 2, 20, machine);
    await clean("line", history.nowMs, undefined, { dismissed: ["4"] });
    assert.deepEqual(earlier.left(), [0, 1]);
    for (let at = 0; at < 2; at++) {
      history.write(10);
      await history.snapshot();
    }
    const store = new RefusingStore(root);
    store.allowed = 2;
    await assert.rejects(clean("line", history.nowMs, store), /not now/);
    await clean("line", history.nowMs);
    const files = readdirSync(join(root, "line"), { recursive: true, withFileTypes: true });
    const kept = files.filter((file) => file.isFile() && file.parentPath.includes("line/4"));
    assert.deepEqual(kept, []);
  });

  /** Returns the revision of the newest state of the cluster 4. */
  async function lastOfEarlier(name: string): Promise<number> {
    const archive = new ArchiveStore(new ClaimStore(root), name);
    const { signal } = new AbortController();
    return (await findRestore({ archive, target: { kind: "end" }, clusterId: "4", signal })).span
      .revision;
  }

  it("keeps the last state of a cluster after which the revision fell, until it is dismissed", async () => {
    const earlier = await written("fell", 4n, 3);
    earlier.history.write(5);
    // The empty cluster overtakes the revision, and its first snapshots expire.
    const { history } = await written("fell", 5n, 9, 60);
    await clean("fell", history.nowMs);
    await clean("fell", history.nowMs);
    assert.deepEqual(earlier.left(), [2]);
    assert.equal(await lastOfEarlier("fell"), earlier.history.revision);
    await clean("fell", history.nowMs, undefined, { dismissed: ["4"] });
    assert.deepEqual(earlier.left(), []);
  });

  it("keeps a later history with the ID of one that was dismissed", async () => {
    const first = await written("again", 4n, 3);
    first.history.write(1);
    const { history } = await written("again", 5n, 6, 60);
    const status = ["status", `--store-dir=${root}`, "--cluster=again"];
    const text = outcomeText((await captured(runArchive, status)).result);
    const [flag = ""] = /--dismiss=\S+/.exec(text) ?? [];
    const dismissedBy = (word: string) => optionsOf(ARCHIVER, scanOptions([word])).dismiss;
    assert.throws(() => dismissedBy("--dismiss=4"), /ID@TIME/);
    const lineage = { dismissed: dismissedBy(flag) };
    await clean("again", history.nowMs, undefined, lineage);
    assert.deepEqual(first.left(), []);
    // Members with the same flags start empty twice more, and the archiver still has its flag.
    rmSync(join(root, history.folder), { recursive: true });
    const later = await written("again", 4n, 3, 200);
    later.history.write(1);
    const last = await written("again", 5n, 6, 300);
    await clean("again", last.history.nowMs, undefined, lineage);
    assert.deepEqual(later.left(), [2]);
  });

  const restoredFrom = [{ clusterID: "4", time: timeText(NOON + 40_000) }];
  for (const [name, what, lineage, kept] of [
    [
      "empty",
      "keeps the last state of a cluster whose data this one did not get",
      { isComplete: true },
      [1],
    ],
    [
      "copy",
      "keeps the last state of the original of a copy",
      { isComplete: true, restoredFrom },
      [1],
    ],
    [
      "place",
      "keeps the last state of a cluster that was restored in place",
      { isComplete: true, replaced: ["4"] },
      [1],
    ],
    ["machine", "keeps the last state of a cluster about which nothing is known", {}, [1]],
  ] as const)
    it(`${what}, although the revision has risen`, async () => {
      const machine = await MachineFixture.open();
      const earlier = await written(name, 4n, 2, 0, machine);
      const { history } = await written(name, 5n, 6, 60, machine);
      await clean(name, history.nowMs, undefined, lineage);
      // The notes are enough for an archiver that knows nothing.
      await clean(name, history.nowMs);
      assert.deepEqual(earlier.left(), kept);
    });

  it("keeps the last state of any number of such clusters", async () => {
    const earlier = [];
    for (let at = 0; at < 11; at++) {
      earlier.push(await written("many", BigInt(0x10 + at), 1, at * 30));
      earlier.at(-1)?.history.write(1);
    }
    const { history } = await written("many", 5n, 6, 400);
    await clean("many", history.nowMs);
    assert.deepEqual(
      earlier.map(({ left }) => left().length),
      [1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1],
    );
  });

  it("deletes a cluster that an earlier release has noted as replaced", async () => {
    const earlier = await written("noted", 4n, 2);
    mkdirSync(join(root, "noted/succession"));
    writeFileSync(join(root, `noted/succession/4.replaced.${earlier.history.nowMs}.json`), "{}");
    const { history } = await written("noted", 5n, 6, 60);
    await clean("noted", history.nowMs);
    assert.deepEqual(earlier.left(), []);
  });

  it("does not let a dismissal by ID follow a cluster that goes on writing", async () => {
    const other = await written("follow", 4n, 1, 50);
    const { history } = await written("follow", 5n, 6);
    await clean("follow", history.nowMs, undefined, { dismissed: ["4"] });
    other.history.write(1);
    for (let at = 0; at < 6; at++) {
      history.write(10);
      await history.snapshot();
    }
    await clean("follow", history.nowMs, undefined, { dismissed: ["4"] });
    assert.deepEqual(other.left(), [0]);
  });

  it("keeps a history that it cannot read, and says how to dismiss it", async () => {
    const earlier = await written("cut", 4n, 1);
    rmSync(join(root, earlier.bases[0] ?? "", "manifest.json"));
    const { history } = await written("cut", 5n, 6, 60);
    await clean("cut", history.nowMs);
    assert.deepEqual(earlier.left(), [0]);
    for (const command of ["status", "list"]) {
      const text = await textOf(command, "cut");
      assert.match(text, /--dismiss=4@2026-12-19T12:00:10.000Z/, command);
    }
    assert.match(await textOf("status", "cut"), /cannot restore .* cluster 4.* takes [\d.]+ /);
    await clean("cut", history.nowMs, undefined, { dismissed: ["4@2026-12-19T12:00:10.000Z"] });
    assert.deepEqual(earlier.left(), []);
  });

  it("keeps the newest confirmed snapshot without its log, until another is confirmed", async () => {
    const { history } = await written("doubt", 5n, 0);
    const bases: string[] = [];
    const store = async (...confirmations: readonly boolean[]): Promise<number[]> => {
      for (const isConfirmed of confirmations) {
        history.write(10);
        bases.push(await history.snapshot(isConfirmed));
      }
      await clean("doubt", history.nowMs);
      return bases.flatMap((base, at) => (existsSync(join(root, base)) ? [at] : []));
    };
    const left = await store(true, true, false, false, false, false, false, false);
    assert.deepEqual(left, [1, 4, 5, 6, 7]);
    assert.equal(readdirSync(join(root, history.folder, "log")).length, 4);
    const key = `--key=${bases[1]}/snapshot.db.gz`;
    for (const command of ["status", "list"])
      assert.ok((await textOf(command, "doubt")).includes(key), command);
    const fetch = ["fetch", `--store-dir=${root}`, key, `--dir=${join(root, "doubt-files")}`];
    assert.equal((await captured(runArchive, fetch)).code, 0);
    assert.deepEqual(await store(true), [5, 6, 7, 8]);
  });

  it("keeps a cluster that it cannot decrypt", async () => {
    const earlier = await written("sealed", 4n, 3);
    const sealer = new Sealer(
      parseSealingKeys(randomBytes(32).toString("base64"))[0] as SealingKey,
    );
    const log = join(root, earlier.history.folder, "log");
    for (const file of readdirSync(log)) {
      writeFileSync(join(log, file), Buffer.concat([sealer.head, Buffer.alloc(64)]));
      utimesSync(join(log, file), new Date(NOON), new Date(NOON));
    }
    const { history, left } = await written("sealed", 5n, 6, 60);
    await clean("sealed", history.nowMs, new SealedStore(new ClaimStore(root), null));
    assert.deepEqual(
      [earlier.left(), left()],
      [
        [0, 1, 2],
        [2, 3, 4, 5],
      ],
    );
  });

  it("deletes what a retention that is longer than the window has released, and waits for the rest", async () => {
    const { history, left } = await written("locked", 5n, 9);
    const store = new RetainingStore(root);
    assert.equal(await clean("locked", history.nowMs, store), 0);
    [store.sinceMs, store.refusals] = [NOON + 25_000, 0];
    await clean("locked", history.nowMs, store);
    const parts = readdirSync(join(root, history.folder, "log")).length;
    assert.deepEqual([left(), parts, store.refusals], [[2, 3, 4, 5, 6, 7, 8], 7, 2]);
  });
});
