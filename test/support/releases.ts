/**
 * The released commits, oldest first. Each has a folder in `test/released` with what it stored. `record.ts` there makes such a
 * folder, in a checkout of the release.
 */
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { gunzipSync } from "node:zlib";

export const RELEASE_0_6 = "2a3d2fcf";

export const RELEASES = [
  "ca9daa4",
  "9eda67a4",
  "743dfa22",
  "c00d1e95",
  "f4ed1419",
  "64cfac89",
  "a7650d3d",
  "f4af8784",
  RELEASE_0_6,
] as const;
export type Release = (typeof RELEASES)[number];

/** The build of the previous release, which members of this build must work with. */
export const PREVIOUS_RELEASE: Release = "f4af8784";

/** Programs that were written for these releases keep working. The data of all releases stays readable. */
export const SUPPORTED_RELEASES: readonly Release[] = releasesSince("a7650d3d");

/** The first release has no standby and no archive, and its custom resources were not recorded. */
export const LATER_RELEASES: readonly Release[] = releasesSince("9eda67a4");

export function releasesSince(first: Release): readonly Release[] {
  return RELEASES.slice(RELEASES.indexOf(first));
}

export function fileOf(release: Release, name: string): string {
  return fileURLToPath(new URL(`../released/${release}/${name}`, import.meta.url));
}

export function jsonOf(release: Release, name: string): unknown {
  const bytes = readFileSync(fileOf(release, name));
  return JSON.parse((name.endsWith(".gz") ? gunzipSync(bytes) : bytes).toString());
}

export function unpack(release: Release, name: string, folder: string): void {
  execFileSync("tar", ["-xzf", fileOf(release, name), "-C", folder]);
}
