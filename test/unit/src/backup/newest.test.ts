// @slow
/** Which state counts as the newest in a folder that several clusters have used. */
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { globSync, mkdirSync, rmSync, utimesSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, describe, it } from "node:test";
import { runArchive } from "../../../../node/cli/archive/commands.ts";
import { reviewBackups } from "../../../../src/backup/backup-succession.ts";
import { ClaimStore } from "../../../../src/backup/claim.ts";
import { encodeManifest } from "../../../../src/backup/layout.ts";
import { type Findings, chooseNewest } from "../../../../src/backup/newest-state.ts";
import type { LeftBehind, Lineage } from "../../../../src/backup/succession.ts";
import { findNewestBackup } from "../../../../operator/transfer/newest.ts";
import { runTransfer } from "../../../../operator/transfer/transfer.ts";
import { timeText } from "../../../../src/base/time-text.ts";
import { StoredHistory } from "../../../support/stored-archive.ts";
import { captured } from "../../../support/transfer-commands.ts";
import { scratch } from "../../../support/fixtures/offline.ts";
import { MachineFixture } from "../../../support/fixtures/state-machine.ts";

const NOON = Date.UTC(2026, 11, 19, 12);
const HOUR_MS = 3_600_000;

const folder = scratch();
const root = folder.path;
after(() => folder[Symbol.dispose]());

/** Returns the ID of the newest cluster, null if there is none, or else the candidates or the error. */
async function newest(...args: readonly string[]): Promise<string | null> {
  const { result } = await captured(runTransfer, [...args, `--store-dir=${root}`]);
  if (result["kind"] === "failure") return `error: ${String(result["message"])}`;
  const choice = chooseNewest([result as unknown as Findings]);
  if (choice.kind !== "unclear") return choice.kind === "found" ? choice.newest.clusterID : null;
  assert.equal(result["kind"], "undecided", "an operator of 0.4.0 must not start empty");
  const ids = choice.candidates.map(({ clusterID }) => clusterID);
  return `unrelated: ${ids.toSorted().join(", ")}`;
}

async function skippedBy(...args: readonly string[]): Promise<string> {
  const { result } = await captured(runTransfer, [...args, `--store-dir=${root}`]);
  return chooseNewest([result as unknown as Findings]).skipped.join("; ");
}

describe("the newest state of an archive", () => {
  const search = (name: string) => newest("newest-archived", `--cluster=${name}`);

  async function archived(name: string, id: bigint, hour: number, machine?: MachineFixture) {
    const data = machine ?? (await MachineFixture.open());
    const history = new StoredHistory(root, name, data, NOON + hour * HOUR_MS, id);
    history.write(1);
    await history.snapshot();
    history.write(5);
  }

  it("is none only if there are no files", async () => {
    assert.equal(await search("first"), null);
    new StoredHistory(root, "first", await MachineFixture.open(), NOON).write(1);
    assert.match((await search("first")) ?? "", /^error: .*nothing to restore yet/);
  });

  it("is that of the successor in an archive without notes", async () => {
    const machine = await MachineFixture.open();
    await archived("rose", 0xan, 0, machine);
    await archived("rose", 0xbn, 1, machine);
    assert.equal(await search("rose"), "b");
  });

  it("is not that of an empty start that has overtaken the revision", async () => {
    await archived("overtaken", 0xan, 0);
    const machine = await MachineFixture.open();
    const empty = new StoredHistory(root, "overtaken", machine, NOON + HOUR_MS, 0xbn, true);
    empty.write(40);
    await empty.snapshot();
    assert.equal(await search("overtaken"), "unrelated: a, b");
  });

  it("is not that of a predecessor if the successor cannot be read", async () => {
    const machine = await MachineFixture.open();
    await archived("cut", 0xan, 0, machine);
    await archived("cut", 0xbn, 1, machine);
    const [manifest = ""] = globSync(join(root, "cut/b/base/*/manifest.json"));
    writeFileSync(manifest, "{");
    utimesSync(manifest, new Date(NOON + HOUR_MS), new Date(NOON + HOUR_MS));
    assert.match((await search("cut")) ?? "", /^error: .*cut\/b has files .* cannot be restored/);
    await archived("cut", 0xcn, 2, machine);
    assert.equal(await search("cut"), "c");
    assert.match(await skippedBy("newest-archived", "--cluster=cut"), /cut\/b has files/);
  });

  it("is none in another namespace, but the archive of that name is reported", async () => {
    await archived("data/moving", 0xan, 0);
    const args = ["newest-archived", "--path=data-dr", "--cluster=moving"];
    assert.equal(await newest(...args), null);
    assert.match(
      await skippedBy(...args),
      /data\/moving is the archive of a cluster with this name/,
    );
  });

  it("is not chosen silently if the revision fell", async () => {
    await archived("fell", 0xan, 0);
    await archived("fell", 0xbn, 1);
    const choice = /the cluster b .* did not get its data from the cluster a .*--cluster-id/;
    const archive = async (...args: readonly string[]) =>
      (await captured(runArchive, [...args, `--store-dir=${root}`, "--cluster=fell"])).result;
    const fetch = (dir: string, ...flags: readonly string[]) =>
      archive("fetch", `--dir=${join(root, dir)}`, ...flags);
    assert.match(String((await fetch("end"))["message"]), choice);
    assert.match(String((await fetch("revision", "--to-revision=4"))["message"]), choice);
    assert.equal(await search("fell"), "unrelated: a, b");
    assert.equal((await fetch("id", "--cluster-id=a"))["kind"], "archiveFetch");
    assert.equal(
      (await fetch("time", `--to-time=${timeText(NOON + 3_000)}`))["kind"],
      "archiveFetch",
    );
    const { leftBehind } = (await archive("status")) as { leftBehind: LeftBehind[] };
    assert.deepEqual(
      leftBehind.map((state) => ({ ...state, storedBytes: Number(state.storedBytes) > 0 })),
      [{ clusterID: "a", time: "2026-12-19T12:00:06.000Z", revision: 7, storedBytes: true }],
    );
  });
});

describe("the newest backup", () => {
  const search = (path: string) =>
    newest("newest-backup", `--path=${path}/`, "--cluster=kv", "--backup-namespace=data");

  /** Stores the files of a backup, and returns their folder. */
  function store(
    path: string,
    clusterId: string,
    hour: number,
    revision: number,
    changes = {},
  ): string {
    const uid = randomUUID();
    const dir = join(root, path, `b-${uid}`);
    mkdirSync(dir, { recursive: true });
    writeFileSync(join(dir, "snapshot.db"), "data");
    const storedAt = new Date(NOON + hour * HOUR_MS);
    utimesSync(join(dir, "snapshot.db"), storedAt, storedAt);
    const hash = "0".repeat(64);
    const manifest = encodeManifest({
      formatVersion: 1,
      backup: { namespace: "data", name: "b", uid },
      cluster: "kv",
      clusterId,
      serverVersion: "0.3.0",
      member: "kv-0",
      revision,
      authEnabled: false,
      created: timeText(NOON + hour * HOUR_MS),
      file: "snapshot.db",
      compression: "None",
      sizeBytes: 4,
      sha256: hash,
      storedBytes: 4,
      storedSha256: hash,
      ...changes,
    });
    writeFileSync(join(dir, "manifest.json"), manifest);
    return dir;
  }

  /** As the Job of a backup does at its end. Returns the IDs that it reports. */
  async function review(path: string, own: string, lineage: Lineage): Promise<string[]> {
    const wanted = { path, namespace: "data", cluster: "kv" };
    const { signal } = new AbortController();
    const found = await reviewBackups(new ClaimStore(root), wanted, { own, lineage }, signal);
    return found.map(({ clusterID, afterDismissal }) =>
      afterDismissal === true ? `${clusterID} after its dismissal` : clusterID,
    );
  }

  it("is none if only clusters with other names have backups", async () => {
    store("shared", "a", 0, 9, { cluster: "other" });
    rmSync(join(store("shared", "a", 1, 9, { cluster: "other" }), "snapshot.db"));
    assert.equal(await search("shared"), null);
  });

  it("is unknown if there are files that may be from an earlier cluster", async () => {
    rmSync(join(store("unfinished", "a", 0, 9), "manifest.json"));
    writeFileSync(join(store("damaged", "a", 0, 9), "manifest.json"), "{");
    store("parent/kv", "a", 0, 9);
    store("moved", "a", 0, 9, { backup: { namespace: "old", name: "b", uid: "u" } });
    for (const path of ["unfinished", "damaged", "parent", "moved"])
      assert.match((await search(path)) ?? "", /^error: .* has no newest backup of kv/, path);
  });

  for (const [path, damage] of Object.entries({
    lost: (dir: string) => rmSync(join(dir, "snapshot.db")),
    garbled: (dir: string) => writeFileSync(join(dir, "manifest.json"), "{"),
  }))
    it(`is not an older one if the files of the last one are ${path}`, async () => {
      damage(store(path, "a", 0, 8));
      store(path, "a", 1, 9);
      rmSync(join(store(path, "a", 2, 10), "manifest.json"));
      assert.equal(await search(path), "a", "older damage and an interrupted upload do not matter");
      const last = store(path, "a", 3, 11);
      damage(last);
      const message = (await search(path)) ?? "";
      assert.match(message, /^error: .*a later backup is damaged/);
      assert.ok(message.includes(last), message);
      rmSync(last, { recursive: true });
      assert.equal(await search(path), "a");
    });

  const skippedIn = (path: string) =>
    skippedBy("newest-backup", `--path=${path}`, "--cluster=kv", "--backup-namespace=data");

  it("has the highest revision of its cluster, although another has a later time", async () => {
    store("ahead", "a", 720, 1);
    store("ahead", "a", 1, 51);
    const wanted = { path: "ahead", namespace: "data", cluster: "kv" };
    const found = await findNewestBackup(
      new ClaimStore(root),
      wanted,
      new AbortController().signal,
    );
    assert.equal(found.newest?.revision, 51);
    assert.match(await skippedIn("ahead"), /revision 1\) has a later time/);
  });

  it("is reported with a later snapshot that has no manifest", async () => {
    store("bare", "a", 0, 9);
    const last = store("bare", "a", 1, 51);
    rmSync(join(last, "manifest.json"));
    assert.ok((await skippedIn("bare")).includes(last));
  });

  for (const [path, dismissal] of Object.entries({
    timed: `a@${new Date(NOON + 720 * HOUR_MS).toISOString()}`,
    untimed: "a",
  }))
    it(`is not passed over after the dismissal of an earlier one, which is ${path}`, async () => {
      const lineage = { isComplete: true, dismissed: [dismissal] };
      // The clock of the dismissed backup was ahead, so only the revision shows that the next one is later.
      store(path, "a", 720, 9);
      store(path, "b", 721, 2);
      assert.deepEqual(await review(path, "b", lineage), []);
      store(path, "a", 2, 10);
      const reported = path === "timed" ? "a" : "a after its dismissal";
      assert.deepEqual(await review(path, "b", lineage), [reported]);
      assert.equal(await search(path), "unrelated: a, b");
    });

  it("is that of a cluster that was restored in place, without a warning", async () => {
    store("place", "a", 0, 9);
    store("place", "b", 1, 5);
    assert.deepEqual(await review("place", "b", { isComplete: true, replaced: ["a"] }), []);
    assert.equal(await search("place"), "b");
  });

  it("is not that of a cluster whose predecessor has gone on beside it", async () => {
    const staging = { isComplete: true, replaced: ["a"] };
    const reports: string[][] = [];
    for (const hour of [0, 24, 48]) {
      store("beside", "a", hour, 9 + hour);
      store("beside", "b", hour + 1, 1e12);
      reports.push(await review("beside", "b", staging));
    }
    assert.deepEqual(reports, [[], ["a"], ["a"]]);
    assert.equal(await search("beside"), "unrelated: a, b");
  });

  it("is not that either if the first backups of that cluster have expired", async () => {
    const restoredFrom = [{ clusterID: "a", time: timeText(NOON) }];
    store("expired", "a", 48, 9);
    store("expired", "b", 49, 1e12);
    assert.deepEqual(await review("expired", "b", { replaced: ["a"], restoredFrom }), ["a"]);
    assert.equal(await search("expired"), "unrelated: a, b");
  });

  it("does not dismiss a predecessor that has gone on by its ID alone", async () => {
    store("alone", "b", 0, 1e12);
    store("alone", "a", 24, 9);
    store("alone", "b", 25, 1e12);
    await review("alone", "b", { isComplete: true, replaced: ["a"], dismissed: ["a"] });
    assert.deepEqual(globSync(join(root, "alone/succession/*.replaced.*")), []);
    assert.equal(await search("alone"), "unrelated: a, b");
  });

  it("is not that of an empty start with a higher revision, until the earlier one is dismissed", async () => {
    store("empty", "a", 0, 9);
    store("empty", "b", 1, 20);
    assert.deepEqual(await review("empty", "b", { isComplete: true }), ["a"]);
    assert.equal(await search("empty"), "unrelated: a, b");
    assert.deepEqual(await review("empty", "b", { isComplete: true, dismissed: ["a"] }), []);
    assert.equal(await search("empty"), "b");
  });

  it("is that of a copy only as long as the original stores nothing", async () => {
    const copy = {
      isComplete: true,
      restoredFrom: [{ clusterID: "a", time: timeText(NOON + HOUR_MS) }],
    };
    store("copied", "a", 0, 9);
    store("copied", "c", 2, 1e12);
    assert.deepEqual(await review("copied", "c", copy), []);
    assert.equal(await search("copied"), "c");
    store("copied", "a", 3, 10);
    assert.deepEqual(await review("copied", "a", { isComplete: true }), ["c"]);
    store("copied", "c", 4, 1e12);
    assert.deepEqual(await review("copied", "c", copy), ["a"]);
    assert.equal(await search("copied"), "unrelated: a, c");
    await review("copied", "a", { isComplete: true, dismissed: ["c"] });
    assert.equal(await search("copied"), "a");
  });
});
