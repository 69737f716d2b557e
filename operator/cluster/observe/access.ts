/** Addresses, certificates and passwords with which the operator reaches the members. */
import type { AdminAccess, MemberAddress } from "../../members/port.ts";
import type { QuorateCluster } from "../../api/gen/types.ts";
import { serverNamesOf, textOf } from "../model/certificates.ts";
import { type StoredJournal, specOf } from "../model/observed-state.ts";
import { CLIENT_PORT, CONTAINER, PROBE_PORT, clusterNames } from "../model/names.ts";
import type { Pod, Secret, StatefulSet } from "../model/kube-types.ts";
import {
  type Scheme,
  type Transport,
  hasCertificates,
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
  const template = templateOf(cluster, journal, statefulSet);
  for (const [pod, object] of pods) {
    const ip = object.status?.podIP;
    if (ip === undefined || ip === "") continue;
    const host = ip.includes(":") ? `[${ip}]` : ip;
    // Uses TLS whenever the member serves it, because without its certificate the operator cannot log in as root.
    const runs = transportOf(object, CONTAINER) ?? template;
    const scheme = hasCertificates(runs) ? "https" : "http";
    schemes.add(scheme);
    members.push({
      name: pod,
      client: `${scheme}://${host}:${CLIENT_PORT}`,
      probe: `http://${host}:${PROBE_PORT}`,
    });
  }
  const own = secrets.get(names.operatorTls);
  const spec = journal?.document.accepted.spec;
  const [ca, cert, key] = ["ca.crt", "tls.crt", "tls.key"].map((entry) => textOf(own, entry));
  const tls =
    !schemes.has("https") || ca == null || cert == null || key == null
      ? null
      : { ca, cert, key, serverNames: serverNamesOf(cluster.metadata, spec) };
  // The operator's certificate has the common name root. So no password is needed if all members use TLS and check client
  // certificates, which they do not in the mode `Server`.
  const isNamed = tls !== null && !schemes.has("http") && spec?.tls?.client.mode !== "Server";
  return { members, tls, rootPasswords: isNamed ? [] : rootPasswords(secrets, name, spec) };
}

/** Returns the transport of the pod template or, if there is no template yet, the one that the spec asks for. */
function templateOf(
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
