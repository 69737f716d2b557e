/** The notes that a release has left in a store still say what has become of each cluster. */
import assert from "node:assert/strict";
import { globSync, mkdirSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { readContents } from "../../src/backup/archiver/lineage.ts";
import { readBackupFolder } from "../../src/backup/backup-succession.ts";
import { endsWith, type Succession, waiverOf } from "../../src/backup/succession.ts";
import { readNotes } from "../../src/backup/succession-notes.ts";
import { archiveIn, openStore } from "../../src/backup/transfer/options.ts";
import { transferOptions } from "../support/transfer-commands.ts";
import { archiveFlags, restoredHash } from "./copies.ts";
import { jsonOf, releasesSince, unpack } from "../support/releases.ts";
import { backupFlags, storeCluster, type Successors } from "./succession.ts";

const { signal } = new AbortController();

for (const release of releasesSince("64cfac89"))
  describe(`a store that four clusters of release ${release} have used in turn`, () => {
    const clusters = jsonOf(release, "succession.json") as Successors;
    const folder = mkdtempSync(join(tmpdir(), "released-"));
    before(() => unpack(release, "succession.tar.gz", folder));
    after(() => rmSync(folder, { recursive: true }));

    function assertFates(succession: Succession): void {
      const { replaced, restored, open, last } = clusters;
      assert.deepEqual(
        (["replaced", "restored", "open"] as const).map((fate) =>
          endsWith(fate, succession).map(({ clusterId }) => clusterId),
        ),
        [[replaced.clusterID], [restored.clusterID], [open.clusterID, last.clusterID]],
      );
    }

    async function readArchive(): Promise<Succession> {
      const options = transferOptions(archiveFlags(folder, "plain"));
      using store = await openStore(options);
      const archive = archiveIn(store, options);
      const histories = await archive.inventory(signal);
      return await readContents(archive, histories, clusters.last.clusterID, signal);
    }

    async function readBackups(): Promise<Succession> {
      using store = await openStore(transferOptions(backupFlags(folder)));
      const wanted = { path: "backups", namespace: "data", cluster: "kv" };
      const { periods } = await readBackupFolder(store, wanted, signal);
      return { periods, notes: await readNotes(store, wanted.path, signal) };
    }

    it("has the fate of each cluster in the archive", async () => assertFates(await readArchive()));

    it("has the fate of each cluster among the backups", async () =>
      assertFates(await readBackups()));

    it("restores the cluster that was left behind, and the last one", async () => {
      for (const { clusterID, hash } of [clusters.open, clusters.last])
        assert.equal(await restoredHash(folder, "plain", [], [`--cluster-id=${clusterID}`]), hash);
    });

    if (!releasesSince("a7650d3d").includes(release)) return;

    it("has dismissals that cover no higher revision", async () => {
      for (const succession of [await readArchive(), await readBackups()]) {
        const [last] = endsWith("replaced", succession);
        assert.equal(waiverOf({ ...last, revision: last.revision + 1 }, succession.notes), null);
      }
    });

    it("says that each archived cluster began empty, in the fields that this archiver writes", async () => {
      const { periods } = await readArchive();
      assert.deepEqual(new Set(periods.map(({ beganEmpty }) => beganEmpty)), new Set([true]));
      const fresh = join(folder, "fresh");
      mkdirSync(join(fresh, "plain"), { recursive: true });
      await storeCluster(fresh, "replaced", {});
      const [stored, now] = [folder, fresh].map((root): Record<string, unknown> => {
        const [file] = globSync(join(root, "plain/kv/*/origin.json"));
        return JSON.parse(readFileSync(file, "utf8"));
      });
      for (const origin of [stored, now]) assert.ok(Number(origin["emptyAtUnixMs"]) > 0);
    });
  });
