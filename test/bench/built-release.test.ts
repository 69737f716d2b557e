import assert from "node:assert/strict";
import { it } from "node:test";
import { NO_RELEASED_BUILD } from "../support/released-build.ts";
import { succeed } from "../support/tools.ts";
import { BASELINES, builtRelease } from "./built-release.ts";
import { commandOf } from "./comparison.ts";

for (const version of Object.keys(BASELINES))
  it(`the baseline ${version} builds and starts`, { skip: NO_RELEASED_BUILD }, async () => {
    const stdout = await succeed([...commandOf(await builtRelease(version)), "--version"]);
    assert.ok(stdout.includes(version), stdout);
  });
