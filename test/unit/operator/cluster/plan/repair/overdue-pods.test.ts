/** Deleted pods that do not go, and what goes on all the same. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { Operation } from "../../../../../../operator/cluster/model/journal.ts";
import { buildView } from "../../../../../../operator/cluster/model/cluster-view.ts";
import { overduePodsMessage } from "../../../../../../operator/cluster/plan/repair/overdue-pods.ts";
import { next, operationOf, waits } from "../../next-action.ts";
import {
  type MemberSketch,
  NOW,
  type Sketch,
  idOf,
  observedStateOf,
} from "../../../../../support/fixtures/observed.ts";

const HOUR = 3_600_000;
const HEAD = {
  id: "1-4",
  attempts: 0,
  startedAt: new Date(NOW - 1_000).toISOString(),
  deadline: new Date(NOW + 60_000).toISOString(),
  task: null,
} as const;
/** On a machine that is off. */
const off: MemberSketch = { ready: false, boot: null, overdueMs: HOUR };
const kept: MemberSketch = { ...off, finalizers: ["example.org/hold"] };

const replacing: Operation = {
  ...HEAD,
  type: "ReplaceMember",
  step: "Remove",
  member: "kv-2",
  reason: "Asked",
  memberId: idOf(2),
  claimUid: "d-kv-2",
  podUid: "p-kv-2",
};

function messageOf(sketch: Sketch): string {
  const observed = observedStateOf(sketch);
  assert.ok(observed.journal !== null);
  return overduePodsMessage(buildView(observed, observed.journal.document)) ?? "";
}

describe("a pod that was deleted and does not go", () => {
  it("is deleted by force only after its member has left the member list", () => {
    const voter = next({ members: [{ leads: true }, {}, off], operation: replacing });
    assert.deepEqual(voter, { kind: "memberRemove", id: idOf(2) });
    assert.equal(next({ members: [{ leads: true }, {}, off] }).kind, "wait");
    const gone = { ...off, listed: false };
    const claim = next({ members: [{ leads: true }, {}, gone], operation: replacing });
    assert.equal(claim.kind, "deleteClaim", "before its pod, or the next one would use it");
    const members = [{ leads: true }, {}, { ...gone, claimLeaves: true }];
    const forced = next({ members, operation: replacing });
    assert.ok(forced.kind === "deletePod" && forced.uid === "p-kv-2");
    assert.match(forced.vacated ?? "", /kv-2/);
    assert.equal(next({ members, operation: replacing, listUnknown: true }).kind, "wait");
  });

  it("has a minute after its grace period", () => {
    const late = { ...off, listed: false, claimLeaves: true, overdueMs: 50_000 };
    const action = next({ members: [{ leads: true }, {}, late], operation: replacing });
    assert.equal(action.kind, "wait");
  });

  it("does not hold up the replacement if a finalizer keeps it", () => {
    const members = [{ leads: true }, {}, { ...kept, listed: false, claimLeaves: true }];
    assert.equal(operationOf(next({ members, operation: replacing })), null);
    const after = waits({ members });
    assert.equal(after.reason, "AwaitIdle");
    const spec = { repair: { notReadyAfter: "30s" } };
    assert.match(
      messageOf({ members, spec }),
      /kv-2 was deleted, but is blocked by the finalizer example.org\/hold/,
    );
  });

  it("does not keep a hibernating cluster from waking", () => {
    const operation: Operation = { ...HEAD, type: "Hibernate", step: "StopPods" };
    const sketch = { spec: { replicas: 0 }, journal: { size: 0, wakeSize: 3 }, listUnknown: true };
    const members = [{ pod: null }, { pod: null }, off];
    assert.equal(operationOf(next({ ...sketch, members, operation })), null);
    const stopping = [{ pod: null }, { pod: null }, { ...off, overdueMs: 0 }];
    assert.equal(waits({ ...sketch, members: stopping, operation }).reason, "AwaitPodsGone");
  });

  it("does not hold up a new certificate authority", () => {
    const operation: Operation = { ...HEAD, type: "RotateAuthority", step: "TrustNewAlone" };
    const silent = { ready: false, boot: null };
    const used = { certificate: "c", authorities: [] };
    const well: MemberSketch = { boot: { tls: { client: used, peer: used } } };
    const others = [{ ...well, leads: true }, well];
    assert.equal(waits({ members: [...others, silent], operation }).reason, "AwaitTrust");
    assert.equal(operationOf(next({ members: [...others, off], operation })), null);
  });

  it("does not start a rollout again and again", () => {
    const members = [{ leads: true }, {}, { ...off, revision: "kv-0" }];
    const action = next({ members });
    assert.ok(action.kind !== "journal", JSON.stringify(action).slice(0, 300));
  });

  it("is reported after repair.notReadyAfter, with what is known of its node", () => {
    const members = [{ leads: true }, {}, off];
    assert.equal(messageOf({ members }), "", "unready for a minute");
    const spec = { repair: { notReadyAfter: "30s" } };
    assert.match(messageOf({ members, spec }), /the node node-kv-2 does not answer/);
    const readyNodes = new Set(["node-kv-2"]);
    const hung = messageOf({ members, spec, observed: { readyNodes } });
    assert.match(hung, /node-kv-2 has not stopped the deleted pod kv-2/);
    const lonely = [{ leads: true }, { ready: false, boot: null }, off];
    assert.doesNotMatch(messageOf({ members: lonely, spec }), /quorate replace/);
  });
});
