/** The commit from which this program was made. */
import { spawnSync } from "node:child_process";
import { join } from "node:path";

/** Defined only in a bundle: see node/tooling/build/bundle.ts. */
declare const BUNDLED_COMMIT: string | undefined;
/** `git archive` replaces this placeholder with the commit's hash, as .gitattributes asks. In a checkout, it stays as it is. */
const ARCHIVED = "$Format:%H$";
const GIT_MS_MAX = 10_000;

/** What the image is built from, as in .dockerignore. A change elsewhere does not make a build dirty. */
export const BUILD_INPUTS: readonly string[] = [
  "Dockerfile",
  "LICENSE",
  "package.json",
  "package-lock.json",
  ".npmrc",
  "tsconfig.json",
  "src",
  "node",
  "operator",
];

let commit: string | undefined;

/**
 * Returns the commit's full hash, with `-dirty` if the sources differ from it, or `unknown`. The result is cached. A server calls
 * this when it starts, because the first call in a checkout waits for Git, and the checkout may change later.
 */
export function ownCommit(): string {
  commit ??= typeof BUNDLED_COMMIT === "string" ? BUNDLED_COMMIT : commitOfSources();
  return commit;
}

function commitOfSources(): string {
  const status = askGit(
    "status",
    "--porcelain=v2",
    "--branch",
    "--untracked-files=normal",
    "--",
    ...BUILD_INPUTS,
  );
  const head = /^# branch\.oid ([0-9a-f]+)$/m.exec(status)?.[1];
  if (head === undefined) {
    const isStillPlaceholder = ARCHIVED.startsWith("$");
    return isStillPlaceholder ? "unknown" : ARCHIVED;
  }
  // Each line that is not a header (`#`) names a changed or untracked file.
  return /^[^#\n]/m.test(status) ? `${head}-dirty` : head;
}

/** Git's output about this checkout; empty if Git is missing or this is no clone. A repository further up does not count. */
export function askGit(...args: readonly string[]): string {
  const { PATH, HOME } = process.env;
  const { status, stdout } = spawnSync("git", ["--git-dir=.git", "--no-optional-locks", ...args], {
    cwd: join(import.meta.dirname, "../.."),
    env: { PATH, HOME },
    encoding: "utf8",
    timeout: GIT_MS_MAX,
  });
  return status === 0 ? stdout : "";
}
