/**
 * Gets packages such as Node's binary for the standalone executable. The executable can be built for another processor
 * architecture, whose packages npm does not install on this machine.
 */
import { execFileSync } from "node:child_process";
import { hash } from "node:crypto";
import { mkdtempSync, readFileSync } from "node:fs";
import { join } from "node:path";

export interface Locked {
  readonly version: string;
  readonly integrity: string;
}

/** Unpacks a package from npm's cache or registry below `parent`, and returns its folder. */
export function unpackLocked(name: string, { version, integrity }: Locked, parent: string): string {
  const folder = mkdtempSync(join(parent, "package-"));
  const flags = ["--prefer-offline", "--loglevel=error", `--pack-destination=${folder}`];
  execFileSync("npm", ["pack", `${name}@${version}`, ...flags], {
    stdio: ["ignore", "ignore", "inherit"],
  });
  const archive = join(folder, `${name.replace("@", "").replace("/", "-")}-${version}.tgz`);
  // `npm pack` checks the archive only against the registry's own checksum.
  const actual = `sha512-${hash("sha512", readFileSync(archive), "base64")}`;
  if (actual !== integrity)
    throw new Error(
      `the registry's ${name}@${version} has the checksum ${actual}, not ${integrity}`,
    );
  execFileSync("tar", ["-xzf", archive, "-C", folder, "--no-same-owner"]);
  return join(folder, "package");
}
