/** Asks Git what the checkout has changed. */
import { spawnSync } from "node:child_process";
import { ROOT } from "../scan.ts";

/** Null if it fails, as in a copy of the sources without their history. */
function git(...words: readonly string[]): string | null {
  const { status, stdout } = spawnSync("git", words, { cwd: ROOT, encoding: "utf8" });
  return status === 0 ? stdout.trim() : null;
}

export function commitName(): string {
  return git("describe", "--always", "--dirty", "--exclude=*") ?? "an unknown commit";
}

/** The paths that differ from `base`. A renamed file counts under both names. */
export function changedPaths(base: string): string[] {
  const since = (commit: string): string | null =>
    git("diff", "--name-only", "--no-renames", "-z", commit, "--");
  const changed = since(base);
  // The base of a new or rewritten branch is not in the clone, which is no reason to fail.
  if (changed === null)
    console.error(`this clone has no commit ${base}: testing only the last commit's paths`);
  return (changed ?? since("HEAD~") ?? "").split("\0").filter((path) => path !== "");
}
