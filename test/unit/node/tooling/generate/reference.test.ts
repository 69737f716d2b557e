/** The reference pages of the manual say what the code defines today. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { describe, it } from "node:test";
import { PAGES } from "../../../../../node/tooling/generate/reference/main.ts";

describe("docs/reference", () => {
  for (const { path, text } of PAGES) {
    it(`${path} lists what the code defines; if not, run \`npm run generate\``, async () => {
      const committed = readFileSync(new URL(`../../../../../${path}`, import.meta.url), "utf8");
      assert.equal(committed, await text());
    });
  }
});
