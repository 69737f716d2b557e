/** The versions that a member reports. */

import { ETCD_VERSION, QUORATE_VERSION } from "../../../src/base/version.ts";
import { ownCommit } from "../../../src/process/commit.ts";

export { ETCD_VERSION, QUORATE_VERSION };
/** The cluster version once all members run this release. */
export const CLUSTER_VERSION = "3.7.0";

/** The output of --version and of the command `version`. */
export function versionText(): string {
  return `quorate ${QUORATE_VERSION}\netcd API ${ETCD_VERSION}, cluster ${CLUSTER_VERSION}\nnode ${process.version}\ncommit ${ownCommit()}\n`;
}

/** The four lines of `etcd --version`. Installers take the version from the first, and some the platform from the last. */
export function etcdVersionText(): string {
  const architecture = process.arch === "x64" ? "amd64" : process.arch;
  return `etcd Version: ${ETCD_VERSION}
Git SHA: ${ownCommit()}
Go Version: none, this is Quorate ${QUORATE_VERSION} on Node.js ${process.version}
Go OS/Arch: ${process.platform}/${architecture}
`;
}
