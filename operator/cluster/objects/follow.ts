/** Builds the flags and volumes with which a cluster's members follow another cluster, which is either Quorate or etcd. */
import type { V1Volume, V1VolumeMount } from "@kubernetes/client-node";
import type { FollowedCluster } from "../model/followed.ts";

const TLS_DIR = "/etc/quorate/follow/tls";
const USER_DIR = "/etc/quorate/follow/user";

export function followArguments(followed: FollowedCluster): string[] {
  const { endpoints, serverName, tls, user, maxStaleness } = followed;
  return [
    `--follow-endpoints=${endpoints.join(",")}`,
    ...(serverName === null ? [] : [`--follow-server-name=${serverName}`]),
    ...(tls === null ? [] : [`--follow-trusted-ca-file=${TLS_DIR}/ca.crt`]),
    ...(tls?.hasCertificate === true
      ? [`--follow-cert-file=${TLS_DIR}/tls.crt`, `--follow-key-file=${TLS_DIR}/tls.key`]
      : []),
    ...(user === null
      ? []
      : [`--follow-user=${user.name}`, `--follow-password-file=${USER_DIR}/password`]),
    ...(maxStaleness === null ? [] : [`--follow-max-staleness=${maxStaleness}`]),
  ];
}

/**
 * Returns the volumes and mounts for the Secrets that following needs. `followed` is undefined if the cluster follows no other.
 */
export function followVolumes(followed: FollowedCluster | undefined): {
  readonly volumes: readonly V1Volume[];
  readonly mounts: readonly V1VolumeMount[];
} {
  const { tls = null, user = null } = followed ?? {};
  const secrets = [
    ...(tls === null
      ? []
      : [{ name: "follow-tls", secretName: tls.secretName, mountPath: TLS_DIR }]),
    ...(user === null
      ? []
      : [{ name: "follow-user", secretName: user.secretName, mountPath: USER_DIR }]),
  ];
  return {
    volumes: secrets.map(({ name, secretName }): V1Volume => ({
      name,
      secret: { secretName, defaultMode: 0o440 },
    })),
    mounts: secrets.map(({ name, mountPath }): V1VolumeMount => ({
      name,
      mountPath,
      readOnly: true,
    })),
  };
}
