import assert from "node:assert/strict";
import { it } from "node:test";
import { SelfRemoval } from "../../../../../node/replica/upkeep/self-removal.ts";
import type { Identity } from "../../../../../node/replica/storage/data-dir.ts";
import { MembershipChangeKind, storedMember } from "../../../../../src/api/gen/command.ts";
import { silentLogger } from "../../../../../src/base/ports.ts";
import { id } from "../../../src/raft/member.ts";
import { MachineFixture } from "../../../../support/fixtures/state-machine.ts";

/** The first of four members. */
async function open() {
  const { machine } = await MachineFixture.open();
  const members = [1, 2, 3, 4].map((at) =>
    storedMember({ id: id(at), peerUrls: [`http://${at}`] }),
  );
  machine.bootstrap(members, 1, 1);
  const identity = { clusterId: 7n, memberId: id(1) } as Identity;
  const loop = { applyBacklog: 0 };
  let hasEnded = false;
  const removal = new SelfRemoval(
    { identity, machine, loop, logger: silentLogger },
    () => (hasEnded = true),
  );
  return { machine, loop, removal, hasEnded: () => hasEnded };
}

it("a removed member keeps running, and voting, until a quorum of the others has applied its removal", async () => {
  const { machine, removal, hasEnded } = await open();
  machine.members.change({
    kind: MembershipChangeKind.remove,
    member: storedMember({ id: id(1) }),
  });
  assert.deepEqual(machine.membership().voters, [id(2), id(3), id(4)]);
  removal.onMembers();
  removal.onRemovalReported(id(2));
  removal.onRemovalReported(id(2));
  assert.deepEqual([removal.isRemoved, hasEnded()], [true, false]);
  removal.onRemovalReported(id(3));
  assert.equal(hasEnded(), true);
});

it("a member that replays its log does not count a quorum among its earlier voters", async () => {
  const { loop, removal, hasEnded } = await open();
  loop.applyBacklog = 1;
  removal.onRemovalReported(id(2));
  removal.onRemovalReported(id(3));
  assert.equal(hasEnded(), false);
  loop.applyBacklog = 0;
  removal.onRemovalReported(id(3));
  assert.equal(hasEnded(), true);
});
