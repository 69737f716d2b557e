/** Handles the peculiarities of minikube's default storage for `npm run deploy` and `undeploy`. */
import type { KubeObject } from "../../../operator/kube/api.ts";
import type { Command } from "../programs.ts";

/**
 * minikube's default provisioner. It creates each volume as a directory on the first node, named after the namespace and claim.
 */
export const MINIKUBE_PROVISIONER = "k8s.io/minikube-hostpath";
const VOLUMES_DIR = "/tmp/hostpath-provisioner";
const PROVISIONER_ANNOTATION = "volume.kubernetes.io/storage-provisioner";

/**
 * Returns the command that deletes the directories of these claims, or null if minikube provisioned none of the claims. After a
 * restart, the provisioner no longer deletes those directories, and new claims with the same names would get the old data.
 */
export function eraseOnMinikube(profile: string, claims: readonly KubeObject[]): Command | null {
  const paths = claims.flatMap(({ metadata: { namespace = "", name, annotations } }) =>
    annotations?.[PROVISIONER_ANNOTATION] === MINIKUBE_PROVISIONER
      ? `${VOLUMES_DIR}/${namespace}/${name}`
      : [],
  );
  if (paths.length === 0) return null;
  return ["minikube", "ssh", `--profile=${profile}`, "--", "sudo", "rm", "-rf", ...paths];
}
