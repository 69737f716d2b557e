/** A member that needs a copy of a large database gets the time for it. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { Action } from "../../../../../operator/cluster/model/action.ts";
import { buildView } from "../../../../../operator/cluster/model/cluster-view.ts";
import type { Operation } from "../../../../../operator/cluster/model/journal.ts";
import { known } from "../../../../../operator/cluster/model/observed-state.ts";
import { plan } from "../../../../../operator/cluster/plan/plan.ts";
import { planSurgeEnd } from "../../../../../operator/cluster/plan/membership/surge-end.ts";
import { operationOf } from "../next-action.ts";
import {
  type MemberSketch,
  NOW,
  ROLLING,
  type Sketch,
  idOf,
  observedStateOf,
} from "../../../../support/fixtures/observed.ts";

const MINUTE_MS = 60_000;
const [SMALL, LARGE] = [30e6, 30e9];

const ago = (minutes: number): string => new Date(NOW - minutes * MINUTE_MS).toISOString();

/** The plan for three members, of which the last has been unready and far behind for so many minutes. */
function planFor(
  dbSize: number,
  minutes: number,
  sketch: Sketch = {},
  last: MemberSketch = {},
): Action {
  const conditions = [
    { type: "Ready", status: "False", lastTransitionTime: ago(minutes) },
  ] as const;
  const members = [{ leads: true }, {}, { ready: false, pod: { conditions }, ...last }];
  const observed = observedStateOf({ members, ...sketch });
  const ahead = { dbSize, dbSizeQuota: 100e9, raftIndex: 50_000, appliedIndex: 50_000 };
  const answers = new Map(observed.members);
  for (const [name, answer] of observed.members)
    if (name !== "kv-2" && answer.state.known)
      answers.set(name, { ...answer, state: known({ ...answer.state.value, ...ahead }) });
  return plan({ ...observed, members: answers });
}

describe("the pod of an unready member", () => {
  for (const [what, last] of [
    ["catches up", {}],
    ["opens its data", { boot: { phase: "Starting" } }],
  ] as const)
    it(`is not recreated while it ${what}, for as long as a copy may take`, () => {
      assert.equal(planFor(LARGE, 20, {}, last).kind, "wait");
      assert.equal(operationOf(planFor(LARGE, 60, {}, last))?.type, "RecreatePod");
      assert.equal(operationOf(planFor(SMALL, 6, {}, last))?.type, "RecreatePod");
    });

  it("is recreated as usual if it hears no leader", () => {
    const action = planFor(LARGE, 6, {}, { boot: { leader: null } });
    assert.equal(operationOf(action)?.type, "RecreatePod");
  });
});

describe("a rollout whose restarted member catches up", () => {
  const since = (minutes: number): Sketch => ({
    operation: { ...ROLLING, startedAt: ago(minutes), deadline: ago(-4) },
  });

  it("gets a later deadline", () => {
    assert.equal(operationOf(planFor(LARGE, 6, since(6)))?.deadline, ago(-10));
  });

  it("keeps its deadline if a copy should be complete by now", () => {
    assert.equal(planFor(SMALL, 6, since(6)).kind, "wait");
    assert.equal(planFor(LARGE, 56, since(56)).kind, "wait");
  });
});

describe("a member whose copy is slower than expected", () => {
  const copying = (stage: string, minutes: number, more = {}): MemberSketch => ({
    boot: { copy: { stage, ageMs: minutes * MINUTE_MS }, ...more },
  });
  const rollout: Sketch = { operation: { ...ROLLING, startedAt: ago(50), deadline: ago(-4) } };

  for (const [what, last] of [
    ["receives a snapshot", copying("snapshot", 49)],
    ["receives its second snapshot, which began in time", copying("snapshot", 47)],
    ["is rebuilt", copying("snapshot", 49, { phase: "Starting", leader: null })],
    ["applies the entries after its snapshot", copying("log", 49)],
  ] as const)
    it(`keeps its pod and its rollout while it ${what}`, () => {
      assert.equal(planFor(SMALL, 50, {}, last).kind, "wait");
      assert.equal(operationOf(planFor(SMALL, 50, rollout, last))?.deadline, ago(-10));
    });

  for (const [what, last] of [
    ["has started over too late", copying("snapshot", 30)],
    ["reports no progress", {}],
    ["has caught up, and is still unready", copying("log", 49, { appliedIndex: 50_000 })],
  ] as const)
    it(`gets no more time if it ${what}`, () => {
      assert.equal(operationOf(planFor(SMALL, 50, {}, last))?.type, "RecreatePod");
      assert.equal(planFor(SMALL, 50, rollout, last).kind, "wait");
    });
});

describe("a learner that catches up", () => {
  it("still makes room for the repair of an alarm after ten minutes", () => {
    const join: Operation = {
      ...ROLLING,
      type: "AddMember",
      step: "CatchUp",
      member: "kv-2",
      memberId: idOf(2),
      nonce: "used",
      abandoned: null,
      startedAt: ago(11),
      deadline: ago(-9),
    };
    const observed = { alarms: known([{ memberId: idOf(0), alarm: "NOSPACE" } as const]) };
    const action = planFor(LARGE, 11, { operation: join, observed }, { voter: false });
    assert.equal(operationOf(action)?.step, "Abandon");
  });

  it("stays a surge member if its join has to begin again", () => {
    const surge = { ordinal: 2, since: ago(11), isOver: false, displaced: null };
    const members = [{ leads: true, claimLeaves: true }, {}, { voter: false, ready: false }];
    const sketch = { members, spec: { replicas: 2 }, journal: { surge } };
    const observed = observedStateOf(sketch);
    assert.ok(observed.journal !== null);
    assert.equal(planSurgeEnd(buildView(observed, observed.journal.document)), null);
  });
});
