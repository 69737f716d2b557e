/** Builds a release from the Git history, once for each machine. Its sources would be slower than what its users run. */
import { cpSync, existsSync, renameSync, rmSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { NO_RELEASED_BUILD, unpackReleasedBuild } from "../support/released-build.ts";
import { CACHE, succeed } from "../support/tools.ts";

const BUILD_MS_MAX = 600_000;

/** `release` is a commit. Returns a folder that `commandOf` accepts. */
export async function builtRelease(release: string): Promise<string> {
  const folder = join(CACHE, "releases", release);
  if (!existsSync(folder)) {
    if (NO_RELEASED_BUILD !== false) throw new Error(NO_RELEASED_BUILD);
    using sources = unpackReleasedBuild(release, ["operator", "tsconfig.json"]);
    await succeed(["npm", "run", "build"], { cwd: sources.folder, timeoutMs: BUILD_MS_MAX });
    for (const part of ["dist/bin", "package.json"])
      cpSync(join(sources.folder, part), join(`${folder}.partial`, part), { recursive: true });
    renameSync(`${folder}.partial`, folder);
  }
  // The checkout that built the release may be gone.
  const modules = join(folder, "node_modules");
  rmSync(modules, { force: true });
  symlinkSync(join(import.meta.dirname, "../../node_modules"), modules);
  return folder;
}
