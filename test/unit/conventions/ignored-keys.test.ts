/** The manual's commands create private keys in the checkout, where `git add .` must not find them. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { it } from "node:test";

const ROOT = join(import.meta.dirname, "../../..");

it("Git ignores every file that the manual has openssl write", () => {
  const pages = globSync(["README.md", "docs/**/*.md"], { cwd: ROOT });
  const text = pages.map((page) => readFileSync(join(ROOT, page), "utf8")).join("\n");
  const written = text.matchAll(/ -(?:key)?out "?([\w$./-]+)/g);
  const files = [...new Set(Array.from(written, ([, file = ""]) => file.replace("$1", "name")))];
  assert.ok(files.includes("sa.key"));
  const { stdout } = spawnSync("git", ["check-ignore", ...files], { cwd: ROOT, encoding: "utf8" });
  assert.deepEqual(stdout.trimEnd().split("\n"), files);
});
