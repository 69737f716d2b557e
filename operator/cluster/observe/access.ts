/** Addresses, certificates and passwords with which the operator reaches the members. */
import type { AdminAccess, MemberAddress } from "../../members/port.ts";
import type { QuorateCluster } from "../../api/gen/types.ts";
import { serverNamesOf } from "../model/managed-certificates.ts";
import { textOf } from "../model/pem.ts";
import { type StoredJournal, specOf } from "../model/observed-state.ts";
import { CLIENT_PORT, CONTAINER, PROBE_PORT, clusterNames } from "../model/names.ts";
import type { Pod, Secret, StatefulSet } from "../model/kube-types.ts";
import {
  type Scheme,
  type Transport,
  hasCertificates,
  isRootByCertificate,
  transportOf,
  wantedTransport,
} from "../model/transport.ts";
import { rootPasswords } from "../model/passwords.ts";

/**
 * Returns the addresses and credentials for the members. Pods are reached by IP address, since DNS entries appear late. Their
 * certificates are checked against names that all members share.
 */
export function accessOf(
  cluster: QuorateCluster,
  journal: StoredJournal | null,
  statefulSet: StatefulSet | null,
  pods: ReadonlyMap<string, Pod>,
  secrets: ReadonlyMap<string, Secret>,
): AdminAccess {
  const { name } = cluster.metadata;
  const names = clusterNames(name);
  const members: MemberAddress[] = [];
  const schemes = new Set<Scheme>();
  const templateTransport = templateTransportOf(cluster, journal, statefulSet);
  for (const [podName, pod] of pods) {
    const ip = pod.status?.podIP;
    if (ip === undefined || ip === "") continue;
    const host = ip.includes(":") ? `[${ip}]` : ip;
    // The transport that this pod runs with, which can differ from the template's until the pod has restarted.
    const runs = transportOf(pod, CONTAINER) ?? templateTransport;
    // If the pod serves both TLS and plaintext, use TLS, so that the operator's certificate can log it in as root.
    const scheme = hasCertificates(runs) ? "https" : "http";
    schemes.add(scheme);
    members.push({
      name: podName,
      client: `${scheme}://${host}:${CLIENT_PORT}`,
      probe: `http://${host}:${PROBE_PORT}`,
    });
  }
  const operatorSecret = secrets.get(names.operatorTls);
  const spec = journal?.document.accepted.spec;
  const [ca, cert, key] = ["ca.crt", "tls.crt", "tls.key"].map((entry) =>
    textOf(operatorSecret, entry),
  );
  const tls =
    !schemes.has("https") || ca == null || cert == null || key == null
      ? null
      : { ca, cert, key, serverNames: serverNamesOf(cluster.metadata, spec) };
  // The operator's certificate has the common name root, so no password is needed if all members check it.
  const logsInByCertificate = tls !== null && isRootByCertificate([...pods.values()]);
  return {
    members,
    tls,
    rootPasswords: logsInByCertificate ? [] : rootPasswords(secrets, name, spec),
  };
}

/**
 * Returns the transport (TLS, plaintext, or both) that a new pod would get. The journal has it. Without a journal, it comes from
 * the existing pod template, or else from the spec.
 */
function templateTransportOf(
  cluster: QuorateCluster,
  journal: StoredJournal | null,
  statefulSet: StatefulSet | null,
): Transport {
  return (
    journal?.document.pinned.transport ??
    transportOf(statefulSet?.spec.template, CONTAINER) ??
    wantedTransport(specOf(cluster))
  );
}
