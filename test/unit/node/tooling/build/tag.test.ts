// @slow
/** The commit and the image tags of a small checkout, with the real Git. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { cpSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { it } from "node:test";
import { QUORATE_VERSION, versionInTag } from "../../../../../src/base/version.ts";
import { ROOT } from "../../../../support/scan.ts";

const FILES = [
  ".gitattributes",
  "package.json",
  "src/base/version.ts",
  "src/process/commit.ts",
  "node/tooling/build/tag.ts",
  "node/tooling/programs.ts",
];
const COMMIT = "git add . && git -c user.name=test -c user.email=test@example.com commit -qm all";
const PRINT = `import { buildTag, releaseTag } from "./node/tooling/build/tag.ts";
import { ownCommit } from "./src/process/commit.ts";
console.log(JSON.stringify({ commit: ownCommit(), tag: buildTag(), release: releaseTag() }));`;

it("different sources never share a tag, and only the tagged commit gets the bare version", (test) => {
  const root = mkdtempSync(join(tmpdir(), "checkout-"));
  test.after(() => rmSync(root, { recursive: true }));
  for (const path of FILES) cpSync(join(ROOT, path), join(root, path));
  const shell = (line: string): string =>
    execFileSync("sh", ["-ec", line], { cwd: root, encoding: "utf8", stdio: "pipe" }).trim();
  const after = (line: string): Record<"commit" | "tag" | "release", string> =>
    JSON.parse(shell(`${line}; '${process.execPath}' --input-type=module -e '${PRINT}'`)) as never;

  const clean = after(`git init -q; ${COMMIT}`);
  const head = shell("git rev-parse HEAD");
  assert.equal(clean.commit, head);
  assert.deepEqual(after(`git tag v${QUORATE_VERSION}; touch notes`), {
    ...clean,
    release: QUORATE_VERSION,
  });
  const archive = after("mkdir archive; git archive HEAD | tar x -C archive; cd archive");
  assert.equal(archive.commit, head);
  const copy = after("mkdir copy; cp -r package.json src node copy; cd copy");
  assert.equal(copy.commit, "unknown");
  const dirty = after("echo 1 >src/new.ts");
  assert.equal(dirty.commit, `${head}-dirty`);

  const all = [clean, archive, copy, dirty, after("echo 2 >src/new.ts"), after(COMMIT)];
  assert.equal(new Set(all.map(({ tag }) => tag)).size, all.length);
  for (const { tag, release } of all)
    assert.deepEqual([versionInTag(tag), release], [QUORATE_VERSION, tag]);
});
