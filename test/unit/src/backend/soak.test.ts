// @slow
// @search 3
// @long 1
/** The soak of test/process/soak as a test. */
import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { it } from "node:test";

import { Soak } from "../../../process/soak/store.ts";
import { IS_LONG } from "../../../support/parts.ts";
import { SEED } from "../../../support/seed.ts";

it("what is deleted beside backups and scrubs stays deleted, and no key is split between tables (backend-10)", async (context) => {
  const directory = mkdtempSync(join(tmpdir(), "quorate-soak-"));
  context.after(() => rmSync(directory, { recursive: true, force: true }));
  const soak = new Soak(directory, SEED);
  await soak.run(IS_LONG ? 20_000_000 : 300_000);
  assert.ok(soak.counts.deleted > 100_000 && soak.counts.tables > 10, JSON.stringify(soak.counts));
});
