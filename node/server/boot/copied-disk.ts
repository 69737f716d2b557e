/**
 * Detects, when a member starts, that its pod or its volume was copied from another Kubernetes namespace. The copy has the IDs,
 * certificates, and peer URLs of the original, so it could take the place of an original member that is restarting. The member
 * checks this itself, because the copy often starts before the operator can stop it.
 *
 * The evidence is the namespace in a pod's DNS name, such as `data` in `kv-0.kv-peers.data.svc`. This file does no I/O.
 */
import { parsePodUrl } from "../../../src/api/boot.ts";

export interface Surroundings {
  /** The peer URL in the command line, which is copied with the pod. */
  readonly advertised: string;
  /** The peer URLs of the other members, as recorded on the disk. */
  readonly peers: readonly string[];
  /** The text of /etc/hosts, where the kubelet writes the pod's true name. */
  readonly hosts: string;
}

/** Returns the namespace from which the pod or the volume was copied, or null if nothing shows that it is a copy. */
export function findOriginalNamespace({ advertised, peers, hosts }: Surroundings): string | null {
  const own = parsePodUrl(advertised);
  if (own === null) return null;
  // Returns the namespaces of those URLs that name this member's Service and the pod `pod`. Null matches any pod.
  const namespacesOf = (urls: readonly string[], pod: string | null): string[] =>
    urls.flatMap((url) => {
      const found = parsePodUrl(url);
      if (found === null || found.service !== own.service) return [];
      return pod === null || found.pod === pod ? [found.namespace] : [];
    });
  // The pod is a copy if /etc/hosts places it in another namespace than its command line does. The words of that file get a
  // scheme only so that they can be parsed like peer URLs.
  const hostUrls = hosts.split(/\s+/).map((name) => `http://${name}`);
  const actualNamespaces = namespacesOf(hostUrls, own.pod);
  if (actualNamespaces.length > 0 && !actualNamespaces.includes(own.namespace))
    return own.namespace;
  // The volume is a copy if all peers that it records are in another namespace.
  const peerNamespaces = namespacesOf(peers, null);
  return peerNamespaces.includes(own.namespace) ? null : (peerNamespaces[0] ?? null);
}
