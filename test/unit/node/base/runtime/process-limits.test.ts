import assert from "node:assert/strict";
import { it } from "node:test";
import { connectionsFor, descriptorsFor } from "../../../../../node/base/runtime/process-limits.ts";

const GIB = 1024 ** 3;

it("connections leave descriptors for the value files of a full store", () => {
  assert.equal(connectionsFor(16_384, 4_096, 2 * GIB), 4_096 - 150 - 256);
  assert.equal(connectionsFor(16_384, 65_536, 8 * GIB), 16_384);
  const enough = descriptorsFor(8 * GIB);
  assert.equal(connectionsFor(16_384, enough, 8 * GIB), enough - 150 - 1_024);
});

it("a large quota, or none, leaves most descriptors to connections", () => {
  for (const quota of [8 * GIB, Infinity]) assert.equal(connectionsFor(16_384, 1_024, quota), 655);
});
