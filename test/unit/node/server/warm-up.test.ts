import assert from "node:assert/strict";
import { it } from "node:test";
import { warmUp } from "../../../../node/server/warm-up.ts";

it("the warm-up writes its key to a store of its own, which is empty each time", async () => {
  assert.deepEqual([await warmUp(), await warmUp()], [2, 2]);
});
