import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { withDefaults } from "../../../../operator/api/apply-defaults.ts";
import type { ArchiveStatus } from "../../../../operator/api/gen/types.ts";
import { type ArchiveFacts, archiveState } from "../../../../operator/backup/archive-health.ts";
import type { ArchiveReport } from "../../../../operator/backup/archive-report.ts";
import { known, unknown } from "../../../../operator/cluster/model/observed-state.ts";

const NOW = Date.UTC(2026, 0, 5, 12);
const MINUTE = 60_000;
const DAY = 24 * 60 * MINUTE;

function ago(ms: number): string {
  return `${new Date(NOW - ms).toISOString().slice(0, 19)}Z`;
}

const REPORT: ArchiveReport = {
  restorableFrom: ago(7 * DAY),
  restorableTo: ago(4_000),
  revision: 88,
  lagSeconds: 4,
  gaps: [],
  provedAt: ago(DAY / 2),
  problem: null,
};

function facts(report: Partial<ArchiveReport>, more: Partial<ArchiveFacts> = {}): ArchiveFacts {
  const { archive } = withDefaults({
    storage: { size: "8Gi" },
    archive: { storeRef: { name: "s3" } },
  });
  assert.ok(archive !== undefined);
  return {
    now: NOW,
    spec: archive,
    obstacle: null,
    stopReason: null,
    report: known({ ...REPORT, ...report }),
    proofFailure: null,
    deployedUnixMs: NOW - 30 * DAY,
    previousStatus: undefined,
    ...more,
  };
}

function judged(report: Partial<ArchiveReport>, more: Partial<ArchiveFacts> = {}): string {
  const { status, reason } = archiveState(facts(report, more)).condition;
  return `${status} ${reason}`;
}

describe("the condition ArchiveReady", () => {
  const gap = { from: ago(30 * MINUTE), to: ago(20 * MINUTE) };
  const cases: readonly (readonly [
    string,
    Partial<ArchiveReport>,
    Partial<ArchiveFacts>,
    string,
  ])[] = [
    ["is True while every change is stored", {}, {}, "True UpToDate"],
    [
      "is False without its store",
      {},
      { obstacle: { reason: "StoreFails", message: "there is no s3" } },
      "False StoreFails",
    ],
    [
      "is False while the store takes nothing",
      { problem: { reason: "StoreDenied", message: "denied" } },
      {},
      "False StoreFails",
    ],
    ["allows a lag of a minute", { lagSeconds: 65 }, {}, "True UpToDate"],
    ["is False beyond it", { lagSeconds: 75 }, {}, "False Behind"],
    ["is False before the first full snapshot", { restorableTo: null }, {}, "False Behind"],
    [
      "is False for a gap that no full snapshot has ended",
      { gaps: [gap], restorableTo: gap.from },
      {},
      "False Gap",
    ],
    ["is True after a gap, and goes on naming it", { gaps: [gap] }, {}, "True Gap"],
    [
      "is False if a proof has failed after a gap",
      { gaps: [gap] },
      { proofFailure: "it differs" },
      "False NotProved",
    ],
    ["is False if a proof has failed", {}, { proofFailure: "it differs" }, "False NotProved"],
    [
      "is False after two periods without a proof",
      { provedAt: ago(3 * DAY) },
      {},
      "False NotProved",
    ],
    [
      "gives a new archive two periods for its first proof",
      { provedAt: null },
      { deployedUnixMs: NOW - DAY },
      "True UpToDate",
    ],
    [
      "is Unknown while the cluster hibernates",
      {},
      { stopReason: "Hibernating" },
      "Unknown Hibernating",
    ],
    [
      "is Unknown while it follows another one",
      {},
      { stopReason: "Following" },
      "Unknown Following",
    ],
  ];
  for (const [claim, report, more, expected] of cases)
    it(claim, () => assert.equal(judged(report, more), expected));

  it("survives a restart of the pod, but not its absence", () => {
    const silent = unknown<ArchiveReport>("the pod has not started yet");
    const before = (ms: number): ArchiveStatus => ({ restorableTo: ago(ms), provedAt: ago(DAY) });
    assert.equal(judged({}, { report: silent, previousStatus: before(MINUTE) }), "True UpToDate");
    const { condition, status } = archiveState(
      facts({}, { report: silent, previousStatus: before(5 * MINUTE) }),
    );
    assert.equal(condition.reason, "Behind");
    assert.match(condition.message, /the pod has not started yet$/);
    assert.equal(status.restorableTo, ago(5 * MINUTE), "what is stored can still be restored");
  });
});

describe("the archive in the status", () => {
  const before: ArchiveStatus = {
    restorableFrom: ago(7 * DAY),
    restorableTo: ago(30_000),
    revision: 80,
    lagSeconds: 3,
    provedAt: ago(DAY / 2),
  };

  it("stays as it is for a minute if only time passes", () => {
    assert.equal(archiveState(facts({}, { previousStatus: before })).status, before);
    const older = { ...before, restorableTo: ago(90_000) };
    assert.equal(archiveState(facts({}, { previousStatus: older })).status.revision, 88);
  });

  it("has the newer of the differences that the archiver and a proof have seen", () => {
    const [older, newer] = [DAY, MINUTE].map((ms) => ({ time: ago(ms), members: ["kv-2"] }));
    for (const [archiver, proof] of [
      [older, newer],
      [newer, older],
    ])
      assert.deepEqual(
        archiveState(facts({ difference: archiver }, { difference: proof })).status.difference,
        newer,
      );
  });

  it("changes at once with what can be restored, a proof, and a fault", () => {
    for (const change of [
      { restorableFrom: ago(6 * DAY) },
      { provedAt: ago(MINUTE) },
      { problem: { reason: "StoreDenied", message: "denied" } },
      { gaps: [{ from: ago(30 * MINUTE), to: ago(20 * MINUTE) }] },
    ])
      assert.notEqual(archiveState(facts(change, { previousStatus: before })).status, before);
  });
});
