/** The next action of a restore in place, before and after the members stop. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { QuorateTask } from "../../../../../../operator/api/gen/types.ts";
import type { Action } from "../../../../../../operator/cluster/model/action.ts";
import type {
  RestoreCheckResult,
  Operation,
} from "../../../../../../operator/cluster/model/journal.ts";
import type {
  JobProgress,
  SnapshotLocation,
} from "../../../../../../operator/cluster/model/backup-port.ts";
import { next } from "../../next-action.ts";
import { NOW } from "../../../../../support/fixtures/observed.ts";

const MINUTE = 60_000;
const SOUND: RestoreCheckResult = { refusal: null };
const MISSING = { reason: "BackupNotFound", message: "there is no QuorateBackup x" };
const ORIGIN: SnapshotLocation = {
  place: { kind: "claim", claimName: "shelf" },
  key: "x.db",
  sha256: null,
  authEnabled: null,
};
const FOUND: JobProgress<"check"> = { kind: "absent", source: { kind: "found", origin: ORIGIN } };

function operationOf(changes: Partial<Operation<"Restore">> = {}): Operation<"Restore"> {
  return {
    type: "Restore",
    id: "1-4",
    step: "CheckSource",
    attempts: 0,
    startedAt: new Date(NOW - MINUTE).toISOString(),
    deadline: new Date(NOW + 9 * MINUTE).toISOString(),
    task: null,
    source: { backupRef: { name: "x" } },
    inPlace: true,
    nonce: "n",
    size: 3,
    claimUids: [],
    origin: ORIGIN,
    verdict: null,
    restored: null,
    ...changes,
  };
}

interface Case {
  readonly claim: string;
  readonly check: JobProgress<"check">;
  readonly origin?: null;
  readonly verdict?: RestoreCheckResult;
  readonly minutes?: number;
  readonly does: string;
}

/** The action and its message, or the recorded state, in one line. */
function reported(action: Action): string {
  if (action.kind === "wait") return `wait ${action.reason}: ${action.message}`;
  if (action.kind === "createJob") return `create ${action.job.purpose}`;
  if (action.kind === "deleteJob") return `delete ${action.name}`;
  if (action.kind !== "journal") return action.kind;
  const { operation, size, history } = action.document;
  if (operation?.type !== "Restore")
    return `${history.at(-1)?.outcome}, size ${size}: ${history.at(-1)?.message}`;
  const { verdict, step, origin } = operation;
  const { refusal } = verdict ?? { refusal: "none" };
  return `${step}, size ${size}, at ${origin?.key ?? "nowhere"}, refusal: ${refusal}`;
}

const BEFORE = "the snapshot cannot be restored: ";
const CASES: readonly Case[] = [
  {
    claim: "records the location of the snapshot before it is read",
    check: FOUND,
    origin: null,
    does: "CheckSource, size 3, at x.db, refusal: none",
  },
  {
    claim: "creates a Job that verifies the snapshot",
    check: FOUND,
    does: "create check",
  },
  {
    claim: "waits for a snapshot that may still appear",
    check: { kind: "absent", source: { kind: "missing", ...MISSING } },
    origin: null,
    does: `wait BackupNotFound: ${MISSING.message}`,
  },
  {
    claim: "fails if the snapshot has not appeared after ten minutes",
    check: { kind: "absent", source: { kind: "missing", ...MISSING } },
    minutes: 11,
    origin: null,
    does: `CheckSource, size 3, at nowhere, refusal: ${MISSING.message}`,
  },
  {
    claim: "fails if the snapshot never will appear",
    check: { kind: "absent", source: { kind: "refused", ...MISSING } },
    origin: null,
    does: `CheckSource, size 3, at nowhere, refusal: ${MISSING.message}`,
  },
  {
    claim: "waits while the snapshot is read",
    check: { name: "c", kind: "running", note: "" },
    minutes: 9,
    does: "wait AwaitCheck: the snapshot is being verified before the members stop",
  },
  {
    claim: "reports after ten minutes that it takes long, and continues to wait",
    check: { name: "c", kind: "running", note: "" },
    minutes: 90,
    does: "wait AwaitCheck: Restore is taking longer than expected: the snapshot is being verified before the members stop",
  },
  {
    claim: "reports what the check waits for",
    check: { name: "c", kind: "running", note: "no node has room" },
    does: "wait AwaitCheck: the snapshot is being verified before the members stop: no node has room",
  },
  {
    claim: "fails if the check makes no progress for ten minutes",
    check: { name: "c", kind: "running", note: "no node has room" },
    minutes: 11,
    does: "CheckSource, size 3, at x.db, refusal: it could not be verified within ten minutes: no node has room",
  },
  {
    claim: "records the problem before it deletes the Job",
    check: { name: "c", kind: "failed", reason: "SnapshotDamaged", message: "it is damaged" },
    does: "CheckSource, size 3, at x.db, refusal: it is damaged",
  },
  {
    claim: "records that the snapshot is valid before it deletes the Job",
    check: { name: "c", kind: "lost" },
    does: "CheckSource, size 3, at x.db, refusal: null",
  },
  {
    claim: "deletes the Job before the members stop",
    check: { name: "c", kind: "lost" },
    verdict: SOUND,
    does: "delete c",
  },
  {
    claim: "stops the members when the snapshot is valid and the Job is gone",
    check: FOUND,
    verdict: SOUND,
    does: "StopMembers, size 0, at x.db, refusal: null",
  },
  {
    claim: "deletes a Job that makes no progress",
    check: { name: "c", kind: "running", note: "no node has room" },
    verdict: { refusal: "it is damaged" },
    does: "delete c",
  },
  {
    claim: "ends without a change if the snapshot cannot be restored",
    check: FOUND,
    verdict: { refusal: "it is damaged" },
    does: `Failed, size 3: ${BEFORE}it is damaged. No member was stopped, and nothing was changed`,
  },
];

describe("a restore in place, before the members stop,", () => {
  for (const { claim, check, origin = ORIGIN, verdict = null, minutes = 1, does } of CASES) {
    it(claim, () => {
      const startedAt = new Date(NOW - minutes * MINUTE).toISOString();
      const deadline = new Date(NOW + (10 - minutes) * MINUTE).toISOString();
      const operation = operationOf({ origin, verdict, startedAt, deadline });
      assert.equal(reported(next({ operation, observed: { check } })), does);
    });
  }

  it("is canceled when its task is deleted", () => {
    const operation = operationOf({ task: "t-1" });
    const metadata = { name: "t", namespace: "data", uid: "t-1" };
    const message = "Restore is in progress: the snapshot is being verified while the members run";
    const task: QuorateTask = {
      apiVersion: "quorate.io/v1alpha1",
      kind: "QuorateTask",
      metadata,
      spec: { clusterRef: { name: "kv" } },
      status: { phase: "Running", message },
    };
    assert.equal(
      reported(next({ operation, observed: { check: FOUND, tasks: [task] } })),
      "create check",
    );
    assert.equal(
      reported(next({ operation, observed: { check: FOUND } })),
      "CheckSource, size 3, at x.db, refusal: its QuorateTask was deleted",
    );
  });
});

describe("a restore in place, once the members are stopped,", () => {
  const failed: JobProgress<"restore"> = {
    name: "r",
    kind: "failed",
    reason: "SnapshotDamaged",
    message: "it is damaged",
  };

  it("starts them again with their old data if the snapshot is damaged after all", () => {
    const operation = operationOf({ step: "StopMembers", verdict: SOUND });
    const members = [{ pod: null }, { pod: null }, { pod: null }];
    const action = next({
      operation,
      members,
      journal: { size: 0 },
      observed: { restore: failed },
    });
    assert.match(reported(action), /^Failed, size 3: it is damaged\. The members start again/);
  });
});
