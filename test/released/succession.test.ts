/** The notes that a release has left in a store still say what has become of each cluster. */
import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { readContents } from "../../src/backup/archiver/lineage.ts";
import { readBackupFolder } from "../../src/backup/backup-succession.ts";
import { endsWith, type Succession } from "../../src/backup/succession.ts";
import { readNotes } from "../../src/backup/succession-notes.ts";
import { archiveIn, openStore } from "../../src/backup/transfer/options.ts";
import { transferOptions } from "../support/transfer-commands.ts";
import { archiveFlags, restoredHash } from "./copies.ts";
import { jsonOf, releasesSince, unpack } from "../support/releases.ts";
import { backupFlags, type Successors } from "./succession.ts";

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

    it("has the fate of each cluster in the archive", async () => {
      const options = transferOptions(archiveFlags(folder, "plain"));
      using store = await openStore(options);
      const archive = archiveIn(store, options);
      const histories = await archive.inventory(signal);
      const { periods } = await readContents(archive, histories, clusters.last.clusterID, signal);
      assertFates({ periods, notes: await readNotes(store, archive.folder, signal) });
    });

    it("has the fate of each cluster among the backups", async () => {
      using store = await openStore(transferOptions(backupFlags(folder)));
      const wanted = { path: "backups", namespace: "data", cluster: "kv" };
      const { periods } = await readBackupFolder(store, wanted, signal);
      assertFates({ periods, notes: await readNotes(store, wanted.path, signal) });
    });

    it("restores the cluster that was left behind, and the last one", async () => {
      for (const { clusterID, hash } of [clusters.open, clusters.last])
        assert.equal(await restoredHash(folder, "plain", [], [`--cluster-id=${clusterID}`]), hash);
    });
  });
