/** Which entry decides whether a switch has happened. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import {
  FollowAction,
  followChange,
  FollowSource,
  FollowState,
  storedFollow,
} from "../../../../src/api/gen/command.ts";
import { putRequest } from "../../../../src/api/gen/kv.ts";
import { AlarmAction, AlarmType } from "../../../../src/api/gen/maintenance.ts";
import { freezeId } from "../../../../src/api/freeze-alarm.ts";
import { FOLLOW_ERRORS } from "../../../../src/api/follow-errors.ts";
import { databaseOf, machineFrom } from "../../../support/fixtures/offline.ts";
import { MachineFixture } from "../../../support/fixtures/state-machine.ts";

const { begin, end, freeze, thaw } = FollowAction;

async function following() {
  const fixture = await MachineFixture.open();
  const change = (action, freezeId = 0n, more = {}) => {
    const value = followChange({ action, freezeId, ...more });
    return fixture.apply({ kind: "follow", value }).error ?? null;
  };
  change(begin, 0n, { begin: storedFollow({ source: FollowSource.etcd }) });
  return { fixture, change, record: () => fixture.machine.following.record };
}

describe("a frozen cluster", () => {
  it("changes no data until the alarm is cleared", async () => {
    const fixture = await MachineFixture.open();
    const errorOf = (kind, value) => fixture.apply({ kind, value }).error ?? null;
    const alarm = (action, memberId) =>
      errorOf("alarm", { action, memberId, alarm: AlarmType.corrupt });
    const changes = [
      ["put", putRequest({ key: Buffer.from("a") })],
      ["leaseGrant", { id: 5n, ttl: 10 }],
      ["leaseCheckpoint", { leases: [{ id: 5n, remainingTtl: 3 }] }],
      ["authRoleAdd", { name: "r" }],
    ];
    alarm(AlarmAction.activate, freezeId(7));
    assert.equal(fixture.machine.alarms.isFrozen, true);
    for (const [kind, value] of changes) assert.equal(errorOf(kind, value), FOLLOW_ERRORS.frozen);
    assert.equal(errorOf("clusterVersion", { version: "3.7.0" }), null);
    alarm(AlarmAction.deactivate, freezeId(7));
    for (const [kind, value] of changes) assert.equal(errorOf(kind, value), null, kind);
    alarm(AlarmAction.activate, 7n);
    assert.equal(fixture.machine.alarms.isFrozen, false, "the data of a member are damaged");
    assert.equal(errorOf("authRoleAdd", { name: "r2" }), null, "as in etcd");
  });
});

describe("a switch", () => {
  it("ends the following by its own alarm only", async () => {
    const { fixture, change, record } = await following();
    assert.equal(change(end, 7n), FOLLOW_ERRORS.switchEnded);
    assert.equal(change(freeze, 7n), null);
    assert.equal(change(freeze, 8n), FOLLOW_ERRORS.switching);
    assert.equal(change(end, 8n), FOLLOW_ERRORS.switchEnded);
    assert.equal(change(end, 7n), null);
    assert.deepEqual([record().state, record().freezeId], [FollowState.off, 7n]);
    const { endedIndex, endedTerm, endedRevision } = record();
    const { appliedIndex, appliedTerm, store } = fixture.machine;
    assert.deepEqual([endedIndex, endedTerm], [appliedIndex, appliedTerm]);
    assert.equal(endedRevision, store.revision);
    assert.equal(change(thaw, 7n), FOLLOW_ERRORS.notFollowing);
  });

  it("that was given up cannot end the following any more, but another one can", async () => {
    const { change, record } = await following();
    change(freeze, 7n);
    assert.equal(change(thaw, 7n), null);
    assert.equal(record().thaws, true);
    assert.equal(change(end, 7n), FOLLOW_ERRORS.switchEnded);
    assert.equal(change(freeze, 8n), null);
    assert.equal(change(thaw, 7n), FOLLOW_ERRORS.switchEnded);
    assert.equal(change(end, 8n), null);
    assert.deepEqual([record().state, record().thaws], [FollowState.off, false]);
  });

  it("is not needed to promote the cluster", async () => {
    const { fixture, change } = await following();
    assert.equal(fixture.put("a").error, FOLLOW_ERRORS.following);
    assert.equal(change(end), null);
    assert.equal(fixture.put("a").error, undefined);
  });
});

describe("a promotion", () => {
  const promotion = { kind: "promotion", value: { bumpRevision: 1_000 } };
  const stateOf = async (fixture) => {
    const { revision, compactRevision, keyCount } = fixture.machine.store;
    return [revision, compactRevision, keyCount, await fixture.hash(), await fixture.live()];
  };

  it("raises the revision and compacts there, also for a restart and for a snapshot", async () => {
    const fixture = await MachineFixture.open();
    for (const value of ["1", "2"]) fixture.put("a", value);
    for (const raised of [1_003, 2_003]) {
      fixture.apply({ kind: "follow", value: followChange({ action: begin }) });
      assert.equal(fixture.apply(promotion).revision, raised);
      await assert.rejects(fixture.liveAt(3), /compacted/);
      const state = await stateOf(fixture);
      assert.deepEqual([state[0], state[1], state[4]], [raised, raised, ["a=2"]]);
      assert.deepEqual(await stateOf(await machineFrom(await databaseOf(fixture))), state);
    }
    assert.equal(fixture.put("a", "3").revision, 2_004);
    const state = await stateOf(fixture);
    assert.deepEqual(await stateOf(await fixture.crashed(0)), state);
  });

  it("changes nothing in a cluster that takes writes, but older releases cannot apply it", async () => {
    const fixture = await MachineFixture.open();
    const { error, revision } = fixture.apply(promotion);
    assert.deepEqual([error, revision], [FOLLOW_ERRORS.notFollowing, 1]);
    await fixture.machine.buffer.drain();
    const { machine } = await fixture.crashed(0);
    assert.equal(machine.following.promotionIndex, fixture.machine.appliedIndex);
  });
});
