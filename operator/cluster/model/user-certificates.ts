/**
 * The record of the certificates that QuorateUsers have been issued, and of those that are revoked. The record is a Secret that
 * lives as long as the cluster's CA. It also has the revocation list that members mount, so one write changes both.
 */
import { CertificateAuthority } from "../../../src/x509/authority.ts";
import { encodePem } from "../../../src/x509/pem.ts";
import { issueRevocationList } from "../../../src/x509/revocation-list.ts";
import type { Secret } from "./kube-types.ts";
import { CLUSTER_LABEL } from "./names.ts";
import { BACKDATE_MS, type Pair, expiryOf, secretData, textOf } from "./pem.ts";

/** The key of the revocation list in the Secret, and the name of its file in the members' pods. */
export const REVOCATIONS_KEY = "revoked.crl";
/** The key of the entries. Its value has one JSON object on each line. */
const ENTRIES_KEY = "certificates";
/** The key that says until when revoked certificates may be missing from the list, because the Secret was full. */
const INCOMPLETE_KEY = "incomplete-until";
/** A Secret holds 1 MiB. */
const BYTES_MAX = 1_000_000;
/** What one serial number takes in the revocation list. */
const LIST_ENTRY_BYTES = 50;

/** Whom a certificate was issued to. */
export interface Holder {
  /** The name of the QuorateUser. */
  readonly resource: string;
  /** The name of the user in the cluster. */
  readonly user: string;
  /** Whether the certificate logs that user in. The certificate of a user with a password does not. */
  readonly logsIn: boolean;
  /** A digest of the last request to revoke the QuorateUser's credentials. Absent if there was none. */
  readonly request?: string | undefined;
}

export interface UserCertificate {
  /** Hexadecimal. */
  readonly serial: string;
  /** Milliseconds since 1970. */
  readonly expires: number;
  /** Absent once the certificate is revoked. */
  readonly holder?: Holder;
}

export function isRevoked({ holder }: UserCertificate): boolean {
  return holder === undefined;
}

/** Whether the Secret is this cluster's record. Another program, or a QuorateUser, may own a Secret with the same name. */
export function isCertificateRecord(secret: Secret, cluster: string): boolean {
  const isLabeled = secret.metadata.labels?.[CLUSTER_LABEL] === cluster;
  return isLabeled && secret.data?.[REVOCATIONS_KEY] !== undefined;
}

/** Returns the entries of a record. A line that was edited and cannot be parsed is skipped. */
export function entriesIn(record: Secret | null | undefined): UserCertificate[] {
  return (textOf(record, ENTRIES_KEY) ?? "").split("\n").flatMap((line) => {
    try {
      const entry = JSON.parse(line) as UserCertificate;
      return /^[0-9A-F]+$/.test(entry.serial) && Number.isFinite(entry.expires) ? [entry] : [];
    } catch {
      return [];
    }
  });
}

/** Whether an entry can leave the record. It stays a little longer than its certificate, since a member's clock may be slow. */
export function isObsolete({ expires }: UserCertificate, now: number): boolean {
  return now > expires + BACKDATE_MS;
}

/** Returns until when certificates that the record had to drop are valid, in milliseconds since 1970, or 0 if it dropped none. */
export function incompleteUntil(record: Secret | null | undefined): number {
  return Number(textOf(record, INCOMPLETE_KEY)) || 0;
}

/**
 * Returns the data of the record with these entries, without the obsolete ones. `signer` signs the revocation list.
 *
 * A full record must not keep users from being renewed or deleted. So it drops the entries that expire first, and the cluster's
 * status reports that. It drops a revoked entry last, because that makes the certificate valid again.
 */
export function recordData(
  before: Secret | null | undefined,
  entries: readonly UserCertificate[],
  signer: Pair,
  now: number,
): Record<string, string> {
  const current = entries.filter((entry) => !isObsolete(entry, now));
  const kept: UserCertificate[] = [];
  let [bytes, droppedUntil] = [0, incompleteUntil(before)];
  const byImportance = (a: UserCertificate, b: UserCertificate): number =>
    Number(isRevoked(b)) - Number(isRevoked(a)) || b.expires - a.expires;
  for (const entry of current.toSorted(byImportance)) {
    bytes += Buffer.byteLength(JSON.stringify(entry)) + 1;
    if (isRevoked(entry)) bytes += LIST_ENTRY_BYTES;
    if (bytes <= BYTES_MAX) kept.push(entry);
    else droppedUntil = Math.max(droppedUntil, entry.expires);
  }
  // Each change writes a new list, so a list is good for as long as its CA.
  const list = issueRevocationList(
    new CertificateAuthority(signer.certificate, signer.key),
    kept.filter(isRevoked).map(({ serial }) => BigInt(`0x${serial}`)),
    BigInt(Math.floor(now)),
    new Date(now),
    new Date(expiryOf(signer.certificate)),
  );
  const texts = {
    [ENTRIES_KEY]: kept.map((entry) => `${JSON.stringify(entry)}\n`).join(""),
    [REVOCATIONS_KEY]: encodePem("X509 CRL", list),
    ...(droppedUntil > now ? { [INCOMPLETE_KEY]: String(droppedUntil) } : {}),
  };
  return secretData(texts);
}
