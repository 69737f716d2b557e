import assert from "node:assert/strict";
import { describe, it } from "node:test";
import {
  type FormatFacts,
  planStoreFormat,
  SETTLE_MS,
} from "../../../../node/member/store-format.ts";
import { STEP_MS } from "../../../../operator/cluster/model/step.ts";

const UPGRADED: FormatFacts = {
  flag: "auto",
  current: 1,
  isDowngrading: false,
  hasOlderMember: false,
  settledMs: 0,
  joinsFormat2: false,
};

const plan = (facts: Partial<FormatFacts>): number => planStoreFormat({ ...UPGRADED, ...facts });

describe("the store format", () => {
  it("stays 1 for much longer than the operator waits before it rolls a pod back", () => {
    assert.equal(plan({ settledMs: 2 * STEP_MS }), 1);
    assert.equal(plan({ settledMs: SETTLE_MS }), 2);
  });

  it("stays 2 after a restart, or while a member is down", () => {
    assert.equal(plan({ current: 2 }), 2);
  });

  it("is 2 at once in a member that joins a settled cluster, unless the flag says 1", () => {
    assert.equal(plan({ joinsFormat2: true }), 2);
    assert.equal(plan({ joinsFormat2: true, flag: "1" }), 1);
  });

  it("goes back to 1 beside an older member, unless the flag says 2", () => {
    assert.equal(plan({ current: 2, hasOlderMember: true }), 1);
    assert.equal(plan({ flag: "2", hasOlderMember: true }), 2);
  });

  it("is 1 if the flag says so, and during a downgrade whatever the flag says", () => {
    assert.equal(plan({ flag: "1", current: 2, settledMs: SETTLE_MS }), 1);
    assert.equal(plan({ flag: "2", current: 2, isDowngrading: true }), 1);
  });
});
