// @slow
/** What a store can restore is found from its files alone. */
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import {
  cpSync,
  mkdirSync,
  readFileSync,
  readdirSync,
  renameSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { readArguments } from "../../../../operator/plugin/arguments.ts";
import { restoreSourceOf } from "../../../../operator/plugin/restore-source.ts";
import { runArchive } from "../../../../node/cli/archive/commands.ts";
import { listSources } from "../../../../src/backup/archiver/list.ts";
import { outcomeText } from "../../../../node/cli/archive/outcome-text.ts";
import { ClaimStore } from "../../../../src/backup/claim.ts";
import { listBackups } from "../../../../src/backup/list-backups.ts";
import { StoreError } from "../../../../src/backup/store.ts";
import { StoredHistory, TieredStore } from "../../../support/stored-archive.ts";
import { captured } from "../../../support/transfer-commands.ts";
import { command } from "../../../support/command-io.ts";
import { scratch } from "../../../support/fixtures/offline.ts";
import { MachineFixture } from "../../../support/fixtures/state-machine.ts";

const NOON = Date.UTC(2026, 11, 19, 12);
const { signal } = new AbortController();
const folder = scratch();
const root = folder.path;
const store = new ClaimStore(root);
/** The folders of three backups, the oldest first. */
const backups = ["kv/b", "other/deep/c", "kv/a"].map((name) => `${name}-${randomUUID()}`);
const keys = backups.map((backup) => `${backup}/snapshot.db.gz`);

const archive = (...args) => captured(runArchive, [...args, `--store-dir=${root}`]);

/** Runs the restore that `archive fetch` has printed, without raising the revision. Returns the revision, or else the error. */
async function restoredRevision(log: string, dataDir: string): Promise<number | string> {
  const [, next] = /^next: quorate (.*) --min-revision=\S+ --data-dir=…$/m.exec(log) ?? [];
  const rest = [`--data-dir=${dataDir}`, "--keep-revision", "--output=json"];
  const { stdout, stderr } = await command([...next.split(" "), ...rest]);
  return stdout === "" ? stderr : JSON.parse(stdout).revision;
}

before(async () => {
  const first = new StoredHistory(root, "data/kv", await MachineFixture.open(), NOON, 5n);
  for (const backup of backups) {
    first.write(2);
    cpSync(join(root, await first.snapshot()), join(root, backup), { recursive: true });
  }
  first.write(3);
  const second = new StoredHistory(root, "data/kv", await MachineFixture.open(), NOON + 1e6, 6n);
  second.write(1);
  await second.snapshot();
  mkdirSync(join(root, "website"));
  writeFileSync(join(root, "website/manifest.json"), "{}");
});
after(() => folder[Symbol.dispose]());

describe("listBackups", () => {
  const keysBelow = async (path) =>
    (await listBackups(store, path, signal)).backups.map(({ snapshot }) => snapshot.key);

  it("lists the backups below a folder, the newest first, without the snapshots of archives", async () => {
    assert.deepEqual(await keysBelow(null), keys.toReversed());
    assert.deepEqual(await keysBelow("/kv/"), [keys[2], keys[0]]);
    assert.deepEqual(await keysBelow("k"), []);
    const { backups: all, broken } = await listBackups(store, null, signal);
    assert.deepEqual([all.map(({ path }) => path), broken], [["kv", "other/deep", "kv"], []]);
  });

  it("reports a backup that is incomplete or damaged", async () => {
    using copy = scratch();
    cpSync(root, copy.path, { recursive: true });
    rmSync(join(copy.path, backups[0], "manifest.json"));
    writeFileSync(join(copy.path, backups[1], "manifest.json"), "{");
    rmSync(join(copy.path, keys[2]));
    const listed = await listBackups(new ClaimStore(copy.path), null, signal);
    const faults = backups.map((name) => listed.broken.find((it) => it.folder === name)?.fault);
    assert.deepEqual([listed.backups, faults], [[], ["unfinished", "damaged", "damaged"]]);
  });

  it("fails if the store cannot be listed, or if a listed manifest is not delivered", async () => {
    await assert.rejects(listBackups(new ClaimStore(join(root, "absent")), "kv", signal));
    for (const kind of ["notFound", "denied"] as const) {
      const failing = Object.assign(new ClaimStore(root), {
        get: () => {
          throw new StoreError(kind, "no");
        },
      });
      await assert.rejects(listBackups(failing, "kv", signal), StoreError, kind);
    }
  });
});

describe("quorate archive list", () => {
  it("prints flags with which each state is fetched and restored", async () => {
    const { sources } = (await archive("list")).result;
    assert.deepEqual(
      sources.map(({ flags }) => flags.join(" ")),
      [
        "--path=data --cluster=kv --cluster-id=6",
        "--path=data --cluster=kv --cluster-id=5",
        ...keys.toReversed().map((key) => `--key=${key}`),
      ],
    );
    for (const { flags, revision } of sources) {
      using work = scratch();
      const { log } = await archive("fetch", ...flags, `--dir=${work.path}/files`);
      assert.equal(await restoredRevision(log, `${work.path}/data`), revision);
    }
  });

  it("is followed by a fetch that quotes the paths in its command", async () => {
    for (const flags of [["--path=data", "--cluster=kv", "--cluster-id=6"], [`--key=${keys[0]}`]]) {
      using work = scratch();
      const { log } = await archive("fetch", ...flags, `--dir=${work.path}/my files`);
      assert.match(log, /restore '[^']+my files\/base\.db' (--log='[^']+' )?--min-revision/);
    }
  });

  it("prints flags that kubectl quorate restore takes", async () => {
    const [newest, , backup] = (await archive("list")).result.sources;
    const sourceOf = ({ flags }, place) =>
      restoreSourceOf(readArguments(["restore", "new", place, ...flags]).flags, {
        metadata: { name: "new" },
        spec: {},
      });
    const storeRef = { name: "s3" };
    assert.deepEqual(sourceOf(newest, "--store=s3"), {
      archive: { storeRef, path: "data", cluster: "kv", clusterID: "6" },
    });
    assert.deepEqual(sourceOf(backup, "--store=s3"), { store: { storeRef, key: keys[2] } });
    assert.deepEqual(sourceOf(backup, "--claim=c"), { pvc: { claimName: "c", path: keys[2] } });
  });

  it("has a row for each history of a cluster that started empty with the same ID", async () => {
    using work = scratch();
    const inWork = (...args) => captured(runArchive, [...args, `--store-dir=${work.path}/store`]);
    // The empty cluster is written first, so that its folder can be renamed to that of a second history.
    for (const [startMs, writes] of [
      [NOON + 1e6, 1],
      [NOON + 250, 8],
    ]) {
      const machine = await MachineFixture.open();
      const history = new StoredHistory(`${work.path}/store`, "kv", machine, startMs);
      history.write(1);
      await history.snapshot();
      history.write(writes);
      if (writes === 1) renameSync(`${work.path}/store/kv/5`, `${work.path}/store/kv/5-2`);
    }
    const { sources } = (await inWork("list")).result;
    assert.deepEqual(
      sources.map(({ revision }) => revision),
      [3, 10],
    );
    for (const { flags, revision } of sources) {
      const { log } = await inWork("fetch", ...flags, `--dir=${work.path}/files${revision}`);
      assert.equal(await restoredRevision(log, `${work.path}/data${revision}`), revision);
    }
    const { flags } = readArguments(["restore", "new", "--store=s3", ...sources[1].flags]);
    const { archive: source } = restoreSourceOf(flags, { metadata: { name: "new" }, spec: {} });
    assert.deepEqual(source.at, { time: "2026-12-19T12:00:09.250Z" });
  });

  it("marks what is in a cold tier", async () => {
    const tiered = new TieredStore(root);
    const bases = "data/kv/5/base";
    const [oldest] = readdirSync(join(root, bases)).toSorted();
    tiered.coldKeys.add(keys[0]).add(`${bases}/${oldest}/snapshot.db.gz`);
    const listed = await listSources(tiered, { path: null, cluster: null, signal });
    const isCold = listed.sources.map(({ problem }) => problem !== null);
    assert.deepEqual(isCold, [false, true, false, false, true]);
    assert.match(outcomeText(listed), /^archive \(!\) +kv +2026-12-19T12:00:02Z .*-id=5$/m);
  });

  it("tells an empty folder from a store that cannot be read", async () => {
    const empty = await archive("list", "--path=nothing");
    assert.deepEqual([empty.code, empty.result.sources], [0, []]);
    const absent = await captured(runArchive, ["list", `--store-dir=${root}/absent`]);
    assert.deepEqual([absent.code, absent.result.kind], [1, "failure"]);
  });
});

describe("quorate archive fetch --key", () => {
  it("keeps no file that differs from its manifest, and takes no time", async () => {
    using work = scratch();
    cpSync(join(root, backups[0]), join(work.path, "b"), { recursive: true });
    writeFileSync(join(work.path, "b/snapshot.db.gz"), readFileSync(join(root, keys[1])));
    const dir = join(work.path, "files");
    const args = ["fetch", `--store-dir=${work.path}`, "--key=b/snapshot.db.gz", `--dir=${dir}`];
    const { result } = await captured(runArchive, args);
    assert.deepEqual([result.reason, readdirSync(dir)], ["SnapshotDamaged", []]);
    const timed = await captured(runArchive, [...args, "--to-revision=2"]);
    assert.match(timed.result.message, /remove --to-revision=2/);
  });
});
