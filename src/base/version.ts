/** `npm run generate` copies it from package.json. */
export const QUORATE_VERSION = "0.2.0";

/** The version in an image's tag. Any build but the release itself has hashes after it, as in 1.4.2-0a1b2c3d. */
export function versionInTag(tag: string): string {
  return tag.replace(/(?:-[0-9a-f]{8,})+$/, "");
}
