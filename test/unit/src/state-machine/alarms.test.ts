import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { AlarmAction, AlarmType } from "../../../../src/api/gen/maintenance.ts";
import { freezeId } from "../../../../src/api/freeze-alarm.ts";
import { storedMember } from "../../../../src/api/gen/command.ts";
import { MachineFixture } from "../../../support/fixtures/state-machine.ts";

describe("the alarms of a cluster that begins with the data of another", () => {
  it("are those of its members, of no member, and of a cluster from which another has taken over", async () => {
    const { machine } = await MachineFixture.open();
    const frozen = freezeId(9);
    for (const memberId of [0n, 1n, 2n, frozen])
      machine.alarms.apply({ action: AlarmAction.activate, memberId, alarm: AlarmType.corrupt });
    machine.keepOnly([storedMember({ id: 2n })], 5, 1);
    assert.deepEqual(
      machine.alarms.list().map(({ memberId }) => memberId),
      [0n, 2n, frozen],
    );
  });
});
