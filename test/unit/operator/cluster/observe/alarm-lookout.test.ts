import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { alarmLookout } from "../../../../../operator/cluster/observe/alarm-lookout.ts";
import { MemberAdminPool } from "../../../../../operator/members/client.ts";
import { valueOf } from "../../../../../operator/cluster/model/observed-state.ts";
import type { Admin } from "../../../../../operator/members/port.ts";
import { observedStateOf } from "../../../../support/fixtures/observed.ts";

describe("the check between reconciles", () => {
  it("asks for a reconcile when a member has stopped answering, and only then", async (t) => {
    const pool = new MemberAdminPool();
    t.after(() => pool.close());
    const unreachable = pool.connect("data/kv", { members: [], tls: null, rootPasswords: [] });
    assert.equal(await alarmLookout(unreachable, observedStateOf()).isDue(), true);
    const silentBefore = observedStateOf({ members: [{ boot: null }] });
    assert.equal(await alarmLookout(unreachable, silentBefore).isDue(), false);
  });

  it("asks for a reconcile within 20 seconds after a disk has become full", async () => {
    const observed = observedStateOf();
    const state = valueOf(observed.members.get("kv-0")?.state) ?? assert.fail("no state");
    const isDueSoon = async (disk: Admin["disk"]): Promise<boolean> => {
      const admin: Partial<Admin> = { status: () => Promise.resolve(state), disk };
      const { everyMs, isDue } = alarmLookout(admin as Admin, observed);
      for (let ms = everyMs; ms <= 20_000; ms += everyMs) if (await isDue()) return true;
      return false;
    };
    const fullOn =
      (full: string): Admin["disk"] =>
      (member) =>
        Promise.resolve({ isFull: member === full, size: null, quotaUsedBytes: null });
    assert.equal(await isDueSoon(fullOn("kv-2")), true);
    assert.equal(await isDueSoon(fullOn("none")), false);
    const unknownCall = (): Promise<never> => Promise.reject(new Error("unknown service"));
    assert.equal(await isDueSoon(unknownCall), false, "a member of an earlier release");
  });
});
