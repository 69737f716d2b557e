/**
 * Finds out how a standby or a read replica reaches the cluster that its `spec.follow` names. The spec either refers to another
 * QuorateCluster, or gives endpoints and Secrets. The result is `known`, or `unknown` with a message for the user.
 */
import { withDefaults } from "../../api/apply-defaults.ts";
import type { FollowSpec, QuorateCluster } from "../../api/gen/types.ts";
import type { KubeApi } from "../../kube/api.ts";
import { POD, QUORATE_CLUSTER, SECRET } from "../../kube/resources.ts";
import { serverNamesOf } from "../model/managed-certificates.ts";
import { textOf } from "../model/pem.ts";
import { isRootByCertificate } from "../model/transport.ts";
import type { FollowedCluster } from "../model/followed.ts";
import type { Pod, Secret } from "../model/kube-types.ts";
import { CLIENT_PORT, CLUSTER_LABEL, clusterNames, ordinalOf } from "../model/names.ts";
import { type Read, known, unknown } from "../model/observed-state.ts";
import { REMEDIES } from "../model/remedies.ts";

/** Returns how to reach the followed cluster, or null if the spec names none. Rejects with errors of the API server. */
export async function findFollowed(
  kube: KubeApi,
  { metadata, spec }: Pick<QuorateCluster, "metadata" | "spec">,
): Promise<Read<FollowedCluster> | null> {
  const { follow } = spec;
  if (follow === undefined) return null;
  const { name, namespace = "" } = metadata;
  const followedName = follow.cluster?.clusterRef?.name;
  if (followedName === undefined) return await readAddress(kube, namespace, follow);
  if (followedName === name)
    return unknown(`a cluster cannot follow itself: ${REMEDIES.followAnother()}`);
  const found = await kube.get<QuorateCluster>(QUORATE_CLUSTER, { namespace, name: followedName });
  if (found === null)
    return unknown(`there is no QuorateCluster ${followedName}: ${REMEDIES.createFollowed()}`);
  const endpoint = found.status?.endpoint;
  if (endpoint === undefined)
    return unknown(`the QuorateCluster ${followedName} has not started yet`);
  const labelSelector = `${CLUSTER_LABEL}=${followedName}`;
  const { items } = await kube.list<Pod>(POD, { namespace, labelSelector });
  const pods = items.filter((pod) => ordinalOf(followedName, pod.metadata.name) !== null);
  return known({ ...addressOf(found, endpoint, pods), maxStaleness: stalenessOf(follow) });
}

/**
 * Returns how to reach another QuorateCluster: through its client Service, with the certificate that makes the operator root
 * there.
 */
function addressOf(
  { metadata, spec }: QuorateCluster,
  endpoint: string,
  pods: readonly Pod[],
): Omit<FollowedCluster, "maxStaleness"> {
  const { clientService, operatorTls } = clusterNames(metadata.name);
  const { tls, auth } = withDefaults(spec);
  const scheme = endpoint.startsWith("https:") ? "https" : "http";
  const hasTls = scheme === "https";
  // In the mode `Server`, members do not check client certificates, so root's password is needed.
  const needsNoPassword = hasTls && tls?.client.mode !== "Server" && isRootByCertificate(pods);
  // With `ExtraNames`, the members' certificate lacks the Service's name, so the first extra name is expected instead.
  // `serverNamesOf` lists the Service's name, and then the extra names.
  const [, firstExtraName] =
    tls?.client.names === "ExtraNames" ? serverNamesOf(metadata, { tls }) : [];
  return {
    source: "quorate",
    endpoints: [`${scheme}://${clientService}.${metadata.namespace ?? ""}.svc:${CLIENT_PORT}`],
    serverName: firstExtraName ?? null,
    tls: hasTls ? { secretName: operatorTls, hasCertificate: true } : null,
    user:
      needsNoPassword || auth === undefined
        ? null
        : { secretName: auth.rootSecretRef.name, name: "root" },
  };
}

/** Returns how to reach a cluster that the spec gives by its endpoints, after checking the Secrets that the spec names. */
async function readAddress(
  kube: KubeApi,
  namespace: string,
  follow: FollowSpec,
): Promise<Read<FollowedCluster>> {
  const {
    endpoints = [],
    serverName,
    tlsSecretRef,
    userSecretRef,
  } = follow.etcd ?? follow.cluster ?? {};
  const read = async (name: string | undefined): Promise<Secret | null | undefined> =>
    name === undefined ? undefined : await kube.get<Secret>(SECRET, { namespace, name });
  const [tlsSecret, userSecret] = [await read(tlsSecretRef?.name), await read(userSecretRef?.name)];
  const problem =
    secretProblem(tlsSecret, tlsSecretRef?.name, ["ca.crt"]) ??
    secretProblem(userSecret, userSecretRef?.name, ["username", "password"]);
  if (problem !== null) return unknown(problem);
  const hasCertificate = ["tls.crt", "tls.key"].every((key) => textOf(tlsSecret ?? undefined, key));
  return known({
    source: follow.etcd === undefined ? "quorate" : "etcd",
    endpoints,
    serverName: serverName ?? null,
    tls: tlsSecret == null ? null : { secretName: tlsSecret.metadata.name, hasCertificate },
    user:
      userSecret == null
        ? null
        : {
            secretName: userSecret.metadata.name,
            name: textOf(userSecret, "username")?.trim() ?? "",
          },
    maxStaleness: stalenessOf(follow),
  });
}

/** Returns `maxStaleness`, or null if the duration is zero, which means that there is no limit. */
function stalenessOf({ cluster }: FollowSpec): string | null {
  const { maxStaleness = "0s" } = cluster ?? {};
  const isZero = !/[1-9]/.test(maxStaleness);
  return isZero ? null : maxStaleness;
}

/**
 * Returns what is wrong with a Secret that the spec names, or null if it has all `keys`. `secret` is null if it does not exist,
 * and undefined if the spec names none.
 */
function secretProblem(
  secret: Secret | null | undefined,
  name: string | undefined,
  keys: readonly string[],
): string | null {
  if (secret === undefined) return null;
  if (secret === null) return `there is no Secret ${name ?? ""}: ${REMEDIES.createFollowed()}`;
  const missing = keys.filter((key) => (textOf(secret, key) ?? "") === "");
  return missing.length === 0
    ? null
    : `the Secret ${secret.metadata.name} has no ${missing.join(" and no ")}: ${REMEDIES.addSecretKeys()}`;
}
