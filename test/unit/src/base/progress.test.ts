import assert from "node:assert/strict";
import { it } from "node:test";
import { ByteProgress } from "../../../../src/base/progress.ts";

const GIB = 2 ** 30;

it("reports every ten seconds, with the rate and the time that is left", () => {
  const progress = new ByteProgress(4 * GIB, 1_000);
  assert.equal(progress.add(GIB / 2, 6_000), false);
  assert.equal(progress.add(GIB / 2, 11_000), true);
  assert.equal(progress.text(11_000), "1.0 GiB of 4.0 GiB, 25 %, 102.4 MiB/s, 30 s left");
  assert.equal(progress.add(4 * GIB, 12_000), false);
  assert.equal(progress.text(21_000), "5.0 GiB, 256.0 MiB/s");
});
