/** Which failed rollouts are rolled back, and what happens to their pods. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { withDefaults } from "../../../../../../operator/api/apply-defaults.ts";
import type { QuorateClusterSpec } from "../../../../../../operator/api/gen/types.ts";
import type { Action } from "../../../../../../operator/cluster/model/action.ts";
import {
  type Journal,
  type Operation,
  type LastGoodTemplate,
  templateSource,
} from "../../../../../../operator/cluster/model/journal.ts";
import type { ContainerStatus } from "../../../../../../operator/cluster/model/kube-types.ts";
import { next, operationOf, waits } from "../../next-action.ts";
import {
  PINNED,
  type MemberSketch,
  NOW,
  REVISION,
  ROLLING,
  type Sketch,
  observedStateOf,
} from "../../../../../support/fixtures/observed.ts";

const older = { revision: "kv-older" };
const lastGood: LastGoodTemplate = {
  revision: older.revision,
  spec: withDefaults(observedStateOf().cluster.spec),
  pinned: PINNED,
  upgradedDisks: [],
};

function containing(status: Partial<ContainerStatus>): MemberSketch {
  const container = { name: "quorate", ready: false, restartCount: 0, ...status };
  return { ready: false, boot: null, pod: { containerStatuses: [container] } };
}

const PULLING = containing({ state: { waiting: { reason: "ErrImagePull" } } });
const CRASHED = containing({
  restartCount: 1,
  state: { waiting: { reason: "CrashLoopBackOff" } },
  lastState: { terminated: { exitCode: 1 } },
});

function rollbackOf(sketch: Sketch): Journal["failed"] {
  const action = next({ operation: ROLLING, ...sketch });
  if (action.kind === "wait") {
    assert.equal(action.reason, "RollFailed");
    return null;
  }
  assert.equal(operationOf(action), null);
  return action.kind === "journal" ? action.document.failed : null;
}

/** A rollout from 1.4.2 to this version is in progress. */
function unproven(version: string): Partial<Journal> {
  return { pinned: { ...PINNED, version }, lastGood };
}

function wanting(version: string, spec: Partial<QuorateClusterSpec> = {}): Sketch {
  return { spec, journal: unproven(version) };
}

describe("a failed rollout is rolled back", () => {
  const [a, lead] = [older, { leads: true, ...older }];
  const gone: MemberSketch = { ready: false, boot: null, pod: null };
  const image = { podTemplate: { spec: { containers: [{ name: "quorate", image: "own:2" }] } } };
  const cases: readonly (readonly [string, Sketch, readonly MemberSketch[], boolean])[] = [
    ["from a patch version, even if it has run", wanting("1.4.3"), [lead, a, CRASHED], true],
    [
      "from a minor version, if two of three still run the old one",
      wanting("1.5.0"),
      [lead, a, CRASHED],
      true,
    ],
    ["with a single member, from a patch version", wanting("1.4.3"), [CRASHED], true],
    [
      "with a single member, from a minor version that has not run",
      wanting("1.5.0"),
      [PULLING],
      true,
    ],
    [
      "not with a single member, from a minor version that has run",
      wanting("1.5.0"),
      [CRASHED],
      false,
    ],
    [
      "from an older minor version, since the newer one reads its data",
      wanting("1.3.9"),
      [CRASHED],
      true,
    ],
    [
      "not if a majority runs the new template",
      wanting("1.4.3"),
      [lead, {}, {}, {}, CRASHED],
      false,
    ],
    ["if one of three runs the new template", wanting("1.4.3"), [lead, {}, CRASHED], true],
    [
      "not from a minor version, if one of three runs it",
      wanting("1.5.0"),
      [lead, {}, CRASHED],
      false,
    ],
    [
      "if another member also restarted with the new template and fails",
      wanting("1.4.3"),
      [lead, CRASHED, CRASHED],
      true,
    ],
    ["not if the image has an unknown version", wanting("1.4.2", image), [CRASHED], false],
  ];
  for (const [what, sketch, members, isRolledBack] of cases)
    it(what, () => {
      const current = { member: `kv-${members.length - 1}`, podUid: "older" };
      const operation = { ...ROLLING, current };
      const listUnknown = members.length < 3;
      const failure = rollbackOf({ ...sketch, members, operation, listUnknown });
      assert.equal(failure !== null, isRolledBack);
      if (failure !== null) assert.equal(failure.revision, REVISION);
    });

  it("only if a majority can run the old template, and not if there is a newer spec", () => {
    const members = [lead, a, CRASHED];
    const journal = unproven("1.5.1");
    const stale = { ...journal, lastGood: { ...lastGood, revision: "kv-oldest" } };
    assert.notEqual(rollbackOf({ members, journal: stale }), null);
    const newer = members.map((each) => ({ ...each, boot: { version: "1.5.0" } }));
    assert.equal(rollbackOf({ members: [...newer.slice(0, 2), CRASHED], journal: stale }), null);
    assert.equal(rollbackOf({ members, journal: { ...journal, lastGood: null } }), null);
    const refused: MemberSketch = {
      ready: false,
      boot: { leader: null, reason: "why", refusal: "why" },
    };
    const cluster = { generation: 2 };
    const edited = { ...wanting("1.4.3"), members: [lead, a, refused], cluster };
    assert.equal(rollbackOf(edited), null);
    assert.equal(operationOf(next({ ...edited, operation: ROLLING })), null);
  });

  it("also when another pod restarted with the new template, during any operation", () => {
    const journal = unproven("1.4.3");
    const ask = (sketch: Sketch): Journal["failed"] => {
      const action = next({ journal, members: [lead, a, CRASHED], ...sketch });
      return action.kind === "journal" ? action.document.failed : null;
    };
    const window = { update: { windows: ["Sat 02:00-05:00"] } };
    assert.equal(ask({ spec: window })?.revision, REVISION);
    const joining: Operation = {
      ...ROLLING,
      type: "AddMember",
      member: "kv-2",
      memberId: null,
      nonce: null,
      abandoned: null,
    };
    const action = next({ journal, members: [lead, a, CRASHED], operation: joining });
    assert.equal(operationOf(action)?.type, "AddMember");
    assert.ok(action.kind === "journal" && action.document.failed !== null);
    const others = { ...ROLLING, current: { member: "kv-1", podUid: "p-kv-1" } };
    assert.equal(ask({ operation: others })?.podUid, "p-kv-2");
    assert.equal(ask({ members: [lead, a, { ...CRASHED, listed: false }] })?.podUid, "p-kv-2");
    const damaged = containing({
      state: { waiting: { reason: "CrashLoopBackOff" } },
      lastState: { terminated: { exitCode: 1, message: "checksum" } },
    });
    for (const sketch of [{}, { listUnknown: true }])
      assert.equal(ask({ members: [lead, a, damaged], ...sketch }), null, "its disk is the cause");
    const edited = ask({ cluster: { generation: 2 } });
    assert.equal(edited, null, "a newer spec may be the solution");
  });

  it("without its TLS settings", () => {
    const members = [lead, a, CRASHED];
    const before = { ...lastGood, pinned: { ...PINNED, transport: "MixedHttp" as const } };
    const ask = (version: string): Action =>
      next({ members, operation: ROLLING, journal: { ...unproven(version), lastGood: before } });
    assert.ok(ask("1.4.2").kind === "wait", "nothing else is new");
    const action = ask("1.4.3");
    assert.ok(action.kind === "journal" && action.document.failed !== null);
    const { pinned } = templateSource(action.document);
    assert.deepEqual([pinned.version, pinned.transport], ["1.4.2", "Plaintext"]);
  });

  it("but not because of its node", () => {
    const ended = (
      terminated: NonNullable<ContainerStatus["lastState"]>["terminated"],
      phase = "Running",
    ): MemberSketch => {
      const sketch = containing({
        state: { running: {} },
        restartCount: 1,
        lastState: { terminated },
      });
      return { ...sketch, pod: { ...sketch.pod, phase } };
    };
    const ask = (last: MemberSketch, more: Sketch = {}): Action =>
      next({ ...wanting("1.4.3"), members: [lead, a, last], operation: ROLLING, ...more });
    const lost = [
      ended({ exitCode: 137, reason: "Error" }),
      ended({ exitCode: 255, reason: "Unknown" }),
      ended({ exitCode: 0, reason: "Completed" }, "Failed"),
    ];
    const operation = { ...ROLLING, deadline: new Date(NOW - 1).toISOString() };
    for (const last of lost) {
      const action = ask(last);
      assert.ok(action.kind === "wait" && action.reason === "AwaitParticipating");
      assert.equal(ask(last, { operation }).kind, "journal", "it had ten minutes to recover");
    }
    for (const end of [{ exitCode: 1 }, { exitCode: 137, reason: "OOMKilled" }])
      assert.equal(ask(ended(end)).kind, "journal", "the template is the cause");
    const others = { readyNodes: new Set(["node-kv-0", "node-kv-1"]) };
    const running = containing({ state: { running: {} } });
    assert.equal(ask(running, { operation }).kind, "journal");
    const silent = ask(running, { operation, observed: others });
    assert.ok(silent.kind === "wait" && silent.reason === "AwaitParticipating" && silent.stalled);
  });

  it("if no pod can be created for ten minutes", () => {
    const sketch = { ...wanting("1.4.3"), members: [lead, a, gone] };
    assert.equal(waits({ ...sketch, operation: ROLLING }).reason, "AwaitPod");
    const operation = { ...ROLLING, deadline: new Date(NOW - 1).toISOString() };
    assert.equal(rollbackOf({ ...sketch, operation })?.podUid, null);
  });
});

describe("after a rollback", () => {
  const failure = {
    revision: "kv-failed",
    template: "d1",
    podUid: "p-kv-2",
    message: "the rollout to x:1 failed: why",
    retry: null,
  };
  const whole = { ...lastGood, revision: REVISION };
  const journal = (version: string): Partial<Journal> => ({
    pinned: { ...PINNED, version },
    lastGood: whole,
    failed: failure,
  });
  const ask = (version: string, last: MemberSketch): Action => {
    const members = [{ leads: true }, {}, { revision: failure.revision, ...last }];
    return next({ members, journal: journal(version) });
  };

  it("the failed pod is recreated, unless a newer minor version has run on its disk", () => {
    for (const [version, last, isDeleted] of [
      ["1.4.3", CRASHED, true],
      ["1.5.0", PULLING, true],
      ["1.5.0", CRASHED, false],
      ["1.3.9", CRASHED, true],
    ] as const) {
      const action = ask(version, last);
      assert.equal(action.kind === "deletePod" && action.name === "kv-2", isDeleted, version);
      if (!isDeleted) assert.ok(action.kind === "wait" && action.reason === "AwaitMembers");
    }
  });

  it("a running but unhealthy pod is recreated too, if the cluster can do without it", () => {
    const hung: MemberSketch = { ready: false, boot: { leader: null, reason: "why" } };
    const begun = operationOf(ask("1.4.3", hung));
    assert.ok(begun?.type === "RecreatePod" && begun.podUid === "p-kv-2");
    assert.equal(ask("1.4.3", {}).kind, "settled");
    const newer: MemberSketch = { ...hung, boot: { ...hung.boot, version: "1.5.0" } };
    assert.equal(ask("1.4.3", newer).kind, "wait");
    const down: MemberSketch = { ready: false, boot: { leader: null, reason: "why" } };
    const members = [{ leads: true }, down, { revision: failure.revision, ...hung }];
    assert.equal(next({ members, journal: journal("1.4.3") }).kind, "wait");
  });

  it("a pod that keeps the new template is not repaired", () => {
    const long = [
      { type: "Ready", status: "False" as const, lastTransitionTime: new Date(0).toISOString() },
    ];
    const last = { ...CRASHED, pod: { ...CRASHED.pod, conditions: long } };
    assert.equal(ask("1.5.0", last).kind, "wait");
    const other = { ...last, revision: "kv-another" };
    const upgradedDisks = { ...whole, upgradedDisks: ["kv-2"] };
    const members = [{ leads: true }, {}, other];
    const sketch = { members, journal: { ...journal("1.4.3"), lastGood: upgradedDisks } };
    assert.equal(next(sketch).kind, "wait");
  });

  it("a disk with data of a newer minor version is remembered when the spec changes", () => {
    const members = [{ leads: true }, {}, { revision: failure.revision, ...CRASHED }];
    const sketch = { members, journal: journal("1.5.0"), cluster: { generation: 2 } };
    const action = next({ ...sketch, spec: { version: "1.5.1" } });
    assert.ok(action.kind === "journal");
    const { pinned, failed: none, lastGood: kept } = action.document;
    assert.deepEqual([pinned.version, none, kept?.revision], ["1.5.1", null, REVISION]);
    assert.deepEqual(kept?.upgradedDisks, ["kv-2"]);
  });
});

it("a journal without a last good template records one when a majority runs the current template", () => {
  const action = next({ journal: { lastGood: null } });
  assert.ok(action.kind === "journal" && action.document.lastGood?.revision === REVISION);
  const outdated = { revision: "kv-older" };
  const members = [{ leads: true, ...outdated }, outdated, {}];
  assert.equal(operationOf(next({ journal: { lastGood: null }, members }))?.type, "Roll");
});
