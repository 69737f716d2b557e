/** The versions that a member reports. */

import { QUORATE_VERSION } from "../../src/base/version.ts";
import { ownCommit } from "../../src/process/commit.ts";

export { QUORATE_VERSION };
/** The served version of etcd's API. Clients and kube-apiserver choose features by it. */
export const ETCD_VERSION = "3.7.4";
/** The cluster version once all members run this release. */
export const CLUSTER_VERSION = "3.7.0";

/** The output of --version and of the command `version`. */
export function versionText(): string {
  return `quorate ${QUORATE_VERSION}\netcd API ${ETCD_VERSION}, cluster ${CLUSTER_VERSION}\nnode ${process.version}\ncommit ${ownCommit()}\n`;
}
