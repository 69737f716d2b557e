/**
 * Gets files such as Node's binary for the standalone executable. The executable can be built for another processor architecture,
 * whose packages npm does not install on this machine.
 */
import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

export interface Locked {
  readonly version: string;
  readonly integrity: string;
}

/** Returns the files at `paths` in a package, which comes from npm's cache or registry. */
export function readLockedPackageFiles<Key extends string>(
  name: string,
  locked: Locked,
  paths: Readonly<Record<Key, string>>,
): Record<Key, Buffer> {
  const nameAtVersion = `${name}@${locked.version}`;
  const tempDir = mkdtempSync(join(tmpdir(), "quorate-"));
  try {
    const flags = ["--prefer-offline", "--loglevel=error", `--pack-destination=${tempDir}`];
    execFileSync("npm", ["pack", nameAtVersion, ...flags], {
      stdio: ["ignore", "ignore", "inherit"],
    });
    const archive = join(
      tempDir,
      `${name.replace("@", "").replace("/", "-")}-${locked.version}.tgz`,
    );
    // `npm pack` checks the archive only against the registry's own checksum, so check it against ours here.
    const actual = `sha512-${createHash("sha512").update(readFileSync(archive)).digest("base64")}`;
    if (actual !== locked.integrity)
      throw new Error(
        `the registry's ${nameAtVersion} has the checksum ${actual}, not ${locked.integrity}`,
      );
    const archivePaths = Object.values<string>(paths).map((path) => `package/${path}`);
    execFileSync("tar", ["-xzf", archive, "-C", tempDir, "--no-same-owner", ...archivePaths]);
    const files = Object.entries<string>(paths).map(([key, path]) => [
      key,
      readFileSync(join(tempDir, "package", path)),
    ]);
    return Object.fromEntries(files) as Record<Key, Buffer>;
  } finally {
    rmSync(tempDir, { recursive: true, force: true });
  }
}
