/** `npm run generate` copies this version from package.json. */
export const QUORATE_VERSION = "0.6.0";
/** The served version of etcd's API. Clients and kube-apiserver choose features by it. */
export const ETCD_VERSION = "3.7.4";

/** Returns the version in an image's tag. Builds other than the release have hashes after it, as in 1.4.2-0a1b2c3d. */
export function versionInTag(tag: string): string {
  return tag.replace(/(?:-[0-9a-f]{8,})+$/, "");
}
