/**
 * Describes a member's transport, which says whether the member uses TLS, plaintext, or both. Also computes the steps by which a
 * running cluster changes its transport: a "switch" changes the pod template, and a "move" changes the scheme of the peer URLs in
 * the member list.
 *
 * The transport of a running member is read from its pod's command line. Parameters named `current` are the transport of the pod
 * template, which a member gets when it restarts.
 */
import { findContainer } from "./containers.ts";
import { CONTAINER } from "./names.ts";
import { withoutScheme } from "../../../src/base/urls.ts";

export type Scheme = "http" | "https";

interface TransportProfile {
  /** Scheme of the advertised client URLs, and of a new member's peer URL. */
  readonly advertises: Scheme;
  /** The schemes that clients and peers may use. */
  readonly clients: Readonly<Record<Scheme, boolean>>;
  readonly peers: Readonly<Record<Scheme, boolean>>;
}

const BOTH = { http: true, https: true };
const PLAINTEXT_ONLY = { http: true, https: false };
const TLS_ONLY = { http: false, https: true };

/** The transports, in the order in which a cluster moves to TLS. The journal stores these names. */
const PROFILES = {
  Plaintext: { advertises: "http", clients: PLAINTEXT_ONLY, peers: PLAINTEXT_ONLY },
  MixedHttp: { advertises: "http", clients: BOTH, peers: BOTH },
  MixedHttps: { advertises: "https", clients: BOTH, peers: BOTH },
  PlaintextAccepted: { advertises: "https", clients: BOTH, peers: TLS_ONLY },
  Tls: { advertises: "https", clients: TLS_ONLY, peers: TLS_ONLY },
} satisfies Record<string, TransportProfile>;

/** Which schemes a member serves to clients and peers, and which one it advertises. */
export type Transport = keyof typeof PROFILES;

export function advertisedBy(transport: Transport): Scheme {
  return PROFILES[transport].advertises;
}

export function servesClients(transport: Transport, scheme: Scheme): boolean {
  return PROFILES[transport].clients[scheme];
}

export function servesPeers(transport: Transport, scheme: Scheme): boolean {
  return PROFILES[transport].peers[scheme];
}

/** Whether a member can dial peers with this scheme. It needs a certificate for https, since peers verify each other. */
export function dialsPeers(transport: Transport, scheme: Scheme): boolean {
  return scheme === "http" || hasCertificates(transport);
}

export function hasCertificates(transport: Transport): boolean {
  return servesClients(transport, "https");
}

export function isMixed(transport: Transport): boolean {
  return transport === "MixedHttp" || transport === "MixedHttps";
}

/** Returns the transport that the spec asks for, which may be several steps away. */
export function wantedTransport(spec: {
  readonly unsafe: { readonly plaintext: boolean; readonly acceptPlaintext: boolean };
}): Transport {
  if (spec.unsafe.plaintext) return "Plaintext";
  return spec.unsafe.acceptPlaintext ? "PlaintextAccepted" : "Tls";
}

export const CLIENT_CERTIFICATES_FLAG = "--client-cert-auth=true";
export const PLAINTEXT_CLIENTS_FLAG = "--client-allow-plaintext=true";
export const PLAINTEXT_PEERS_FLAG = "--peer-allow-plaintext=true";

/** Returns the transport of a member with this command line; null if it has no peer URL. */
export function transportOfArguments(args: readonly string[]): Transport | null {
  const schemeInFlag = (flag: string): string | undefined =>
    args.find((arg) => arg.startsWith(`--${flag}=`))?.match(/=(https?):/)?.[1];
  const peerScheme = schemeInFlag("listen-peer-urls");
  if (peerScheme === undefined) return null;
  if (peerScheme === "http") return "Plaintext";
  if (args.includes(PLAINTEXT_PEERS_FLAG))
    return schemeInFlag("advertise-client-urls") === "http" ? "MixedHttp" : "MixedHttps";
  return args.includes(PLAINTEXT_CLIENTS_FLAG) ? "PlaintextAccepted" : "Tls";
}

/** Returns the transport of a pod or of a pod template; null if the container is not found. */
export function transportOf(pod: object | undefined, container: string): Transport | null {
  const args = argumentsOf(pod, container);
  return args === null ? null : transportOfArguments(args);
}

/** The arguments of a container in a pod or a pod template; null if it is not found. */
export function argumentsOf(pod: object | undefined, container: string): readonly string[] | null {
  return findContainer(pod, container)?.args ?? null;
}

/** Whether a member with this command line asks clients for certificates. Only then does a certificate log a client in. */
export function checksClientCertificates(args: readonly string[]): boolean {
  return args.includes(CLIENT_CERTIFICATES_FLAG);
}

/**
 * Whether the operator's certificate is root at all of these pods or pod templates. The spec cannot tell, because a pod keeps
 * its `tls.client.mode` until it restarts.
 */
export function isRootByCertificate(pods: readonly (object | undefined)[]): boolean {
  const commandLines = pods.map((pod) => argumentsOf(pod, CONTAINER));
  return commandLines.every((args) => args === null || checksClientCertificates(args));
}

/** One ordinal of the cluster, which has a pod, an entry in the member list, or both. */
export interface RunningMember {
  readonly name: string;
  /** The transport of the pod. Null if there is no pod; the next pod then gets the template's transport. */
  readonly runs: Transport | null;
  /** Scheme of its peer URL; null if it is not a member. */
  readonly url: Scheme | null;
}

/**
 * Whether the template may change to `next`. After the change, any member may restart with `next` at any time. So `next` must
 * listen at every current peer URL and be able to dial it. The running members must also be able to dial the peer URL that a new
 * member would get.
 */
export function maySwitch(next: Transport, members: readonly RunningMember[]): boolean {
  const urls = members.flatMap(({ url }) => url ?? []);
  const running = members.flatMap(({ runs }) => runs ?? []);
  return (
    urls.every((url) => servesPeers(next, url) && dialsPeers(next, url)) &&
    running.every((transport) => dialsPeers(transport, advertisedBy(next)))
  );
}

/**
 * Whether a member's peer URL may change to this scheme: the member must listen there, now and after a restart, and all others
 * must be able to dial it.
 */
export function mayMove(
  member: RunningMember,
  scheme: Scheme,
  current: Transport,
  members: readonly RunningMember[],
): boolean {
  const transportNow = member.runs ?? current;
  const running = members.flatMap(({ runs }) => runs ?? []);
  return (
    [transportNow, current].every((transport) => servesPeers(transport, scheme)) &&
    [...running, current].every((transport) => dialsPeers(transport, scheme))
  );
}

export type TransportStep =
  /** Nothing to do, except perhaps a rollout. */
  | { readonly kind: "none" }
  /** Change the template; a rollout follows. */
  | { readonly kind: "switch"; readonly to: Transport }
  /** Change the peer URLs of the members to this scheme. */
  | { readonly kind: "move"; readonly scheme: Scheme }
  /** Pods must restart with the current template first. */
  | { readonly kind: "roll" };

/**
 * Returns the next step from `current` toward `wanted`, with as few rollouts as are safe. For example, from Plaintext to Tls:
 * switch to MixedHttp, restart the pods, move the peer URLs to https, and switch to Tls.
 */
export function nextTransportStep(
  current: Transport,
  wanted: Transport,
  members: readonly RunningMember[],
): TransportStep {
  if (current !== wanted && maySwitch(wanted, members)) return { kind: "switch", to: wanted };
  // The wanted transport is not safe yet, so the cluster first goes to a transport that serves both schemes.
  if (current !== wanted && !isMixed(current)) {
    const to = advertisedBy(current) === "http" ? "MixedHttp" : "MixedHttps";
    return maySwitch(to, members) ? { kind: "switch", to } : { kind: "roll" };
  }
  const scheme = advertisedBy(wanted);
  // The members whose peer URLs still have the other scheme.
  const others = members.filter(({ url }) => url !== null && url !== scheme);
  if (others.length === 0) return current === wanted ? { kind: "none" } : { kind: "roll" };
  return others.every((other) => mayMove(other, scheme, current, members))
    ? { kind: "move", scheme }
    : { kind: "roll" };
}

/**
 * Returns the scheme with which a client reaches a member both now and after the member's restart. It is for clients that cannot
 * look up the scheme again, such as backup Jobs. `runs` is the transport of the member's pod, or null if it has no pod.
 */
export function clientScheme(runs: Transport | null, current: Transport): Scheme {
  const transportNow = runs ?? current;
  const alwaysWorks = (scheme: Scheme): boolean =>
    servesClients(transportNow, scheme) && servesClients(current, scheme);
  if (alwaysWorks("https")) return "https";
  if (alwaysWorks("http")) return "http";
  // If no scheme works both now and after the restart, the scheme that works now is used.
  return hasCertificates(transportNow) ? "https" : "http";
}

/**
 * Returns the scheme with which clients reach every member, now and after restarts. That is the wanted scheme as soon as all
 * members serve it.
 */
export function commonScheme(
  wanted: Transport,
  current: Transport,
  running: readonly Transport[],
): Scheme {
  const all = [...running, current];
  const preferred = advertisedBy(wanted);
  if (all.every((transport) => servesClients(transport, preferred))) return preferred;
  return preferred === "http" ? "https" : "http";
}

export function schemeOf(url: string): Scheme {
  return url.startsWith("https:") ? "https" : "http";
}

/** Whether two URLs have the same host and port. */
export function isSameAddress(one: string, other: string): boolean {
  return withoutScheme(one) === withoutScheme(other);
}
