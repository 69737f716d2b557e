/** Names that the build of the standalone program and its loader share. */

/**
 * The native addons. Each has an asset with this name. The names do not end in .node, because Node would
 * look for such a name on the disk.
 */
export const ADDONS = ["classic-level.addon", "crc32.addon"] as const;
export type Addon = (typeof ADDONS)[number];

/** A thread can load an addon only with this flag. */
export const VFS_FLAG = "--experimental-vfs";

/** The asset that every thread runs first. */
export const LOADER = "loader.js";
/** The asset that starts the program. */
export const START = "start.cjs";

/** The asset of a package that the program loads with `require`. */
export function assetOfPackage(name: string): string {
  return `${name.replace("/", "+")}.cjs`;
}
