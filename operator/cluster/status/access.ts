/** Builds the condition AccessAtRisk, which warns when someone has more access than the spec suggests. */
import { timeText } from "../../../src/base/time-text.ts";
import { type ClusterCondition, type ClusterReason, condition } from "../../api/conditions.ts";
import { operatorCas, suppliedCas } from "../model/authorities.ts";
import { type ClusterView, isWithTls } from "../model/cluster-view.ts";
import { isTrustedByAny } from "../model/loaded-certificates.ts";
import { managedCertificatesOf } from "../model/managed-certificates.ts";
import { CONTAINER, clusterNames, podHost, podName } from "../model/names.ts";
import { certificatesIn, leadsTo, shareCertificate } from "../model/pem.ts";
import { REMEDIES, inNamespace } from "../model/remedies.ts";
import { argumentsOf, checksClientCertificates } from "../model/transport.ts";
import { pemsOf, voucherCas, wantedCas } from "../model/trust.ts";
import { entriesIn, incompleteUntil, isRevoked } from "../model/user-certificates.ts";
import { PEER_HOST_FLAG, REVOCATIONS_FLAG, mountsRevocations } from "../objects/arguments.ts";
import { NEWEST_LAYOUT } from "../objects/layout.ts";
import { isAuthOff } from "../plan/security/authentication.ts";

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
  const { journal, spec } = view;
  // Without a password on record, authentication has not been on yet. A missing password is reported in Stalled.
  const hasBeenOn = journal.authentication === "Enforced" || journal.rootPassword !== null;
  if (!isAuthOff(view) || !hasBeenOn) return null;
  const what = "someone has turned authentication off, so every client has full access";
  if (journal.authentication === "Enforced")
    return `${what} until the operator has turned it on again, as spec.auth asks`;
  const command = REMEDIES.touchRootSecret(spec.auth?.rootSecretRef.name ?? "");
  return `${what}. To turn it on again: ${inNamespace(view, command)}`;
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

function issuerVouches(view: ClusterView): string | null {
  const { observed, spec } = view;
  const { mode, trustedCAs } = spec.tls?.client ?? {};
  const [server] = managedCertificatesOf(view);
  const issuerCas = suppliedCas(observed, server, "members");
  if (spec.auth === undefined || mode !== "Mutual" || issuerCas.length === 0) return null;
  const what =
    "whoever gets a certificate for the name root from spec.tls.client.issuer is root here";
  if (trustedCAs === undefined) {
    const command = REMEDIES.distrustIssuer(observed.cluster.metadata.name);
    return `${what}. Unless your clients have certificates from that issuer, run ${inNamespace(view, command)}`;
  }
  if (server.vouchers.issuer) return null;
  // In the Secret of an intermediate CA, cert-manager puts the root CA into ca.crt.
  const chain = [
    ...certificatesIn(observed.secrets.get(server.from ?? ""), "tls.crt"),
    ...issuerCas,
  ];
  const secret = server.vouchers.secrets.find((name) => leadsTo(chain, voucherCas(observed, name)));
  return secret === undefined
    ? null
    : `${what}, because ca.crt of the Secret ${secret} has the issuer's CA: ${REMEDIES.narrowTrustedCa()}`;
}

function revocationNotEnforced(view: ClusterView): string | null {
  const { observed, journal, spec } = view;
  const record = observed.secrets.get(
    clusterNames(observed.cluster.metadata.name).userCertificates,
  );
  const lacksList = (args: readonly string[]): boolean =>
    checksClientCertificates(args) && !args.includes(REVOCATIONS_FLAG);
  if (!podArguments(view).some(lacksList) || !entriesIn(record).some(isRevoked)) return null;
  const what = "members still accept the revoked certificates of QuorateUsers";
  const { pinned } = journal;
  if (mountsRevocations({ spec, pinned })) return `${what} until they have restarted`;
  return mountsRevocations({ spec, pinned: { ...pinned, layoutRevision: NEWEST_LAYOUT } })
    ? `${what}: ${REMEDIES.useNewestLayout(NEWEST_LAYOUT)}`
    : `${what}, because they use your own revocation list: ${REMEDIES.removeOwnRevocations()}`;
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
