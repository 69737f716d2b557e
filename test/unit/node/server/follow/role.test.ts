/** Which of two clusters with a common history has to yield. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { isRival, isSuccessor, roleOf } from "../../../../../node/server/follow/role.ts";
import { FollowState, storedFollow } from "../../../../../src/api/gen/command.ts";

const [EAST, WEST, SOUTH] = [1n, 2n, 3n];
const FIRST = storedFollow();
/** West has taken over from east, with entry 50 of east's log, at entry 20 of its own. */
const WEST_TOOK = storedFollow({ clusterId: EAST, index: 50, endedIndex: 20 });

describe("a cluster", () => {
  it("yields to the one that has taken over from it, and to no other", () => {
    assert.equal(isSuccessor(roleOf(WEST, WEST_TOOK, false), EAST, FIRST), true);
    assert.equal(isSuccessor(roleOf(WEST, WEST_TOOK, false), SOUTH, FIRST), false);
    const following = { ...WEST_TOOK, state: FollowState.following };
    assert.equal(isSuccessor(roleOf(WEST, following, false), EAST, FIRST), false);
  });

  it("does not yield to one from which it has taken over since", () => {
    const eastTookBack = storedFollow({ clusterId: WEST, index: 20, endedIndex: 53 });
    assert.equal(isSuccessor(roleOf(WEST, WEST_TOOK, false), EAST, eastTookBack), false);
    assert.equal(isSuccessor(roleOf(EAST, eastTookBack, false), WEST, WEST_TOOK), true);
  });

  it("takes its predecessor, and another successor of that, for rivals while they take writes", () => {
    assert.equal(isRival(roleOf(EAST, FIRST, false), WEST, WEST_TOOK), true);
    assert.equal(isRival(roleOf(EAST, FIRST, true), WEST, WEST_TOOK), false);
    assert.equal(isRival(roleOf(SOUTH, WEST_TOOK, false), WEST, WEST_TOOK), true);
    assert.equal(isRival(roleOf(WEST, WEST_TOOK, false), WEST, WEST_TOOK), false);
    assert.equal(isRival(roleOf(SOUTH, FIRST, false), EAST, FIRST), false);
  });
});
