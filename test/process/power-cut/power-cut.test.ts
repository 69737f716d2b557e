// @needs root
// @long 1
/** Three machines boot with their addresses, name service, and clocks late: by seconds, or in the long form by up to a minute. */
import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { it } from "node:test";
import { IS_LONG } from "../../support/parts.ts";
import { SEED } from "../../support/seed.ts";
import { run } from "../../support/tools.ts";
import { unitSetting } from "./unit.ts";

it("the manual's unit pauses between its starts, and has no limit on them", () => {
  assert.equal(unitSetting("Service", "Restart"), "on-failure");
  assert.ok(Number(unitSetting("Service", "RestartSec")) >= 1);
  assert.equal(unitSetting("Unit", "StartLimitIntervalSec"), "0");
});

it("under that unit, three members form their cluster, and again after a power cut", async (context) => {
  const cwd = mkdtempSync(join(tmpdir(), "quorate-power-cut-"));
  context.after(() => rmSync(cwd, { recursive: true, force: true }));
  const apart = ["unshare", "--net", "--mount", "--pid", "--kill-child", "--mount-proc"];
  const site = [process.execPath, join(import.meta.dirname, "site.ts")];
  const lateMs = IS_LONG ? 60_000 : 3_000;
  const { code, stdout, stderr } = await run([...apart, ...site, `${SEED}`, `${lateMs}`], {
    cwd,
    timeoutMs: 900_000,
  });
  assert.equal(code, 0, stdout + stderr);
  for (const line of stdout.trimEnd().split("\n")) context.diagnostic(line);
});
