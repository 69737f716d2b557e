/** The operator understands what a release has recorded about tasks, backups, and deleted users. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import {
  CONFIG_MAP,
  PERSISTENT_VOLUME_CLAIM,
  QUORATE_BACKUP,
  QUORATE_TASK,
  VOLUME_SNAPSHOT,
} from "../../operator/kube/resources.ts";
import { at } from "../model/operator/problems.ts";
import { MINUTE, settled } from "../model/operator/settled.ts";
import { backUp, restoreBackup } from "../model/operator/users.ts";
import { jsonOf, releasesSince } from "../support/releases.ts";
import { copyOf, type RequestRecords, runBackup } from "./request-records.ts";

for (const release of releasesSince("743dfa22"))
  describe(`records of release ${release}`, () => {
    const { task, claim, backup, backupMap, snapshot } = jsonOf(
      release,
      "requests.json.gz",
    ) as RequestRecords;

    it("keep a copy of a restore task from running", async () => {
      await settled(32, async (sandbox) => {
        sandbox.api.store.create(QUORATE_TASK, copyOf(task), "person");
        await sandbox.time.run(MINUTE);
        assert.equal(sandbox.taskStatus("back")?.conditions?.[0]?.reason, "NotRepeated");
      });
    });

    it("on a volume claim tell a new journal which tasks have run", async () => {
      await settled(32, async (sandbox) => {
        const text = claim.metadata.annotations?.["quorate.io/tasks"] ?? "";
        const metadata = { annotations: { "quorate.io/tasks": text } };
        sandbox.api.store.mergePatch(
          PERSISTENT_VOLUME_CLAIM,
          at(claim.metadata.name),
          { metadata },
          "person",
        );
        await sandbox.time.run(MINUTE);
        assert.match(text, /"back\/.*"Complete"/);
        assert.partialDeepStrictEqual(sandbox.journal?.tasks, JSON.parse(text));
      });
    });

    it("let a copy of a backup stand for the same data", async () => {
      await settled(32, async (sandbox) => {
        const { store } = sandbox.api;
        if (backupMap !== null) store.create(CONFIG_MAP, copyOf(backupMap), "person");
        store.create(VOLUME_SNAPSHOT, copyOf(snapshot), "person");
        store.create(QUORATE_BACKUP, copyOf(backup), "person");
        const { uri, revision, completedAt } = backup.status ?? {};
        const { status } = await runBackup(sandbox, "kept");
        assert.partialDeepStrictEqual(status, { phase: "Complete", uri, revision, completedAt });
      });
    });
  });

for (const release of releasesSince("f4ed1419"))
  it(`the record of release ${release} keeps a restore from bringing back a deleted user`, async () => {
    const { deletedUsers = assert.fail() } = jsonOf(release, "requests.json.gz") as RequestRecords;
    await settled(32, async (sandbox) => {
      const { api, world } = sandbox;
      api.store.create(CONFIG_MAP, copyOf(deletedUsers), "person");
      backUp(sandbox);
      sandbox.restores.users = new Map(
        ["web", "kept"].map((name) => [name, [`quorate.io/user/${name}`]]),
      );
      await restoreBackup(sandbox);
      assert.deepEqual([...world.users.keys()], ["kept"]);
    });
  });
