import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { it } from "node:test";
import { outdatedCopies } from "../../../node/tooling/generate/copy-version.ts";
import { KNOWN_RELEASES } from "../../../src/base/releases.ts";
import { QUORATE_VERSION } from "../../../src/base/version.ts";
import { BUILD_INPUTS } from "../../../src/process/commit.ts";
import { ROOT, readTree } from "../../support/scan.ts";

const read = (path: string): string => readFileSync(join(ROOT, path), "utf8");

it("all files have the version of package.json", () => {
  assert.deepEqual([...outdatedCopies().keys()], [], "run `npm run generate`");
  assert.ok(read("CHANGELOG.md").includes(`\n## ${QUORATE_VERSION}\n`));
  assert.ok(read("docs/upgrade.md").includes(`"version": "${QUORATE_VERSION}"`));
});

it("the sample of a downgrade names the previous minor version", () => {
  const { series } = KNOWN_RELEASES.at(-2) ?? {};
  assert.ok(read("manifests/samples/task-downgrade.yaml").includes(`version: ${series}.0\n`));
});

it("the manual names the releases that it means", () => {
  const vague = /\b(?:first|earlier|older)\s+(?:Quorate\s+)?releases?\b/i;
  const pages = readTree(["docs"], /\.md$/).filter(({ text }) => vague.test(text));
  assert.deepEqual(
    pages.map(({ path }) => path),
    [],
  );
});

it("the image's tag covers everything that the image is built from", () => {
  assert.deepEqual(BUILD_INPUTS, [
    "Dockerfile",
    ...(read(".dockerignore").match(/(?<=^!).+/gm) ?? []),
  ]);
});
