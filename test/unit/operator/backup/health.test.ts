/** The condition BackupHealthy in different situations. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { QuorateBackup, QuorateBackupSchedule } from "../../../../operator/api/gen/types.ts";
import { backupHealth } from "../../../../operator/backup/health.ts";
import { backupSpec } from "../../../model/operator/backup-sandbox.ts";

function backup(
  time: string,
  phase: "Complete" | "Failed" | "Running",
  verified = true,
): QuorateBackup {
  return {
    apiVersion: "quorate.io/v1alpha1",
    kind: "QuorateBackup",
    metadata: { name: time, creationTimestamp: time, labels: { "quorate.io/schedule": "nightly" } },
    spec: backupSpec(),
    status: { phase, verified, ...(phase === "Running" ? {} : { completedAt: time }) },
  };
}

const NIGHTLY: QuorateBackupSchedule = {
  apiVersion: "quorate.io/v1alpha1",
  kind: "QuorateBackupSchedule",
  metadata: { name: "nightly", creationTimestamp: "2026-01-01T00:00:00Z" },
  spec: { schedule: "0 2 * * *", backupTemplate: { spec: backupSpec() } },
};
const SUSPENDED: QuorateBackupSchedule = { ...NIGHTLY, spec: { ...NIGHTLY.spec, suspend: true } };
const good = backup("2026-01-03T02:00:00Z", "Complete");
const bad = backup("2026-01-03T02:00:00Z", "Failed");
const old = backup("2026-01-02T02:00:00Z", "Complete");

describe("backupHealth", () => {
  const table: readonly [
    string,
    readonly QuorateBackup[],
    readonly QuorateBackupSchedule[],
    string,
    string,
  ][] = [
    ["a cluster without backups and schedules", [], [], "2026-01-03T03:00:00Z", "Unknown NoBackup"],
    [
      "a schedule before its first scheduled time",
      [],
      [NIGHTLY],
      "2026-01-01T01:00:00Z",
      "Unknown NoBackup",
    ],
    ["a schedule without any success", [], [NIGHTLY], "2026-01-03T03:00:00Z", "False Overdue"],
    ["a success in time", [good], [NIGHTLY], "2026-01-03T03:00:00Z", "True Complete"],
    ["a success without a schedule", [good], [], "2026-02-03T03:00:00Z", "True Complete"],
    ["a failure after a success", [old, bad], [NIGHTLY], "2026-01-03T02:10:00Z", "False Failed"],
    [
      "a success and a running backup",
      [old, backup("2026-01-03T02:00:00Z", "Running")],
      [NIGHTLY],
      "2026-01-03T02:10:00Z",
      "True Complete",
    ],
    [
      "a large database, whose next backup takes long",
      [{ ...old, status: { ...old.status, sizeBytes: 30e9 } }],
      [NIGHTLY],
      "2026-01-03T03:00:00Z",
      "True Complete",
    ],
    ["a success that is too old", [old], [NIGHTLY], "2026-01-03T03:00:00Z", "False Overdue"],
    [
      "an old success and a suspended schedule",
      [old],
      [SUSPENDED],
      "2026-01-09T03:00:00Z",
      "True Complete",
    ],
    [
      "a success that was not verified",
      [backup("2026-01-03T02:00:00Z", "Complete", false)],
      [],
      "2026-01-03T03:00:00Z",
      "True Unverified",
    ],
  ];
  for (const [situation, backups, schedules, now, expected] of table) {
    it(`is ${expected} for ${situation}`, () => {
      const { status, reason } = backupHealth(backups, schedules, Date.parse(now), 0);
      assert.equal(`${status} ${reason}`, expected);
    });
  }
});
