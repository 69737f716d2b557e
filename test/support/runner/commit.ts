/** What the runner takes from the commit that is checked out. */
import { spawnSync } from "node:child_process";
import { ROOT, type SourceFile } from "../../unit/conventions/scan.ts";
import { testsFor } from "./selection.ts";

/** Null if it fails, as in a copy of the sources without their history. */
function git(...words: readonly string[]): string | null {
  const { status, stdout } = spawnSync("git", words, { cwd: ROOT, encoding: "utf8" });
  return status === 0 ? stdout.trim() : null;
}

/** Small enough that tests can add to it within 31 bits. */
export function commitSeed(): number {
  return 1 + Number.parseInt(git("rev-parse", "HEAD")?.slice(0, 7) ?? "0", 16);
}

export function commitHeight(): number {
  // All shallow clones would get the same share.
  if (git("rev-parse", "--is-shallow-repository") !== "false")
    throw new Error(
      "the share depends on the history: run `git fetch --unshallow`, or use --share",
    );
  return Number(git("rev-list", "--count", "--first-parent", "HEAD"));
}

/** The test files that have changed since `base`, and then those for the other changes. */
export function nearestTests(base: string, files: readonly SourceFile[]): string[] {
  // The base of a new or rewritten branch is not in the clone.
  const diff = git("diff", "--name-only", base, "--") ?? git("diff", "--name-only", "HEAD~", "--");
  const changed = (diff ?? "").split("\n").filter((path) => path.endsWith(".ts"));
  const tests = changed.filter((path) => path.endsWith(".test.ts"));
  return [...new Set([...tests, ...changed].flatMap((path) => testsFor(path, files)))];
}
