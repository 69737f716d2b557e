/** Operations do not stop a member that the cluster needs if it may not come back. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { buildView } from "../../../../../operator/cluster/model/cluster-view.ts";
import { planQuorumRecoveryStep } from "../../../../../operator/cluster/plan/repair/quorum-recovery.ts";
import { next } from "../next-action.ts";
import { ROLLING, observedStateOf } from "../../../../support/fixtures/observed.ts";

it("a rollout does not restart the only member while its node is cordoned", () => {
  const sketch = {
    members: [{ leads: true, revision: "old" }],
    operation: { ...ROLLING, current: null },
  };
  const node = observedStateOf(sketch).pods.get("kv-0")?.spec?.nodeName ?? "";
  assert.notEqual(next(sketch).kind, "wait");
  const action = next({ ...sketch, observed: { cordonedNodes: new Set([node]) } });
  assert.match(action.kind === "wait" ? action.message : action.kind, /is cordoned/);
});

it("a recovery does not delete the survivor's failing pod if its claim would go with it", () => {
  const state = { waiting: { reason: "CrashLoopBackOff" } };
  const pod = {
    containerStatuses: [{ name: "quorate", state, lastState: { terminated: { exitCode: 1 } } }],
  };
  const operation = {
    ...ROLLING,
    type: "RecoverQuorum",
    member: "kv-0",
    nonce: "n",
    claimUids: [],
  } as const;
  const kinds = [false, true].map((claimLeaves) => {
    const members = [{ boot: null, ready: false, pod, claimLeaves }];
    const observed = observedStateOf({ members, operation, listUnknown: true });
    const view = buildView(observed, observed.journal?.document ?? assert.fail());
    return planQuorumRecoveryStep(view, operation).kind;
  });
  assert.deepEqual(kinds, ["deletePod", "wait"]);
});
