/** Short forms for tests of `plan`. */
import assert from "node:assert/strict";
import type { Action } from "../../../../operator/cluster/model/action.ts";
import type { Operation } from "../../../../operator/cluster/model/journal.ts";
import { plan } from "../../../../operator/cluster/plan/plan.ts";
import { NOW, type Sketch, idOf, observedStateOf } from "../../../support/fixtures/observed.ts";

export function next(sketch: Sketch): Action {
  return plan(observedStateOf(sketch));
}

/** The next action once a comparison that the operator has requested has found that all members agree. */
export function nextAfterComparison(sketch: Sketch): Action {
  const members = (sketch.members ?? [{}, {}, {}]).map((_, ordinal) => idOf(ordinal));
  const at = new Date(NOW).toISOString();
  const comparison = {
    count: 1,
    at,
    clusterId: "cc",
    members,
    wasRequested: true,
    witnesses: {},
  } as const;
  return next({ ...sketch, journal: { ...sketch.journal, comparison } });
}

/** The operation in the journal that the action writes. */
export function operationOf(action: Action): Operation | null {
  assert.equal(action.kind, "journal", JSON.stringify(action));
  return action.kind === "journal" ? action.document.operation : null;
}

export function waits(sketch: Sketch): { readonly reason: string; readonly stalled: boolean } {
  const action = next(sketch);
  assert.equal(action.kind, "wait", JSON.stringify(action));
  return action.kind === "wait" ? action : { reason: "", stalled: false };
}
