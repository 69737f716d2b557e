/** Builds the condition AccessAtRisk, which warns when someone has more access than the spec suggests. */
import { timeText } from "../../../src/base/time-text.ts";
import { type ClusterCondition, type ClusterReason, condition } from "../../api/conditions.ts";
import { operatorCas, suppliedCas } from "../model/authorities.ts";
import { type ClusterView, isWithTls } from "../model/cluster-view.ts";
import { isTrustedByAny } from "../model/loaded-certificates.ts";
import { managedCertificatesOf } from "../model/managed-certificates.ts";
import { CONTAINER, clusterNames, podHost, podName } from "../model/names.ts";
import { certificatesIn, leadsTo, shareCertificate } from "../model/pem.ts";
import { REMEDIES } from "../model/remedies.ts";
import { argumentsOf } from "../model/transport.ts";
import { pemsOf, voucherCas, wantedCas } from "../model/trust.ts";
import { incompleteUntil } from "../model/user-certificates.ts";
import { PEER_HOST_FLAG, ignoresRevocations } from "../objects/arguments.ts";
import { wasAuthTurnedOff } from "../plan/security/authentication.ts";
import { hasRevokedCertificates, whyListIsNotRead } from "../plan/security/layout-upgrade.ts";

export interface Risk {
  readonly reason: ClusterReason<"AccessAtRisk">;
  readonly message: string;
}

export function buildAccessAtRisk(view: ClusterView | null): ClusterCondition<"AccessAtRisk"> {
  const risks = view === null ? [] : risksOf(view);
  const [first] = risks;
  return first === undefined
    ? condition("AccessAtRisk", false, "None", "the operator has no warning about access")
    : condition("AccessAtRisk", true, first.reason, risks.map(({ message }) => message).join("; "));
}

/** Returns the risks, the gravest first. */
export function risksOf(view: ClusterView): Risk[] {
  const withTls = (find: (view: ClusterView) => string | null): string | null =>
    isWithTls(view) ? find(view) : null;
  const messages: readonly [Risk["reason"], string | null][] = [
    ["AuthenticationOff", authenticationOff(view)],
    ["ClientsArePeers", withTls(clientsArePeers)],
    ["SharedAuthority", withTls(sharedAuthority)],
    ["IssuerVouchesForClients", withTls(issuerVouches)],
    ["RevocationNotEnforced", withTls(revocationNotEnforced)],
    ["RevocationListFull", withTls(revocationListFull)],
  ];
  return messages.flatMap(([reason, message]) => (message === null ? [] : [{ reason, message }]));
}

function authenticationOff(view: ClusterView): string | null {
  return wasAuthTurnedOff(view)
    ? "someone has turned authentication off, so every client has full access until the operator has turned it on again, as spec.auth asks"
    : null;
}

/** Finds the operator's CA for clients among the peers' CAs, as every cluster had it before 0.5.0. */
function clientsArePeers(view: ClusterView): string | null {
  const { observed } = view;
  const [, peer] = managedCertificatesOf(view);
  const bundle = certificatesIn(observed.secrets.get(peer.secret), "ca.crt");
  const supplied = suppliedCas(observed, peer, "members");
  const isPeerCa = (ca: string): boolean =>
    !shareCertificate([ca], supplied) &&
    (shareCertificate([ca], bundle) || isTrustedByAny(observed, "peer", ca));
  return operatorCas(observed).some(isPeerCa)
    ? "the peer port accepts the certificates of applications until all members run one release, and have loaded the peers' own CA"
    : null;
}

function sharedAuthority(view: ClusterView): string | null {
  const { observed, journal } = view;
  const [server, peer, client] = managedCertificatesOf(view);
  const ofClientPort = [server, client].flatMap((leaf) => pemsOf(wantedCas(observed, leaf)));
  const ofPeers = suppliedCas(observed, peer, "members");
  // A root CA of the peers also vouches for the certificates of its intermediate CAs.
  const isShared =
    shareCertificate(ofPeers, ofClientPort) ||
    ofClientPort.some((ca) => leadsTo([ca, ...ofClientPort], ofPeers));
  if (!isShared) return null;
  const { name, namespace = "" } = observed.cluster.metadata;
  const host = podHost({ name, namespace }, podName(name, 0), journal.pinned.clusterDomain);
  const checksHost = podArguments(view).every((args) =>
    args.some((arg) => arg.startsWith(PEER_HOST_FLAG)),
  );
  const who = checksHost ? `whoever gets its certificate for ${host}` : "any of its certificates";
  return `one CA serves both ports, and ${who} can act as a member, and read and change all data. ${REMEDIES.separatePeerCa()}`;
}

/** Finds a Secret in `trustedCAs` that trusts the issuer, although the list does not name the issuer. */
function issuerVouches(view: ClusterView): string | null {
  const { observed, spec } = view;
  const [server] = managedCertificatesOf(view);
  if (spec.tls?.client.mode !== "Mutual" || server.vouchers.issuer) return null;
  const chain = [
    ...certificatesIn(observed.secrets.get(server.from ?? ""), "tls.crt"),
    ...suppliedCas(observed, server, "members"),
  ];
  const secret = server.vouchers.secrets.find((name) => leadsTo(chain, voucherCas(observed, name)));
  return secret === undefined
    ? null
    : `whoever can use spec.tls.client.issuer can get full access, because trustedCAs names the Secret ${secret}, which has the issuer's CA: ${REMEDIES.narrowTrustedCa()}`;
}

function revocationNotEnforced(view: ClusterView): string | null {
  if (!podArguments(view).some(ignoresRevocations) || !hasRevokedCertificates(view)) return null;
  const what = "members still accept the revoked certificates of QuorateUsers";
  const why = whyListIsNotRead(view.spec);
  return why === null ? `${what} until they have restarted` : `${what}, because ${why}`;
}

function revocationListFull({ observed }: ClusterView): string | null {
  const { userCertificates } = clusterNames(observed.cluster.metadata.name);
  const until = incompleteUntil(observed.secrets.get(userCertificates));
  return until > observed.now
    ? `the Secret ${userCertificates} was full, so some certificates of QuorateUsers cannot be revoked until ${timeText(until)}: ${REMEDIES.startOverRevocations()}`
    : null;
}

/** The command line of each member that has a pod. */
function podArguments({ observed }: ClusterView): (readonly string[])[] {
  return [...observed.pods.values()].map((pod) => argumentsOf(pod, CONTAINER) ?? []);
}
