/** The releases that users upgrade from. Their sources are taken from the history of this repository. */
import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { type Release, RELEASES } from "./releases.ts";

const ROOT = fileURLToPath(new URL("../../", import.meta.url));
const ARCHIVE_BYTES_MAX = 256 * 1024 * 1024;

/** Why upgrade tests cannot run here. False if they can. */
export const NO_RELEASED_BUILD: string | false = RELEASES.map(whyMissing).find(Boolean) ?? false;

function whyMissing(release: Release): string | false {
  try {
    execFileSync("git", ["-C", ROOT, "cat-file", "-e", `${release}^{commit}`], { stdio: "pipe" });
    return false;
  } catch {
    return `this clone does not have commit ${release}, from which members are upgraded: run 'git fetch --unshallow'`;
  }
}

export interface ReleasedBuild extends Disposable {
  /** Has the sources. */
  readonly folder: string;
  /** Starts a member. */
  readonly command: readonly string[];
  remove(): void;
}

/** `release` is a commit. `more` names further paths to unpack. */
export function unpackReleasedBuild(release: string, more: readonly string[] = []): ReleasedBuild {
  const folder = mkdtempSync(join(tmpdir(), "quorate-released-"));
  const parts = ["package.json", "src", "node", ...more];
  const archive = execFileSync("git", ["-C", ROOT, "archive", release, ...parts], {
    maxBuffer: ARCHIVE_BYTES_MAX,
  });
  execFileSync("tar", ["-x", "-C", folder], { input: archive });
  symlinkSync(join(ROOT, "node_modules"), join(folder, "node_modules"));
  const remove = (): void => rmSync(folder, { recursive: true, force: true });
  return {
    folder,
    command: [process.execPath, join(folder, "node", "main.ts")],
    remove,
    [Symbol.dispose]: remove,
  };
}
