/** Members of a release still know where their data came from, and what they have set aside can still be found and restored. */
import assert from "node:assert/strict";
import { mkdtempSync, renameSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, relative } from "node:path";
import { after, before, describe, it } from "node:test";
import { DataDir } from "../../node/replica/storage/data-dir.ts";
import { FIRST_ID_SEED } from "../../node/replica/storage/member-ids.ts";
import { findSetAside } from "../../node/replica/storage/set-aside.ts";
import { listBackups } from "../../src/backup/list-backups.ts";
import { openStore } from "../../src/backup/transfer/options.ts";
import { nonceOfPreviousDir } from "../../src/process/restore-dir.ts";
import { jsonOf, releasesSince, unpack } from "../support/releases.ts";
import { until } from "../support/tools.ts";
import { transferOptions } from "../support/transfer-commands.ts";
import { LIFETIME_MS, quorate, startAll } from "./programs.ts";
import { inPlaceFlags, NONCE, originOf, type Origins, sites, VALUES } from "./set-aside.ts";
import { backupFlags, transfer } from "./succession.ts";

for (const release of releasesSince("a7650d3d"))
  describe(`members of release ${release} that have set data aside`, () => {
    const { copyIds, emptyAtUnixMs } = jsonOf(release, "origins.json") as Origins;
    const folder = mkdtempSync(join(tmpdir(), "released-"));
    const previous = `restored.before-${NONCE}`;
    const dataDirOf = (name: string): DataDir => new DataDir(join(folder, name), null);
    before(() => unpack(release, "set-aside.tar.gz", folder));
    after(() => rmSync(folder, { recursive: true }));

    async function setAsideBy(name: string): Promise<string[]> {
      const dataDir = dataDirOf(name);
      const isKnown = async (): Promise<boolean> => (await findSetAside(dataDir)) !== null;
      await until("the disk answers", LIFETIME_MS, isKnown);
      return ((await findSetAside(dataDir)) ?? []).map(({ path }) => relative(folder, path));
    }

    async function assertHas(name: string, value: string): Promise<void> {
      const extracted = await quorate("snapshot", "extract", join(folder, name));
      assert.match(extracted, new RegExp(`\\b${value}\\b`));
    }

    it("are witnesses unless they are unconfirmed copies, and know whether their cluster began empty", async () => {
      const { three, restored } = await sites();
      const members = await startAll(folder, [...three, restored]);
      try {
        assert.ok(emptyAtUnixMs > 0);
        assert.deepEqual(await Promise.all(three.map(originOf)), [
          { witness: true, copyId: copyIds[0], beganEmpty: true, emptyAtUnixMs },
          { witness: true, copyId: copyIds[1], beganEmpty: true, emptyAtUnixMs: 0 },
          { witness: false, copyId: copyIds[2], beganEmpty: true, emptyAtUnixMs: 0 },
        ]);
        assert.equal((await originOf(restored)).beganEmpty, false);
      } finally {
        await members.stop();
      }
      assert.notEqual(dataDirOf(previous).readIdentity().idSeed, FIRST_ID_SEED);
    });

    it("list that data", async () => {
      assert.deepEqual(await Promise.all(["outvoted", "copy", "restored"].map(setAsideBy)), [
        ["outvoted/member/kept-store.1"],
        ["copy/member/damaged"],
        [previous],
      ]);
      assert.equal(nonceOfPreviousDir(join(folder, previous)), NONCE);
    });

    it("keep a store that was outvoted, even after a crash before it got its new name", async () => {
      const kept = "outvoted/member/kept-store.1";
      renameSync(join(folder, kept), join(folder, "outvoted/member/store.0"));
      dataDirOf("outvoted").dropUnusedStores();
      await assertHas(kept, VALUES.outvoted);
    });

    it("tell a repeated restore that the previous data is kept, and can go back to that data", async () => {
      const { restored } = await sites();
      const again = [`--data-dir=${join(folder, restored.name)}`, `--nonce=${NONCE}`];
      const { previousBytes } = await transfer("replace", ...again);
      assert.ok(Number(previousBytes) > 0);
      await assertHas(restored.name, VALUES.right);
      const source = `--set-aside=${join(folder, previous)}`;
      await transfer("restore-set-aside", source, ...inPlaceFlags(folder, restored, "second"));
      await assertHas(restored.name, VALUES.replaced);
    });

    it("have a backup that a second member has confirmed", async () => {
      using store = await openStore(transferOptions(backupFlags(folder)));
      const { backups } = await listBackups(store, "backups", new AbortController().signal);
      assert.deepEqual(
        backups.map(({ manifest }) => manifest.confirmed),
        [true],
      );
    });
  });
