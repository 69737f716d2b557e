/** Computes the image's tag. Each build needs its own tag, because a node does not pull a tag that it already has. */
import { createHash } from "node:crypto";
import { globSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { QUORATE_VERSION } from "../../../src/base/version.ts";
import { BUILD_INPUTS, askGit, ownCommit } from "../../../src/process/commit.ts";
import { ROOT } from "../programs.ts";

const DIGITS = 8;
/** Files that npm creates among the sources. They are left out of the digest. */
const INSTALLED = ["**/node_modules", "src/client/dist", "src/client/LICENSE"];

/**
 * Returns a tag of the version, the commit if it is known, and a digest. The digest distinguishes edited sources and other
 * architectures.
 */
export function buildTag(platformFlags: readonly string[] = []): string {
  const hash = createHash("sha256").update([ownCommit(), process.arch, ...platformFlags].join());
  const patterns = BUILD_INPUTS.flatMap((input) => [input, `${input}/**`]);
  for (const path of globSync(patterns, { cwd: ROOT, exclude: INSTALLED }).toSorted()) {
    const file = join(ROOT, path);
    if (statSync(file, { throwIfNoEntry: false })?.isFile() === true)
      hash.update(`\0${path}\0`).update(readFileSync(file));
  }
  const hashes = [ownCommit(), hash.digest("hex")].filter((each) => each !== "unknown");
  return [QUORATE_VERSION, ...hashes.map((each) => each.slice(0, DIGITS))].join("-");
}

/** Returns the tag for a release. Only one build gets the bare version: the unchanged commit that has the Git tag vVERSION. */
export function releaseTag(): string {
  const tagged = askGit("rev-parse", "--verify", `refs/tags/v${QUORATE_VERSION}^{commit}`).trim();
  return tagged === ownCommit() ? QUORATE_VERSION : buildTag();
}
