/** Names that the build of the standalone program and its loader share. */

/** The native addons. Each is an asset, and has a file in memory of that name. Node would seek a name with .node on the disk. */
export const ADDONS = ["classic-level.addon", "koffi.addon"] as const;
export type Addon = (typeof ADDONS)[number];

/** The asset that every thread runs first. */
export const LOADER = "loader.js";
/** The asset that starts the program. */
export const START = "start.cjs";

/** The asset of a package that the program loads with `require`. */
export function assetOfPackage(name: string): string {
  return `${name.replace("/", "+")}.cjs`;
}
