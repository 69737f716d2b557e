/**
 * Decides the trust bundle (`ca.crt`) of each Secret. There are three kinds, and each answers one question:
 *
 * | question | Secret | CAs |
 * | --- | --- | --- |
 * | Who is a peer? | `peerTls` | the peers' CA, or the supplied one |
 * | Who is a client? | `serverTls` | the cluster's CA, and those in `tls.client.trustedCAs` |
 * | Whom do clients believe? | `clientTls`, `operatorTls` | the CA of the certificate that members show to clients |
 *
 * When a CA changes, both are trusted for a while. Members report what they have loaded, so the peer port waits only for them.
 * Clients report nothing, so they get two waits of `tls.authorityOverlap`: one to load the new CA before members show its
 * certificate, and one to replace their own certificates before the old CA is dropped. The annotation `TRUST_ANNOTATION` records
 * when each wait began. It is written together with the bundle, so a crash cannot separate them.
 *
 * `plan/security/ca-rotation.ts` times the replacement of the cluster's own CA.
 */
import { operatorCas, peerCas, suppliedCas, withoutPublicCas } from "./authorities.ts";
import type { Secret } from "./kube-types.ts";
import { isShownByAll, isTrustedByAny } from "./loaded-certificates.ts";
import type { ManagedCertificate } from "./managed-certificates.ts";
import { clusterNames } from "./names.ts";
import type { ObservedState } from "./observed-state.ts";
import { certificatesIn, expiryOf, fingerprint, leadsTo, parse, shareCertificate } from "./pem.ts";

export const TRUST_ANNOTATION = "quorate.io/trust";
/** An annotation of the QuorateCluster. A new value ends the waits that have begun. */
export const SKIP_ANNOTATION = "quorate.io/skip-overlap";

/** The `source` of a CA that comes from `tls.client.issuer`. No Secret can have this name. */
const ISSUER = "(issuer)";

interface ClientWait {
  /** When the wait began, in milliseconds since 1970. */
  readonly since: number;
  /** The value of `SKIP_ANNOTATION` at that time. */
  readonly skip?: string | undefined;
}

/** What `TRUST_ANNOTATION` stores about a CA. */
interface CaRecord {
  /**
   * `ISSUER`, or a Secret of `trustedCAs`. Absent for the operator's CAs, and for those that a release before 0.5.0 has added.
   */
  readonly source?: string | undefined;
  /** The first wait. Absent if clients have had the CA from the start. */
  readonly added?: ClientWait | undefined;
  /** The second wait. Absent while the CA is wanted, or members still depend on it. */
  readonly replaced?: ClientWait | undefined;
}

export interface TrustedCa extends CaRecord {
  readonly pem: string;
}

/** Returns the CAs that the leaf's Secret should have now: first the wanted ones, and then earlier ones that must stay. */
export function trustOf(observed: ObservedState, leaf: ManagedCertificate): TrustedCa[] {
  const stored = storedTrust(observed, leaf);
  const wanted = wantedCas(observed, leaf).map(({ pem, source }): TrustedCa => {
    const before = stored.find((each) => shareCertificate([each.pem], [pem]));
    const isNewToClients = before === undefined && stored.length > 0 && !leaf.isServer;
    return { pem, source, added: isNewToClients ? beginWait(observed) : before?.added };
  });
  const earlier = stored.flatMap((ca) => keptCa(observed, leaf, ca, wanted, stored) ?? []);
  const byFingerprint = Map.groupBy([...wanted, ...earlier], ({ pem }) => fingerprint(pem));
  // Members reject a whole bundle if one of its certificates is damaged.
  byFingerprint.delete(null);
  return [...byFingerprint.values()].flatMap(([first]) => first ?? []);
}

/**
 * Returns the value of `TRUST_ANNOTATION` for a Secret, or undefined if the Secret needs none. An existing annotation is emptied
 * and not removed, because an apply cannot remove what a restore has written.
 */
export function trustRecordOf(
  trust: readonly TrustedCa[],
  secret: Secret | undefined,
): string | undefined {
  const records = trust.flatMap(({ pem, source, added, replaced }) =>
    (source ?? added ?? replaced) === undefined
      ? []
      : [[fingerprint(pem), { source, added, replaced }]],
  );
  const isNeeded =
    records.length > 0 || secret?.metadata.annotations?.[TRUST_ANNOTATION] !== undefined;
  return isNeeded ? JSON.stringify(Object.fromEntries(records)) : undefined;
}

/** Returns the CAs that the spec asks for. */
export function wantedCas(observed: ObservedState, leaf: ManagedCertificate): TrustedCa[] {
  const from = (source: string | undefined, cas: readonly string[]): TrustedCa[] =>
    cas.map((pem) => ({ pem, source }));
  if (leaf.side === "peer") return from(undefined, wantedPeerCas(observed, leaf));
  const own = from(undefined, operatorCas(observed));
  if (!leaf.isServer)
    return leaf.trusts === null ? own : from(ISSUER, suppliedCas(observed, leaf, "clients"));
  return [
    ...own,
    ...(leaf.vouchers.issuer ? from(ISSUER, suppliedCas(observed, leaf, "members")) : []),
    ...leaf.vouchers.secrets.flatMap((name) => from(name, voucherCas(observed, name))),
  ];
}

/**
 * Returns the CAs in a Secret of `tls.client.trustedCAs`. The Secret of an intermediate CA stands for that CA alone. cert-manager
 * puts the root CA into its `ca.crt`, and the root would vouch for everyone in the company.
 */
export function voucherCas({ secrets }: ObservedState, secret: string): string[] {
  const bundle = certificatesIn(secrets.get(secret), "ca.crt");
  const [own = "", ...above] = certificatesIn(secrets.get(secret), "tls.crt");
  const isIntermediate = parse(own)?.ca === true && !shareCertificate([own], bundle);
  return isIntermediate
    ? withoutPublicCas([own, ...above, ...bundle]).filter((pem) => pem === own)
    : withoutPublicCas(bundle);
}

function wantedPeerCas(observed: ObservedState, leaf: ManagedCertificate): string[] {
  if (leaf.trusts !== null) return suppliedCas(observed, leaf, "members");
  const [current] = peerCas(observed);
  if (current !== undefined) return [current.certificate];
  // Before 0.5.0, the cluster's CA signed for peers too. It goes on doing so until the peers' CA can be created.
  const own = operatorCas(observed);
  return leadsTo(shownChain(observed, leaf), own) ? own : [];
}

/** Returns a stored CA if it must stay in the bundle although it may no longer be wanted, and otherwise null. */
function keptCa(
  observed: ObservedState,
  leaf: ManagedCertificate,
  ca: TrustedCa,
  wanted: readonly TrustedCa[],
  stored: readonly TrustedCa[],
): TrustedCa | null {
  // A Secret that is missing or empty says nothing about its CAs.
  const isIssuerSilent =
    leaf.side === "client" &&
    leaf.trusts !== null &&
    suppliedCas(observed, leaf, "clients").length === 0;
  // Earlier releases recorded no sources. Their CAs other than the operator's came from the issuer.
  const isUnsorted = isIssuerSilent && stored.every((each) => each.source === undefined);
  const source = isUnsorted ? ISSUER : ca.source;
  const asBefore = { ...ca, source, replaced: undefined };
  const isForMembers = mayMembersNeed(observed, leaf, ca, wanted, stored);
  const isClientsBundle = leaf.side === "client" && leaf.isServer;
  if (source === undefined) {
    if (!isClientsBundle) return isForMembers ? asBefore : null;
    const isOfIssuer = shareCertificate([ca.pem], suppliedCas(observed, leaf, "members"));
    return hasSignedForClients(observed, ca) || (isForMembers && !isOfIssuer) ? asBefore : null;
  }
  // A CA that the user has taken out of `trustedCAs` gets no overlap.
  const { issuer, secrets } = leaf.vouchers;
  if (isClientsBundle && !(source === ISSUER ? issuer : secrets.includes(source))) return null;
  const mustStay =
    source === ISSUER ? isForMembers || isIssuerSilent : voucherCas(observed, source).length === 0;
  if (mustStay) return asBefore;
  const replaced = ca.replaced ?? beginWait(observed);
  return observed.now < endOf(observed, replaced, leaf.overlapMs) ? { ...ca, replaced } : null;
}

/** Whether a member may still show a certificate that needs this CA. */
function mayMembersNeed(
  observed: ObservedState,
  leaf: ManagedCertificate,
  ca: TrustedCa,
  wanted: readonly TrustedCa[],
  stored: readonly TrustedCa[],
): boolean {
  const shown = shownChain(observed, leaf);
  // Once its second wait has begun, all members have left the CA behind. A later restart of a member does not change that.
  if (ca.replaced === undefined && !isShownByAll(observed, leaf.side, shown[0] ?? "")) return true;
  // The bundle may have intermediate CAs that the chain lacks.
  return !leadsTo(shown, pemsOf(wanted)) && leadsTo([...shown, ...pemsOf(stored)], [ca.pem]);
}

/** Whether the certificate of the operator, or the one that applications share, is from this CA. */
function hasSignedForClients(observed: ObservedState, { pem }: TrustedCa): boolean {
  return clientSecrets(observed).some((each) => leadsTo(certificatesIn(each, "tls.crt"), [pem]));
}

/**
 * Returns when members may replace the certificate that they show to clients with one of another CA, in milliseconds since 1970.
 * `isNewCa` picks the CAs with which clients would accept the new certificate. The time is 0 if clients need no new CA.
 */
export function firstWaitEnd(
  observed: ObservedState,
  leaf: ManagedCertificate,
  isNewCa: (pem: string) => boolean,
): number {
  const shown = shownChain(observed, leaf);
  const bundles = clientSecrets(observed).map(readTrust);
  const shownCas = pemsOf(bundles.flat()).filter((pem) => leadsTo(shown, [pem]));
  if (shownCas.some(isNewCa)) return 0;
  // A CA may expire before the certificates that it has signed.
  const caExpiry = shownCas.length === 0 ? Infinity : Math.max(...shownCas.map(expiryOf));
  const expiry = Math.min(expiryOf(shown[0] ?? ""), caExpiry);
  // After a change of `tls.client.names`, the operator and clients would reject the certificate in use, so waiting cannot help.
  const [host] = leaf.requiredHosts;
  const isStillValid = host === undefined || parse(shown[0] ?? "")?.checkHost(host) !== undefined;
  const overlapMs = isStillValid ? leaf.overlapMs : 0;
  const endFor = ({ added }: TrustedCa): number =>
    added === undefined
      ? 0
      : endOf(observed, added, Math.min(overlapMs, (expiry - added.since) / 2));
  // While a Secret lacks the new CA, its wait has not begun.
  const ends = bundles.map((cas) =>
    Math.min(expiry, ...cas.filter(({ pem }) => isNewCa(pem)).map(endFor)),
  );
  return ends.length === 0 ? expiry : Math.max(...ends);
}

/** Returns when the last replaced CA leaves the bundles of these leaves, or null if no CA is in its second wait. */
export function secondWaitEnd(
  observed: ObservedState,
  leaves: readonly ManagedCertificate[],
): number | null {
  const ends = leaves.flatMap((leaf) =>
    readTrust(observed.secrets.get(leaf.secret)).flatMap(({ replaced }) =>
      replaced === undefined ? [] : [endOf(observed, replaced, leaf.overlapMs)],
    ),
  );
  return ends.length === 0 ? null : Math.max(...ends);
}

function beginWait({ cluster, now }: ObservedState): ClientWait {
  return { since: now, skip: cluster.metadata.annotations?.[SKIP_ANNOTATION] };
}

function endOf({ cluster }: ObservedState, { since, skip }: ClientWait, lengthMs: number): number {
  const asked = cluster.metadata.annotations?.[SKIP_ANNOTATION];
  return asked === undefined || asked === skip ? since + lengthMs : 0;
}

/** The certificate that the members mount for the leaf's side, with its intermediate CAs. */
function shownChain({ cluster, secrets }: ObservedState, { side }: ManagedCertificate): string[] {
  const { serverTls, peerTls } = clusterNames(cluster.metadata.name);
  return certificatesIn(secrets.get(side === "client" ? serverTls : peerTls), "tls.crt");
}

function clientSecrets({ cluster, secrets }: ObservedState): Secret[] {
  const { clientTls, operatorTls } = clusterNames(cluster.metadata.name);
  return [clientTls, operatorTls].flatMap((name) => secrets.get(name) ?? []);
}

/**
 * Returns the CAs in the leaf's Secret. Users delete a Secret to renew its certificate, so the CAs of a missing one are
 * recovered.
 */
function storedTrust(observed: ObservedState, leaf: ManagedCertificate): TrustedCa[] {
  const secret = observed.secrets.get(leaf.secret);
  if (secret !== undefined) return readTrust(secret);
  const ofClients = readTrust(clientSecrets(observed)[0]);
  if (!leaf.isServer) return ofClients;
  const ownCas = [...peerCas(observed).map((ca) => ca.certificate), ...operatorCas(observed)];
  const known = [...ownCas.map((pem) => ({ pem })), ...ofClients];
  return known
    .filter(({ pem }) => isTrustedByAny(observed, leaf.side, pem))
    .map((ca) => (leaf.side === "peer" ? { pem: ca.pem } : { ...ca, added: undefined }));
}

function readTrust(secret: Secret | undefined): TrustedCa[] {
  const records = parseRecords(secret?.metadata?.annotations?.[TRUST_ANNOTATION]);
  return certificatesIn(secret, "ca.crt").map((pem) => ({
    ...records[fingerprint(pem) ?? ""],
    pem,
  }));
}

/** An annotation that was edited and cannot be parsed counts as empty. */
function parseRecords(text = "{}"): Readonly<Record<string, CaRecord>> {
  try {
    return { ...(JSON.parse(text) as Record<string, CaRecord>) };
  } catch {
    return {};
  }
}

export function pemsOf(cas: readonly TrustedCa[]): string[] {
  return cas.map(({ pem }) => pem);
}
