/** The Job that turns the copy of a member's volume into the first member of a new cluster, also if it is interrupted. */
import assert from "node:assert/strict";
import { existsSync, mkdirSync, readdirSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { type RestoreOptions, runRestore } from "../../operator/transfer/restore.ts";
import { TransferError } from "../../src/backup/transfer/result.ts";
import { commandOf } from "../support/cluster.ts";
import { command } from "../support/command-io.ts";
import { databaseOf, exampleMachine, scratch, withDigest } from "../support/fixtures/offline.ts";

const NONCE = "n1";
const BUMP = 1_000;
const example = await exampleMachine();
const { revision } = example.machine.store;
const snapshot = withDigest(await databaseOf(example));

/** A volume with the data of a member of another cluster. */
async function copiedVolume(): Promise<{ readonly dataDir: string } & Disposable> {
  const folder = scratch();
  const [file, dataDir] = [join(folder.path, "snapshot.db"), join(folder.path, "data")];
  writeFileSync(file, snapshot);
  const { code, stderr } = await command([
    "snapshot",
    "restore",
    file,
    `--data-dir=${dataDir}`,
    "--keep-revision",
  ]);
  assert.equal(code, 0, stderr);
  rmSync(file);
  return { dataDir, [Symbol.dispose]: () => folder[Symbol.dispose]() };
}

function optionsFor(dataDir: string, more: Partial<RestoreOptions> = {}): RestoreOptions {
  const url = "http://new-0.new-peers.data.svc:2380";
  return {
    snapshot: null,
    dataDir,
    nonce: NONCE,
    inPlace: false,
    quorate: commandOf("quorate"),
    member: {
      name: "new-0",
      initialCluster: `new-0=${url}`,
      initialClusterToken: `data/new#${NONCE}`,
      peerUrls: url,
      bumpRevision: BUMP,
      incarnation: 1,
    },
    signal: AbortSignal.timeout(300_000),
    now: () => 0,
    log: () => {},
    ...more,
  };
}

class Interrupted extends Error {}

function interrupt(): never {
  throw new Interrupted();
}

describe("restoring the copy of a volume", () => {
  it("is completed by the next attempt, whatever the last one had reached", async () => {
    using volume = await copiedVolume();
    const { dataDir } = volume;
    const folder = join(dataDir, "..");
    let calls = 0;
    const interruptions: readonly Partial<RestoreOptions>[] = [
      { log: interrupt },
      { now: () => (++calls === 2 ? interrupt() : 0) },
    ];
    for (const interruption of interruptions)
      await assert.rejects(runRestore(optionsFor(dataDir, interruption)), Interrupted);
    // Stops between the marker and the exchange of the directories.
    const aside = `${dataDir}.before-${NONCE}`;
    mkdirSync(aside);
    await assert.rejects(runRestore(optionsFor(dataDir)), /created by another process/);
    rmSync(aside, { recursive: true });
    const result = await runRestore(optionsFor(dataDir));
    assert.equal(result.revision, revision + BUMP);
    assert.deepEqual(readdirSync(folder).toSorted(), ["data", "data.restored"]);
    assert.deepEqual(await runRestore(optionsFor(dataDir)), result);
    const { stdout } = await command(["hashkv", `--data-dir=${dataDir}`, "-o", "json"]);
    assert.equal((JSON.parse(stdout) as { hashRevision: number }).hashRevision, result.revision);
  });

  it("deletes nothing if the volume cannot tell whether the new data were moved", async () => {
    using folder = scratch();
    const dataDir = join(folder.path, "data");
    const [aside, work] = [`${dataDir}.before-${NONCE}`, `${dataDir}.restore-${NONCE}`];
    // The state between the two renames. A link to itself fails as a disk with an I/O error does, not with ENOENT.
    for (const path of [aside, work]) mkdirSync(path);
    symlinkSync("data", join(work, "data"));
    writeFileSync(
      `${dataDir}.restored`,
      JSON.stringify({ nonce: NONCE, phase: "built", result: {} }),
    );
    await assert.rejects(runRestore(optionsFor(dataDir)), { code: "ELOOP" });
    assert.ok(existsSync(aside) && existsSync(work));
  });

  it("fails for good if the volume holds no member's data", async () => {
    using folder = scratch();
    const dataDir = join(folder.path, "data");
    const isPermanent = (error: unknown): boolean =>
      error instanceof TransferError && error.reason === "NotFound";
    await assert.rejects(runRestore(optionsFor(dataDir)), isPermanent);
    assert.equal(existsSync(dataDir), false);
  });
});
