/** Downloads the files of packages that npm would install only on another processor architecture. */
import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

interface Lock {
  readonly packages: Readonly<Record<string, { version: string; integrity: string } | undefined>>;
}

/**
 * Returns the files at `paths` in a package, in the version that package-lock.json names. The package comes from npm's cache or
 * registry.
 */
export function readLocked<Key extends string>(
  name: string,
  paths: Readonly<Record<Key, string>>,
): Record<Key, Buffer> {
  const { packages } = JSON.parse(readFileSync("package-lock.json", "utf8")) as Lock;
  const locked = packages[`node_modules/${name}`];
  if (locked === undefined) throw new Error(`package-lock.json has no ${name}`);
  const wanted = `${name}@${locked.version}`;
  const work = mkdtempSync(join(tmpdir(), "quorate-"));
  try {
    const flags = ["--prefer-offline", "--loglevel=error", `--pack-destination=${work}`];
    execFileSync("npm", ["pack", wanted, ...flags], { stdio: ["ignore", "ignore", "inherit"] });
    const archive = join(work, `${name.replace("@", "").replace("/", "-")}-${locked.version}.tgz`);
    // npm compares the archive only with what the registry says.
    const actual = `sha512-${createHash("sha512").update(readFileSync(archive)).digest("base64")}`;
    if (actual !== locked.integrity)
      throw new Error(
        `the registry's ${wanted} has the checksum ${actual}, but package-lock.json has ${locked.integrity}`,
      );
    const archivePaths = Object.values<string>(paths).map((path) => `package/${path}`);
    execFileSync("tar", ["-xzf", archive, "-C", work, "--no-same-owner", ...archivePaths]);
    const files = Object.entries<string>(paths).map(([key, path]) => [
      key,
      readFileSync(join(work, "package", path)),
    ]);
    return Object.fromEntries(files) as Record<Key, Buffer>;
  } finally {
    rmSync(work, { recursive: true, force: true });
  }
}
