/** Builds the members' command line for the pod template. It is the same for all members: Kubernetes fills in `$(POD_NAME)`. */
import type { DefaultedClusterSpec } from "../../api/gen/types.ts";
import { quantityOf } from "../../api/quantity.ts";
import { PREFIX_LIMIT_BYTES_MIN } from "../../api/schema/cluster-server.ts";
import { durationMs } from "../../../src/process/duration.ts";
import { findContainer } from "../model/containers.ts";
import type { PinnedSettings, TemplateSource } from "../model/journal.ts";
import {
  CLIENT_PORT,
  CONTAINER,
  type ClusterKey,
  PEER_PORT,
  PROBE_PORT,
  podHost,
  podName,
} from "../model/names.ts";
import {
  CLIENT_CERTIFICATES_FLAG,
  PLAINTEXT_CLIENTS_FLAG,
  PLAINTEXT_PEERS_FLAG,
  type Transport,
  advertisedBy,
  checksClientCertificates,
  hasCertificates,
  servesClients,
  servesPeers,
} from "../model/transport.ts";
import { REVOCATIONS_KEY } from "../model/user-certificates.ts";
import { QUOTA_FLAG, quotaOf } from "../model/volumes.ts";
import { followArguments } from "./follow.ts";
import {
  BOOT_DIR,
  LAYOUTS_WITHOUT_CHECKS,
  MEMBER_DIR,
  PEER_TLS_DIR,
  REVOCATIONS_DIR,
  SERVER_TLS_DIR,
} from "./layout.ts";

export const REVOCATIONS_FLAG: string = `--client-crl-file=${REVOCATIONS_DIR}/${REVOCATIONS_KEY}`;
export const PEER_HOST_FLAG = "--peer-cert-allowed-hostname=";

export function buildArguments(
  key: ClusterKey,
  spec: DefaultedClusterSpec,
  pinned: PinnedSettings,
): string[] {
  const { transport } = pinned;
  // The two schemes can differ while the cluster moves to TLS or away from it.
  const listenScheme = hasCertificates(transport) ? "https" : "http";
  const advertisedScheme = advertisedBy(transport);
  const host = podHost(key, "$(POD_NAME)", pinned.clusterDomain);
  const { server } = spec;
  return [
    `--boot-dir=${BOOT_DIR}`,
    "--name=$(POD_NAME)",
    `--data-dir=${MEMBER_DIR}`,
    `--listen-client-urls=${listenScheme}://0.0.0.0:${CLIENT_PORT}`,
    `--advertise-client-urls=${advertisedScheme}://${host}:${CLIENT_PORT}`,
    `--listen-peer-urls=${listenScheme}://0.0.0.0:${PEER_PORT}`,
    `--initial-advertise-peer-urls=${advertisedScheme}://${host}:${PEER_PORT}`,
    `--listen-metrics-urls=http://0.0.0.0:${PROBE_PORT}`,
    ...(hasCertificates(transport) ? tlsArguments(spec, transport) : []),
    ...(mountsRevocations({ spec, pinned }) ? [REVOCATIONS_FLAG] : []),
    // All members share one certificate, so the first pod's name stands for all.
    ...(checksPeerHost({ spec, pinned })
      ? [PEER_HOST_FLAG + podHost(key, podName(key.name, 0), pinned.clusterDomain)]
      : []),
    `${QUOTA_FLAG}${quotaOf({ spec, pinned })}`,
    ...limitArguments(spec),
    `--auto-compaction-mode=${server.autoCompaction.mode.toLowerCase()}`,
    `--auto-compaction-retention=${server.autoCompaction.retention}`,
    `--heartbeat-interval=${durationMs(server.heartbeatInterval)}`,
    `--election-timeout=${durationMs(server.electionTimeout)}`,
    ...(pinned.follow === undefined ? [] : followArguments(pinned.follow)),
    ...Object.entries(server.extraArgs ?? {})
      .toSorted(([a], [b]) => (a < b ? -1 : 1))
      .map(([name, value]) => `--${name}=${value}`),
  ];
}

/** Whether members get the operator's revocation list. A member reads only one list, and a user's own list comes first. */
export function mountsRevocations({ spec, pinned }: TemplateSource): boolean {
  const isMutual = spec.tls?.client.mode !== "Server";
  return hasChecksOfV3(pinned) && isMutual && !hasOwnRevocations(spec);
}

export function hasOwnRevocations(spec: DefaultedClusterSpec): boolean {
  return isSetByUser(spec, "client-crl-file");
}

/** Whether a member with this command line accepts the certificates that the operator has revoked. */
export function ignoresRevocations(args: readonly string[]): boolean {
  return checksClientCertificates(args) && !args.includes(REVOCATIONS_FLAG);
}

/** A user's own rule for the names of peers comes first, because a member accepts only one of the two flags. */
export function checksPeerHost({ spec, pinned }: TemplateSource): boolean {
  const flags = ["peer-cert-allowed-hostname", "peer-cert-allowed-cn"];
  return hasChecksOfV3(pinned) && !flags.some((flag) => isSetByUser(spec, flag));
}

function hasChecksOfV3({ layoutRevision, transport }: PinnedSettings): boolean {
  return hasCertificates(transport) && !LAYOUTS_WITHOUT_CHECKS.has(layoutRevision);
}

/** Whether the spec sets a flag, in `server.extraArgs` or with a variable in the pod template. */
function isSetByUser({ server, podTemplate }: DefaultedClusterSpec, flag: string): boolean {
  const suffix = flag.toUpperCase().replaceAll("-", "_");
  const variables = JSON.stringify(findContainer(podTemplate, CONTAINER)?.env ?? []);
  return (
    server.extraArgs?.[flag] !== undefined ||
    ["QUORATE", "ETCD"].some((prefix) => variables.includes(`"name":"${prefix}_${suffix}"`))
  );
}

/**
 * Whether a prefix limit is below the minimum. The API server cannot check the minimum if the size is a string. For example,
 * "100m" is a tenth of a byte, and would block all writes to the prefix.
 */
export function isPrefixLimitTooSmall({ size }: { readonly size: string | number }): boolean {
  return quantityOf(size) < PREFIX_LIMIT_BYTES_MIN;
}

export const PREFIX_LIMITS_FLAG = "--prefix-limits=";

function limitArguments({ server: { prefixLimits = [] } }: DefaultedClusterSpec): string[] {
  const limits = prefixLimits
    .filter((limit) => !isPrefixLimitTooSmall(limit))
    .map(({ prefix, size }) => `${prefix}=${Math.min(quantityOf(size), Number.MAX_SAFE_INTEGER)}`);
  return limits.length === 0 ? [] : [`${PREFIX_LIMITS_FLAG}${limits.toSorted().join(",")}`];
}

function tlsArguments({ tls }: DefaultedClusterSpec, transport: Transport): string[] {
  const mutual = tls?.client.mode !== "Server";
  return [
    `--cert-file=${SERVER_TLS_DIR}/tls.crt`,
    `--key-file=${SERVER_TLS_DIR}/tls.key`,
    ...(mutual ? [`--trusted-ca-file=${SERVER_TLS_DIR}/ca.crt`, CLIENT_CERTIFICATES_FLAG] : []),
    `--peer-cert-file=${PEER_TLS_DIR}/tls.crt`,
    `--peer-key-file=${PEER_TLS_DIR}/tls.key`,
    `--peer-trusted-ca-file=${PEER_TLS_DIR}/ca.crt`,
    "--peer-client-cert-auth=true",
    // A peer is accepted if the peer CA signed its certificate. The names in the certificate cannot be checked against the peer's
    // address, because a pod has no reverse DNS entry before it is ready.
    "--peer-skip-client-san-verification=true",
    // These flags make the TLS ports accept plaintext too.
    ...(servesClients(transport, "http") ? [PLAINTEXT_CLIENTS_FLAG] : []),
    ...(servesPeers(transport, "http") ? [PLAINTEXT_PEERS_FLAG] : []),
  ];
}
