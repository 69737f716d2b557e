/** What the operator does and reports while a member is much slower than its peers. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { buildView } from "../../../../../operator/cluster/model/cluster-view.ts";
import { eventsOf } from "../../../../../operator/cluster/status/events.ts";
import { buildStatus } from "../../../../../operator/cluster/status/status.ts";
import { next, operationOf, waits } from "../next-action.ts";
import { idOf, observedStateOf, ROLLING } from "../../../../support/fixtures/observed.ts";

const old = { revision: "kv-older" };
const REASON = "this member is impaired: its disk is much slower than those of its peers";
const impaired = {
  pod: { conditions: [{ type: "Ready", status: "False" }] },
  boot: { isImpaired: true, state: "impaired", reason: REASON },
};
const choosing = { ...ROLLING, step: "ChoosePod", current: null };

function reportOf(members) {
  const observed = observedStateOf({ members });
  const view = buildView(observed, observed.journal.document);
  const outcome = { action: { kind: "settled" }, setbacks: [], problems: [] };
  const status = buildStatus(observed, view, outcome);
  return { status, events: eventsOf(observed.cluster, status, view, outcome) };
}

describe("a rollout", () => {
  it("restarts an impaired member first", () => {
    const members = [{ leads: true, ...old }, { ...impaired, ...old }, old];
    assert.equal(operationOf(next({ members, operation: choosing })).current.member, "kv-1");
  });

  it("restarts no healthy member while one stays impaired", () => {
    const reported = waits({
      members: [{ leads: true, ...old }, impaired, old],
      operation: choosing,
    });
    assert.match(reported.message, /kv-1 .* its disk is much slower/);
  });

  it("is not held up by two impaired members that wait for each other", () => {
    const members = [
      { leads: true, ...old },
      old,
      old,
      { ...impaired, ...old },
      { ...impaired, ...old },
    ];
    const action = next({ spec: { replicas: 5 }, members, operation: choosing });
    assert.equal(operationOf(action).current.member, "kv-4");
  });

  it("restarts an unhealthy member although another one is impaired", () => {
    const behind = { boot: { state: "behind" }, ...old };
    const members = [{ leads: true, ...old }, old, old, { ...impaired, ...old }, behind];
    const action = next({ spec: { replicas: 5 }, members, operation: choosing });
    assert.equal(operationOf(action).current.member, "kv-4");
  });

  it("does not transfer leadership to a distant member", () => {
    const members = [{ leads: true, ...old }, { boot: { state: "distant" } }, {}];
    const operation = {
      ...ROLLING,
      step: "MoveLeader",
      current: { member: "kv-0", podUid: "p-kv-0" },
    };
    assert.deepEqual(next({ members, operation }), {
      kind: "moveLeader",
      from: "kv-0",
      targetId: idOf(2),
    });
  });
});

it("a task does not transfer leadership to a member that would give it away", () => {
  const operation = { ...ROLLING, type: "MoveLeader", step: "MoveLeader", member: "kv-1" };
  const members = [{ leads: true }, { ...impaired, boot: { isImpaired: true } }, {}];
  assert.equal(next({ members: [{ leads: true }, {}, {}], operation }).kind, "moveLeader");
  assert.equal(operationOf(next({ members, operation })), null);
  const distant = [{ leads: true }, { boot: { state: "distant" } }, {}];
  assert.equal(operationOf(next({ members: distant, operation })), null);
});

describe("the status", () => {
  it("says which member is impaired and why, and so does an event", () => {
    const { status, events } = reportOf([{ leads: true }, impaired, {}]);
    const told = (type) => {
      const found = status.conditions.find((each) => each.type === type);
      return `${found.status} ${found.reason}: ${found.message}`;
    };
    assert.match(told("Degraded"), /^True MembersImpaired: kv-1: .*its disk/);
    assert.match(told("Ready"), /^False MembersImpaired: 2 of 3 members are healthy.*kv-1/);
    assert.match(told("Available"), /^True/);
    assert.ok(
      events.some(({ type, reason }) => type === "Warning" && reason === "MembersImpaired"),
    );
  });

  it("counts a member as unhealthy as soon as it reports that it is behind", () => {
    const { status } = reportOf([{ leads: true }, { boot: { state: "behind" } }, {}]);
    assert.equal(status.conditions.find(({ type }) => type === "Degraded").reason, "MembersAbsent");
  });

  it("lists the endpoint of each member", () => {
    const { endpoints } = reportOf([{ leads: true }, {}, {}]).status;
    assert.equal(endpoints.length, 3);
    assert.match(endpoints[2], /^https?:\/\/kv-2\.kv-peers\.\w+\.svc\.cluster\.local:2379$/);
  });
});
