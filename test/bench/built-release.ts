/** Builds a release from the Git history, once for each machine. Its sources would be slower than what its users run. */
import { existsSync, mkdirSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { NO_RELEASED_BUILD } from "../support/released-build.ts";
import { ROOT } from "../support/scan.ts";
import { CACHE, succeed } from "../support/tools.ts";

const STEP_MS_MAX = 600_000;

/** The commits of the releases that benchmarks compare with. */
export const BASELINES = { "0.2.0": "c00d1e95", "0.4.0": "9d764e7c" } as const;

/** Returns a folder that `commandOf` accepts. The release gets its own libraries, since it does not compile with today's. */
export async function builtRelease(version: keyof typeof BASELINES): Promise<string> {
  const folder = join(CACHE, "releases", version);
  if (existsSync(folder)) return folder;
  if (NO_RELEASED_BUILD !== false) throw new Error(NO_RELEASED_BUILD);
  const cwd = `${folder}.partial`;
  const sources = join(cwd, "sources.tar");
  rmSync(cwd, { recursive: true, force: true });
  mkdirSync(cwd, { recursive: true });
  for (const step of [
    ["git", "-C", ROOT, "archive", `--output=${sources}`, BASELINES[version]],
    ["tar", "-xf", sources],
    // The release's scripts would download an older Node.
    ["npm", "ci", "--ignore-scripts", "--no-audit"],
    ["npm", "run", "build"],
  ])
    await succeed(step, { cwd, timeoutMs: STEP_MS_MAX });
  renameSync(cwd, folder);
  return folder;
}
