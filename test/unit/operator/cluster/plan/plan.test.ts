/** The next action for an observed state. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { QuorateBackup } from "../../../../../operator/api/gen/types.ts";
import type { Action } from "../../../../../operator/cluster/model/action.ts";
import { type ObservedState, known } from "../../../../../operator/cluster/model/observed-state.ts";
import type { Operation } from "../../../../../operator/cluster/model/journal.ts";
import { plan } from "../../../../../operator/cluster/plan/plan.ts";
import { next, nextAfterComparison, operationOf, waits } from "../next-action.ts";
import {
  type MemberSketch,
  NOW,
  type Sketch,
  observedStateOf,
  idOf,
} from "../../../../support/fixtures/observed.ts";

const EMPTY: MemberSketch["boot"] = { phase: "AwaitingTicket", memberId: null, clusterId: null };
const IDLE: MemberSketch = { listed: false, ready: false, boot: EMPTY };

const HEAD = {
  id: "1-4",
  attempts: 0,
  startedAt: new Date(NOW - 1_000).toISOString(),
  deadline: new Date(NOW + 60_000).toISOString(),
  task: null,
} as const;

function adding(member: string, more: object = {}): Operation {
  const type = "AddMember";
  const rest = { step: "Announce", memberId: null, nonce: null, abandoned: null };
  return { ...HEAD, type, member, ...rest, ...more };
}

function replacing(member: string, more: object = {}): Operation {
  const ordinal = Number(member.slice(3));
  const rest = {
    step: "Remove",
    reason: "DiskEmpty",
    memberId: idOf(ordinal),
    claimUid: `d-${member}`,
    podUid: `p-${member}`,
  } as const;
  return { ...HEAD, type: "ReplaceMember", member, ...rest, ...more };
}

describe("a healthy cluster", () => {
  it("needs no action", () => assert.equal(next({}).kind, "settled"));

  it("of one member needs no action", () => {
    assert.equal(next({ members: [{ leads: true }] }).kind, "settled");
  });

  it("is not changed while it is paused", () => {
    assert.equal(waits({ spec: { paused: true }, cluster: { generation: 9 } }).reason, "Paused");
  });
});

describe("a spec", () => {
  it("is accepted between operations", () => {
    const action = next({ cluster: { generation: 2 } });
    assert.ok(action.kind === "journal" && action.document.accepted.generation === 2);
  });

  it("is not accepted during an operation", () => {
    const action = next({ cluster: { generation: 2 }, operation: replacing("kv-1") });
    assert.notEqual(action.kind, "journal");
  });

  it("is refused if it skips a minor version, goes down, or changes the major version", () => {
    for (const version of ["1.6.0", "1.3.9", "2.0.0"]) {
      const action = next({ cluster: { generation: 2 }, spec: { version } });
      assert.ok(action.kind === "journal");
      assert.equal(action.document.pinned.version, "1.4.2", version);
      assert.match(
        action.document.accepted.refusal ?? "",
        new RegExp(version.replaceAll(".", "\\.")),
      );
    }
    const up = next({ cluster: { generation: 2 }, spec: { version: "1.5.0" } });
    assert.ok(up.kind === "journal" && up.document.pinned.version === "1.5.0");
  });
});

describe("a lost disk", () => {
  const reasons: readonly (readonly [string, MemberSketch])[] = [
    ["DiskEmpty", { ready: false, boot: EMPTY }],
    ["DiskOfAnother", { ready: false, boot: { phase: "Fenced", memberId: "ff" } }],
    ["ClaimDeleted", { claimLeaves: true }],
  ];
  for (const [reason, member] of reasons) {
    it(`has its member replaced if the others are a quorum: ${reason}`, () => {
      // Only the member on a deleted claim still works.
      const decide = reason === "ClaimDeleted" ? nextAfterComparison : next;
      const operation = operationOf(decide({ members: [{ leads: true }, member, {}] }));
      assert.ok(operation?.type === "ReplaceMember");
      assert.deepEqual([operation.member, operation.reason], ["kv-1", reason]);
      assert.deepEqual([operation.memberId, operation.claimUid], [idOf(1), "d-kv-1"]);
    });
  }

  it("is left to the administrator if the others are no quorum", () => {
    const members = [{ leads: true }, { ready: false, boot: EMPTY }, { ready: false, boot: null }];
    assert.notEqual(next({ members }).kind, "journal");
  });

  it("is left to the administrator if it was the only one", () => {
    const reported = waits({ members: [{ ready: false, leads: true, boot: EMPTY }] });
    assert.deepEqual([reported.reason, reported.stalled], ["DataLost", true]);
  });

  it("is left to the administrator if the spec says so", () => {
    const members = [{ leads: true }, { ready: false, boot: EMPTY }, {}];
    assert.ok(waits({ members, spec: { repair: { onDataLoss: "Manual" } } }).stalled);
    const manual = next({ members, spec: { repair: { mode: "Manual" } } });
    assert.equal(manual.kind, "wait");
  });

  it("is not assumed while a member has not seen its ticket", () => {
    const boot = { phase: "AwaitingTicket", memberId: null } as const;
    const ticket = {
      mode: "join",
      nonce: "n",
      incarnation: 1,
      clusterId: "cc",
      initialCluster: "kv-0=http://x:1",
    } as const;
    const members = [{ leads: true }, {}, { ready: false, boot }];
    const observed = observedStateOf({
      members,
      journal: { boot: { "kv-2": { ticket, fence: null } } },
    });
    const action = plan(observed);
    assert.ok(action.kind === "wait" && action.reason === "AwaitMembers");
  });
});

describe("a replacement", () => {
  const gone = { listed: false, ready: false, boot: EMPTY } as const;

  it("first removes the member by its id", () => {
    const members = [{ leads: true }, { ready: false, boot: EMPTY }, {}];
    assert.deepEqual(next({ members, operation: replacing("kv-1") }), {
      kind: "memberRemove",
      id: idOf(1),
    });
  });

  it("of a healthy member waits for a backup, that of a lost one does not", () => {
    const backup: QuorateBackup = {
      apiVersion: "quorate.io/v1alpha1",
      kind: "QuorateBackup",
      metadata: { name: "b", namespace: "data" },
      spec: { clusterRef: { name: "kv" }, destination: {} },
      status: { phase: "Running" },
    };
    const observed = { backups: [backup] };
    const operation = replacing("kv-1", { reason: "ClaimDeleted" });
    const ask = (member: MemberSketch, reading: Partial<ObservedState>): Action =>
      next({ members: [{ leads: true }, member, {}], operation, observed: reading });
    const well = ask({ claimLeaves: true }, observed);
    assert.ok(well.kind === "wait" && well.reason === "AwaitBackup");
    assert.equal(ask({ claimLeaves: true }, {}).kind, "memberRemove");
    assert.equal(
      ask({ claimLeaves: true, ready: false, boot: null }, observed).kind,
      "memberRemove",
    );
  });

  it("does not remove the successor", () => {
    const operation = operationOf(next({ operation: replacing("kv-1", { memberId: "old" }) }));
    assert.equal(operation, null, "it is over");
  });

  it("waits if the others are no quorum", () => {
    const members = [{ leads: true }, { ready: false, boot: EMPTY }, { ready: false, boot: null }];
    const reported = waits({ members, operation: replacing("kv-1") });
    assert.deepEqual([reported.reason, reported.stalled], ["AwaitQuorum", true]);
  });

  it("waits while the member list cannot be read", () => {
    const reported = waits({ listUnknown: true, operation: replacing("kv-1") });
    assert.equal(reported.reason, "AwaitMemberList");
  });

  it("deletes the claim by its UID, and then the pod", () => {
    const operation = replacing("kv-1");
    const claim = next({ members: [{ leads: true }, gone, {}], operation });
    assert.ok(claim.kind === "deleteClaim" && claim.uid === "d-kv-1" && claim.vacated !== null);
    const pod = next({ members: [{ leads: true }, { ...gone, claimLeaves: true }, {}], operation });
    assert.deepEqual(pod, { kind: "deletePod", name: "kv-1", uid: "p-kv-1" });
  });

  it("does not delete a newer claim of the same name", () => {
    const operation = replacing("kv-1", { claimUid: "older", podUid: "older" });
    assert.equal(operationOf(next({ members: [{ leads: true }, gone, {}], operation })), null);
  });
});

describe("a join", () => {
  const members = [{ leads: true }, {}, IDLE];

  it("starts for a pod that is not a member", () => {
    const operation = operationOf(next({ members }));
    assert.ok(operation?.type === "AddMember" && operation.member === "kv-2");
  });

  it("adds the learner when its pod waits with an empty disk", () => {
    const action = next({ members, operation: adding("kv-2") });
    assert.equal(action.kind, "memberAdd");
    const starting = { ...IDLE, boot: null };
    const reported = waits({ members: [{ leads: true }, {}, starting], operation: adding("kv-2") });
    assert.equal(reported.reason, "AwaitIdle");
  });

  it("waits while the larger cluster would have no quorum", () => {
    const away = { ready: false, boot: null } as const;
    const reported = waits({
      members: [{ leads: true }, {}, away, IDLE],
      operation: adding("kv-3"),
    });
    assert.equal(reported.reason, "AwaitQuorum");
    const five = [{ leads: true }, {}, {}, {}, away, IDLE];
    assert.equal(next({ members: five, operation: adding("kv-5") }).kind, "memberAdd");
  });

  it("issues a ticket with the id from the member list", () => {
    const learner = { voter: false, ready: false, boot: EMPTY } as const;
    const sketch = { members: [{ leads: true }, {}, learner], operation: adding("kv-2") };
    const action = next(sketch);
    assert.ok(action.kind === "journal");
    const file = action.document.boot["kv-2"];
    assert.equal(file?.ticket?.mode, "join");
    assert.equal(file?.ticket?.nonce, "fresh");
    assert.equal(file?.fence?.memberId, idOf(2));
    assert.match(file?.ticket?.initialCluster ?? "", /^kv-0=http:.*,kv-1=http:.*,kv-2=http:/);
  });

  it("looks again at an empty disk if the learner may have started between two reads", () => {
    const learner = { voter: false, ready: false, boot: EMPTY } as const;
    const after = (action: ReturnType<typeof next>): ReturnType<typeof next> => {
      assert.ok(action.kind === "journal" && action.document.operation !== null);
      const { boot, operation } = action.document;
      return next({ members: [{ leads: true }, {}, learner], operation, journal: { boot } });
    };
    const issued = next({ members: [{ leads: true }, {}, learner], operation: adding("kv-2") });
    const revoked = after(issued);
    assert.equal(operationOf(revoked)?.step, "CatchUp");
    assert.equal(operationOf(after(revoked))?.step, "Abandon");
  });

  it("promotes a learner that has caught up, after its ticket was revoked", () => {
    const learner = { voter: false, ready: false } as const;
    const operation = adding("kv-2", { memberId: idOf(2), nonce: "used" });
    const action = next({ members: [{ leads: true }, {}, learner], operation });
    assert.deepEqual(action, { kind: "memberPromote", id: idOf(2) });
  });

  it("is abandoned when the spec asks for fewer members, and the learner is removed", () => {
    const learner = { voter: false, ready: false, boot: EMPTY } as const;
    const sketch = { members: [{ leads: true }, {}, learner], spec: { replicas: 1 } };
    const operation = operationOf(next({ ...sketch, operation: adding("kv-2") }));
    assert.ok(operation?.type === "AddMember" && operation.abandoned !== null);
    assert.equal(next({ ...sketch, operation }).kind, "memberRemove");
  });

  it("does not delete a disk with unknown data", () => {
    const kept = {
      listed: false,
      ready: false,
      boot: { phase: "Fenced", memberId: "77", clusterId: "other" },
    } as const;
    const sketch = { members: [{ leads: true }, {}, kept], operation: adding("kv-2") };
    const record = next(sketch);
    assert.ok(record.kind === "journal");
    const reported = waits({ ...sketch, journal: { doubts: record.document.doubts } });
    assert.deepEqual([reported.reason, reported.stalled], ["RetainedClaim", true]);
  });
});

describe("a rollout", () => {
  const old = { revision: "kv-0" } as const;

  it("starts when pods are outdated and nothing prevents it", () => {
    const members = [{ leads: true, ...old }, old, old];
    assert.equal(operationOf(next({ members }))?.type, "Roll");
  });

  const held: readonly (readonly [string, Sketch])[] = [
    [
      "an unhealthy member",
      { members: [{ leads: true, ...old }, old, { ready: false, boot: null }] },
    ],
    ["an alarm", { observed: { alarms: known([{ memberId: "a0", alarm: "CORRUPT" }]) } }],
    ["alarms that cannot be read", { observed: { alarms: { known: false, why: "no leader" } } }],
    ["a closed window", { spec: { update: { windows: ["Sun 02:00-03:00"] } } }],
    ["the administrator, if the strategy is Manual", { spec: { update: { strategy: "Manual" } } }],
  ];
  for (const [what, sketch] of held) {
    it(`waits for ${what}`, () => {
      const action = next({ members: [{ leads: true, ...old }, old, old], ...sketch });
      const isRoll = action.kind === "journal" && action.document.operation?.type === "Roll";
      assert.ok(!isRoll && action.kind !== "deletePod", JSON.stringify(action));
    });
  }

  const rolling: Operation = {
    ...HEAD,
    type: "Roll",
    step: "ChoosePod",
    revision: "kv-1",
    current: null,
    seenAt: null,
  };

  it("restarts followers before the leader, and records the pod first", () => {
    const members = [{ leads: true, ...old }, old, old];
    const operation = operationOf(next({ members, operation: rolling }));
    assert.ok(operation?.type === "Roll");
    assert.deepEqual(operation.current, { member: "kv-2", podUid: "p-kv-2" });
    const action = next({ members, operation });
    assert.deepEqual(action, { kind: "deletePod", name: "kv-2", uid: "p-kv-2" });
  });

  it("transfers leadership to an updated member before it restarts the leader", () => {
    const members = [{ leads: true, ...old }, {}, {}];
    const current = { member: "kv-0", podUid: "p-kv-0" };
    const moving = operationOf(next({ members, operation: { ...rolling, current } }));
    assert.ok(moving?.type === "Roll" && moving.step === "MoveLeader");
    const action = next({ members, operation: moving });
    assert.deepEqual(action, { kind: "moveLeader", from: "kv-0", targetId: idOf(1) });
  });

  it("continues only after the new pod was seen healthy twice", () => {
    const current = { member: "kv-2", podUid: "older" };
    const once = operationOf(next({ operation: { ...rolling, current } }));
    assert.ok(once?.type === "Roll" && once.seenAt !== null && once.current !== null);
    assert.equal(waits({ operation: once }).reason, "SeeAgain");
    const seenAt = new Date(NOW - 4_000).toISOString();
    const twice = operationOf(next({ operation: { ...once, seenAt } }));
    assert.ok(twice?.type === "Roll" && twice.current === null);
  });

  it("deletes a pod in which nothing runs, if it has not changed", () => {
    const down: MemberSketch = { ready: false, boot: null, pod: { phase: "Pending" }, ...old };
    const action = next({ members: [{ leads: true, ...old }, down, old] });
    assert.ok(action.kind === "deletePod" && action.name === "kv-1", JSON.stringify(action));
    assert.ok(action.resourceVersion !== undefined, "only if nothing has begun to run in it");
  });

  it("does not delete a pending pod if its member answers", () => {
    const late: MemberSketch = { ready: false, pod: { phase: "Pending" }, ...old };
    const action = next({ members: [{ leads: true, ...old }, late, { ready: false, boot: null }] });
    assert.notEqual(action.kind, "deletePod", JSON.stringify(action));
  });

  it("stops at the first pod that fails", () => {
    const current = { member: "kv-2", podUid: "older" };
    const deadline = new Date(NOW - 1).toISOString();
    const members = [{ leads: true, ...old }, old, { ready: false, boot: null }];
    const reported = waits({ members, operation: { ...rolling, current, deadline } });
    assert.deepEqual([reported.reason, reported.stalled], ["RollFailed", true]);
  });

  it("restarts no pod while the member list cannot be read, since any may lead", () => {
    const current = { member: "kv-0", podUid: "p-kv-0" };
    const members = [{ leads: true, ...old }, {}, { ready: false, boot: null }];
    const operation = { ...rolling, step: "MoveLeader", current };
    assert.equal(waits({ listUnknown: true, members, operation }).reason, "AwaitMemberList");
  });

  it("treats a pod as a member while the member list cannot be read", () => {
    const current = { member: "kv-2", podUid: "older" };
    assert.equal(
      waits({ listUnknown: true, operation: { ...rolling, current } }).reason,
      "AwaitParticipating",
    );
  });
});
