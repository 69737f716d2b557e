import assert from "node:assert/strict";
import { mkdirSync, mkdtempDisposableSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { it } from "node:test";
import { DataDir } from "../../../../../node/replica/storage/data-dir.ts";
import { findSetAside } from "../../../../../node/replica/storage/set-aside.ts";
import { until } from "../../../../support/tools.ts";

it("a search that fails does not report that nothing is set aside", async () => {
  using volume = mkdtempDisposableSync(join(tmpdir(), "set-aside-"));
  const dataDir = new DataDir(join(volume.path, "data"), null);
  mkdirSync(`${dataDir.root}.before-seed-1`);
  mkdirSync(dataDir.root);
  symlinkSync(dataDir.member, dataDir.member);
  assert.equal(await findSetAside(dataDir), null);

  rmSync(dataDir.member);
  await until("it is found", 30_000, async () => (await findSetAside(dataDir))?.length === 1);
});
