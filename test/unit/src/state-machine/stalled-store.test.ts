// @slow
/** LevelDB's synchronous reads would make the event loop wait for the disk. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { authRoleAddRequest, authUserAddRequest } from "../../../../src/api/gen/auth-service.ts";
import type { CommandKind } from "../../../../src/api/gen/command.ts";
import { verifyRecords } from "../../../../src/backend/verify.ts";
import { MachineFixture } from "../../../support/fixtures/state-machine.ts";

const grant = (id: bigint): CommandKind => ({ kind: "leaseGrant", value: { id, ttl: 600 } });

/** The records of the lease 1, the user "u", and the role "r" are only in the store. */
async function restarted(): Promise<MachineFixture> {
  const before = await MachineFixture.open();
  before.apply(grant(1n));
  before.apply({ kind: "authUserAdd", value: authUserAddRequest({ name: "u" }) });
  before.apply({ kind: "authRoleAdd", value: authRoleAddRequest({ name: "r" }) });
  before.put("k", "v");
  await before.machine.buffer.drain();
  const fixture = await before.crashed(0);
  fixture.backend.getSync = () => assert.fail("the event loop waits for the disk");
  return fixture;
}

const CASES: readonly (readonly [string, CommandKind])[] = [
  ["the grant of a lease", grant(2n)],
  ["the revoke of a lease", { kind: "leaseRevoke", value: { id: 1n } }],
  [
    "the checkpoint of a lease",
    { kind: "leaseCheckpoint", value: { leases: [{ id: 1n, remainingTtl: 300 }] } },
  ],
  ["a compaction", { kind: "compaction", value: { revision: 2, physical: false } }],
  ["a change of a user", { kind: "authUserGrantRole", value: { user: "u", role: "r" } }],
  ["the deletion of a role", { kind: "authRoleDelete", value: { role: "r" } }],
];

for (const [what, command] of CASES) {
  it(`${what} keeps the totals right without a synchronous read`, async () => {
    const fixture = await restarted();
    const { buffer } = fixture.machine;
    const before = buffer.liveBytes + buffer.recordsPut;
    fixture.apply(command);
    assert.notEqual(buffer.liveBytes + buffer.recordsPut, before);
    await fixture.iterations(10);
    const sealed = await buffer.sealedView();
    await Array.fromAsync(verifyRecords(sealed));
    await sealed.view.close();
    assert.deepEqual(fixture.fatal, []);
  });
}
