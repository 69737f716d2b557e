/** The V8 flags of a member. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { V8_FLAGS } from "../../../../../node/base/runtime/node-flags.ts";
import { ROOT } from "../../../../support/scan.ts";
import { succeed } from "../../../../support/tools.ts";

it("after the flags are taken back, V8 accepts code that was compiled without them", async () => {
  const tag = "console.log(v8.cachedDataVersionTag())";
  const script = `${tag}; require("./node/base/runtime/node-flags.ts").resetV8Flags(); ${tag}`;
  const tagsWith = async (flags: readonly string[]): Promise<string[]> =>
    (await succeed([process.execPath, ...flags, "--eval", script], { cwd: ROOT })).split("\n");
  const [[plain], [tuned, reset]] = await Promise.all([tagsWith([]), tagsWith(V8_FLAGS)]);
  assert.notEqual(tuned, plain);
  assert.equal(reset, plain);
});
