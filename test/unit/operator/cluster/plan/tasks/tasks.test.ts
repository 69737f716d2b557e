/** The next action after a request: scaling, tasks, deletion. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { QuorateTask } from "../../../../../../operator/api/gen/types.ts";
import type { Action } from "../../../../../../operator/cluster/model/action.ts";
import { known } from "../../../../../../operator/cluster/model/observed-state.ts";
import { plan } from "../../../../../../operator/cluster/plan/plan.ts";
import { next, nextAfterComparison, operationOf, waits } from "../../next-action.ts";
import {
  type MemberSketch,
  type Sketch,
  observedStateOf,
} from "../../../../../support/fixtures/observed.ts";

const EMPTY: MemberSketch["boot"] = { phase: "AwaitingTicket", memberId: null, clusterId: null };
const IDLE: MemberSketch = { listed: false, ready: false, boot: EMPTY };

describe("scaling", () => {
  it("up adds one pod", () => {
    const action = next({ spec: { replicas: 5 }, journal: { size: 3 } });
    assert.ok(action.kind === "journal" && action.document.size === 4);
  });

  it("down removes the highest ordinal: kv-10 before kv-9", () => {
    const members = Array.from({ length: 11 }, (_, at) => ({ leads: at === 0 }));
    const operation = operationOf(nextAfterComparison({ members, spec: { replicas: 10 } }));
    assert.ok(operation?.type === "RemoveMember" && operation.member === "kv-10");
  });

  it("waits while a member is unhealthy", () => {
    const members = [{ leads: true }, {}, { ready: false, boot: null }];
    assert.equal(waits({ members, spec: { replicas: 5 } }).reason, "AwaitMembers");
  });
});

describe("an operation that waits", () => {
  const absent = { ready: false, boot: null } as const;
  const head = { id: "1-4", attempts: 0, startedAt: "2026-01-05T11:59:00Z", deadline: null };
  const roll = {
    type: "Roll",
    step: "AwaitParticipating",
    revision: "kv-1",
    seenAt: null,
  } as const;
  const current = { member: "kv-2", podUid: "older" };
  const members = [{ leads: true }, {}, absent];

  it("is abandoned for a newer spec, which may be the solution", () => {
    const operation = { ...head, ...roll, current, task: null };
    assert.equal(waits({ members, operation }).reason, "AwaitParticipating");
    const action = next({ members, operation, cluster: { generation: 2 } });
    assert.equal(operationOf(action), null);
    const ended = action.kind === "journal" ? action.document.history.at(-1) : undefined;
    assert.equal(ended?.outcome, "Abandoned");
  });

  it("is not abandoned for a newer spec if it belongs to a task", () => {
    const operation = { ...head, ...roll, current, task: "t-1" };
    const action = next({ members, operation, cluster: { generation: 2 } });
    assert.equal(action.kind, "wait");
  });
});

describe("a member without a pod", () => {
  it("is left to the administrator", () => {
    const observed = observedStateOf({ members: [{ leads: true }, {}, IDLE] });
    const list = observed.memberList.known ? observed.memberList.value : [];
    const unknownMember = {
      id: "ee",
      name: "x",
      peerUrls: ["http://elsewhere:2380"],
      isLearner: false,
    };
    const action = plan({ ...observed, memberList: known([...list, unknownMember]) });
    assert.ok(action.kind === "wait" && action.reason === "Stranger" && action.stalled);
  });
});

describe("a task", () => {
  const task = (spec: Omit<QuorateTask["spec"], "clusterRef">): QuorateTask => ({
    apiVersion: "quorate.io/v1alpha1",
    kind: "QuorateTask",
    metadata: {
      name: "t",
      namespace: "data",
      uid: "t-1",
      creationTimestamp: "2026-01-05T11:00:00Z",
    },
    spec: { clusterRef: { name: "kv" }, ...spec },
    status: { phase: "Pending", message: "waiting for the cluster" },
  });

  /** The action after the task has been recorded. */
  const afterRecord = (sketch: Sketch): Action => {
    const recording = next(sketch);
    assert.ok(recording.kind === "journal");
    const { tasks = {} } = recording.document;
    const observed = observedStateOf({ ...sketch, journal: { tasks } });
    const marking = plan(observed);
    assert.ok(marking.kind === "metadata");
    for (const { metadata } of [...observed.claims.values(), ...observed.tasks]) {
      const { change } = marking.changes.find(({ name }) => name === metadata.name) ?? {};
      Object.assign(metadata, { annotations: { ...metadata.annotations, ...change?.annotations } });
    }
    return plan(observed);
  };

  it("to replace the only voter is rejected, since it would wait for ever", () => {
    const replaceMember = { member: "kv-0" };
    const members = [{ leads: true }];
    const action = afterRecord({ members, observed: { tasks: [task({ replaceMember })] } });
    assert.ok(action.kind === "journal");
    assert.equal(action.document.operation, null);
    assert.match(action.document.history.at(-1)?.message ?? "", /only voter/);
  });

  it("to recover a quorum without the acknowledgement is rejected", () => {
    const recoverQuorum = { survivor: "kv-0", acknowledgeDataLoss: false };
    const action = afterRecord({
      listUnknown: true,
      observed: { tasks: [task({ recoverQuorum })] },
    });
    assert.ok(action.kind === "journal");
    assert.equal(action.document.operation, null);
    assert.match(action.document.history.at(-1)?.message ?? "", /acknowledgeDataLoss/);
  });

  it("to recover a quorum raises all fences first", () => {
    const recoverQuorum = { survivor: "kv-1", acknowledgeDataLoss: true };
    const action = afterRecord({
      listUnknown: true,
      observed: { tasks: [task({ recoverQuorum })] },
    });
    assert.ok(action.kind === "journal");
    const { boot, incarnation } = action.document;
    assert.equal(incarnation, 2);
    assert.deepEqual(
      Object.values(boot).map(({ fence }) => fence?.incarnation),
      [2, 2, 2],
    );
    assert.deepEqual(
      Object.entries(boot).flatMap(([name, { ticket }]) =>
        ticket === null ? [] : [name, ticket.mode],
      ),
      ["kv-1", "forceNew"],
    );
  });
});

describe("a deleted cluster", () => {
  const deletionTimestamp = "2026-01-05T11:59:00Z";

  it("keeps its volumes, unless the spec says otherwise", () => {
    assert.equal(next({ cluster: { deletionTimestamp } }).kind, "settled");
  });

  it("deletes its volumes after its pods if the spec says so", () => {
    const storage = { size: "8Gi", retention: { onDelete: "Delete" } } as const;
    const cluster = { deletionTimestamp, finalizers: ["quorate.io/volumes"] };
    const first = next({ cluster, spec: { storage } });
    assert.deepEqual(first, { kind: "deleteStatefulSet", uid: "s-1" });
    const pods = next({ cluster, spec: { storage }, observed: { statefulSet: null } });
    assert.equal(pods.kind, "wait");
    const disks = next({
      cluster,
      spec: { storage },
      observed: { statefulSet: null, pods: new Map() },
    });
    assert.equal(disks.kind, "deleteClaim");
  });
});
