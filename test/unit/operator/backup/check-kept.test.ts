/** A schedule's check of its kept backups. The Job's own command runs against a directory that stands for the claim. */
import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { type TestContext, describe, it } from "node:test";
import type { QuorateBackup, QuorateBackupSpec } from "../../../../operator/api/gen/types.ts";
import { backupHealth } from "../../../../operator/backup/health.ts";
import { CLAIM_ROOT } from "../../../../operator/backup/jobs/storage.ts";
import { BACKUP_UID_ANNOTATION } from "../../../../operator/backup/names.ts";
import {
  PERSISTENT_VOLUME_CLAIM,
  QUORATE_BACKUP,
  QUORATE_BACKUP_SCHEDULE,
  VOLUME_SNAPSHOT,
} from "../../../../operator/kube/resources.ts";
import { timeText } from "../../../../src/base/time-text.ts";
import { runTransfer } from "../../../../operator/transfer/transfer.ts";
import {
  BackupSandbox,
  NAMESPACE,
  at,
  backupSpec,
} from "../../../model/operator/backup-sandbox.ts";

const HOUR = 3_600_000;
const JOB = "kv-exists";
const ON_CLAIM = { pvc: { claimName: "shelf", subPath: "kv" } };

/** A suspended schedule that keeps two backups. */
class Shelf extends BackupSandbox {
  readonly root: string = mkdtempSync(join(tmpdir(), "quorate-shelf-"));

  static async open(context: TestContext): Promise<Shelf> {
    const shelf = new Shelf();
    context.after(() => rmSync(shelf.root, { recursive: true }));
    await shelf.make(PERSISTENT_VOLUME_CLAIM, "shelf", {});
    const backupTemplate = { spec: backupSpec() };
    const spec = { schedule: "@daily", suspend: true, retention: { keepLast: 2 }, backupTemplate };
    await shelf.make(QUORATE_BACKUP_SCHEDULE, "kv", { spec });
    return shelf;
  }

  async add(name: string, destination: QuorateBackupSpec["destination"] = ON_CLAIM): Promise<void> {
    const metadata = { ...at(name), labels: { "quorate.io/schedule": "kv" } };
    await this.make(QUORATE_BACKUP, name, { metadata, spec: { ...backupSpec(), destination } });
    const status = { phase: "Complete", verified: true, completedAt: timeText(this.time.wall()) };
    this.api.setStatus(QUORATE_BACKUP, at(name), status);
    await this.store(name);
    await this.time.run(60_000);
  }

  async fileOf(name: string): Promise<string> {
    const { uid } = (await this.backup(name)).metadata;
    return join(this.root, `kv/${name}-${uid}/snapshot.db.gz`);
  }

  async store(name: string): Promise<void> {
    const file = await this.fileOf(name);
    mkdirSync(dirname(file), { recursive: true });
    writeFileSync(file, "snapshot");
  }

  /** Lets a period pass. Resolves to whether the schedule has then created its Job. */
  async isDue(hours = 6): Promise<boolean> {
    await this.time.run(hours * HOUR);
    await this.settleSchedule("kv");
    return (await this.job(JOB)) !== null;
  }

  async check(): Promise<void> {
    assert.ok(await this.isDue());
    const [, ...args] = (await this.job(JOB))?.spec.template.spec.containers[0]?.args ?? [];
    const local = args
      .filter((arg) => !arg.startsWith("--result="))
      .map((arg) => arg.replace(CLAIM_ROOT, this.root));
    let message = "";
    const exitCode = await runTransfer(local, {
      signal: new AbortController().signal,
      now: () => this.time.wall(),
      log: () => {},
      print: (text) => void (message = text),
    });
    assert.equal(exitCode, 0, message);
    await this.endPod(JOB, { exitCode, message });
    this.setJob(JOB, "Complete");
    await this.settleSchedule("kv");
  }

  async all(): Promise<readonly QuorateBackup[]> {
    return (await this.person.list<QuorateBackup>(QUORATE_BACKUP, { namespace: NAMESPACE })).items;
  }

  async health(): Promise<string> {
    const { status, reason, message } = backupHealth(await this.all(), [], this.time.wall(), 0);
    return `${status} ${reason}: ${message}`;
  }
}

describe("a schedule's check of its backups", () => {
  it("reports a file that has disappeared, until it is back", async (context) => {
    const shelf = await Shelf.open(context);
    for (const name of ["first", "second"]) await shelf.add(name);
    await shelf.check();
    assert.match(await shelf.health(), /^True Complete/);
    assert.equal(await shelf.isDue(5), false);
    rmSync(await shelf.fileOf("second"));
    await shelf.check();
    assert.match(await shelf.health(), /^False Missing: .* no longer exist: second\./);
    assert.deepEqual(shelf.events, ["kv Warning BackupMissing"]);
    await shelf.store("second");
    await shelf.check();
    assert.match(await shelf.health(), /^True Complete/);
  });

  it("reports a file in a cold tier, but not as missing, until it is readable again", async (context) => {
    const shelf = await Shelf.open(context);
    for (const name of ["first", "second"]) await shelf.add(name);
    assert.ok(await shelf.isDue());
    await shelf.succeed(JOB, { kind: "exists", missing: [], cold: [0] });
    await shelf.settleSchedule("kv");
    assert.match(await shelf.health(), /^False Cold: .* first: the file is in a cold/);
    assert.deepEqual(shelf.events, ["kv Warning BackupCheckFailed"]);
    assert.ok(await shelf.isDue());
    await shelf.fail(JOB, "StoreUnreachable");
    await shelf.settleSchedule("kv");
    assert.match(await shelf.health(), /^False Cold: .*StoreUnreachable/);
    await shelf.check();
    assert.match(await shelf.health(), /^True Complete/);
  });

  it("keeps an older backup in place of a missing one, which expires at its usual time", async (context) => {
    const shelf = await Shelf.open(context);
    const keptAfter = async (name: string): Promise<string[]> => {
      await shelf.add(name);
      await shelf.settleSchedule("kv");
      return (await shelf.all()).map(({ metadata }) => metadata.name);
    };
    for (const name of ["a", "b"]) await shelf.add(name);
    rmSync(await shelf.fileOf("b"));
    await shelf.check();
    assert.deepEqual(await keptAfter("c"), ["a", "b", "c"]);
    assert.deepEqual(await keptAfter("d"), ["c", "d"]);
    assert.match(await shelf.health(), /^True Complete/);
  });

  it("does not take a store that fails for one without files", async (context) => {
    const shelf = await Shelf.open(context);
    await shelf.add("only");
    assert.ok(await shelf.isDue());
    await shelf.fail(JOB, "StoreUnreachable");
    await shelf.settleSchedule("kv");
    assert.match(await shelf.health(), /^True .* check of only failed: because of StoreUnreach/);
    assert.deepEqual(shelf.events, ["kv Warning BackupCheckFailed"]);
    await shelf.check();
    assert.doesNotMatch(await shelf.health(), /failed/);
  });

  it("reaches every place, even if the store of an older backup is gone", async (context) => {
    const shelf = await Shelf.open(context);
    await shelf.add("older", { storeRef: { name: "gone" } });
    await shelf.add("newer");
    await shelf.person.delete(PERSISTENT_VOLUME_CLAIM, at("shelf"));
    await shelf.isDue();
    await shelf.settleSchedule("kv");
    assert.match(await shelf.health(), /^False Missing: .*: newer\..* no QuorateBackupStore gone/);
  });

  it("reports a VolumeSnapshot that has disappeared, without a Job", async (context) => {
    const shelf = await Shelf.open(context);
    for (const name of ["lost", "there"]) await shelf.add(name, { volumeSnapshot: {} });
    const annotations = { [BACKUP_UID_ANNOTATION]: (await shelf.backup("there")).metadata.uid };
    await shelf.make(VOLUME_SNAPSHOT, "there", { metadata: { ...at("there"), annotations } });
    assert.equal(await shelf.isDue(), false);
    assert.match(await shelf.health(), /^False Missing: .* no longer exist: lost\./);
  });
});
