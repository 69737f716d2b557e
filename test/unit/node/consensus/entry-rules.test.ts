import assert from "node:assert/strict";
import { describe, it } from "node:test";

import {
  ENTRY_RULES,
  membersWithout,
  neededProtocol,
} from "../../../../node/consensus/entry-rules.ts";
import { NO_FENCE } from "../../../../node/storage/data-dir.ts";
import { FollowAction, followChange, storedMember } from "../../../../src/api/gen/command.ts";
import { freezeId } from "../../../../src/api/freeze-alarm.ts";
import { AlarmAction, AlarmType } from "../../../../src/api/gen/maintenance.ts";
import { MachineFixture } from "../../../support/fixtures/state-machine.ts";

const identity = { clusterId: 9n, memberId: 1n, idSeed: 1n, ...NO_FENCE };

describe("the log of a cluster that follows another one", () => {
  it("needs members that can apply it, until it no longer has such entries", async () => {
    const fixture = await MachineFixture.open();
    const { machine } = fixture;
    const change = (action) => fixture.apply({ kind: "follow", value: followChange({ action }) });
    let first = 1;
    const context = { machine, wal: { firstIndex: () => first } };
    assert.equal(neededProtocol(context), 1);
    change(FollowAction.begin);
    assert.equal(neededProtocol(context), 2);
    change(FollowAction.end);
    assert.equal(neededProtocol(context), 2);
    first = machine.appliedIndex + 1;
    assert.equal(neededProtocol(context), 1);
  });

  it("needs such members too while it is frozen, since others would still change users and answer reads", async () => {
    const fixture = await MachineFixture.open();
    const context = { machine: fixture.machine, wal: { firstIndex: () => 1 } };
    const alarm = { action: AlarmAction.activate, alarm: AlarmType.corrupt };
    fixture.apply({ kind: "alarm", value: { ...alarm, memberId: 2n } });
    assert.equal(neededProtocol(context), 1);
    fixture.apply({ kind: "alarm", value: { ...alarm, memberId: freezeId(7) } });
    assert.equal(neededProtocol(context), 2);
  });

  it("cannot be applied by members of the first releases, as far as they are known", async () => {
    const { machine } = await MachineFixture.open();
    const members = [1n, 2n, 3n, 4n].map((id) => storedMember({ id, name: `m${id}` }));
    machine.bootstrap(members, 1, 1);
    const protocols = new Map([
      [2n, 1],
      [3n, 2],
    ]);
    const links = { protocolOf: (peer) => protocols.get(peer) ?? 0 };
    const context = { identity, machine, links };
    assert.deepEqual(membersWithout(context, ENTRY_RULES.follow, "skipUnknown"), ["m2"]);
    assert.deepEqual(membersWithout(context, ENTRY_RULES.follow, "includeUnknown"), ["m2", "m4"]);
  });
});
