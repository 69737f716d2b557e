/** Reads certificates from Secrets, and checks who has signed them. Certificates are passed around as PEM texts. */
import { X509Certificate, hash } from "node:crypto";
import { decodeLoosely } from "../../../src/base/text.ts";
import { decodePemFile } from "../../../src/base/user-file.ts";
import type { Secret } from "./kube-types.ts";

export interface Pair {
  readonly certificate: string;
  readonly key: string;
}

/** Certificates are valid from this long before they are signed, since clocks may be slow. */
export const BACKDATE_MS = 3_600_000;
/** The share of a certificate's lifetime after which it is renewed. */
const RENEW_AT = 2 / 3;
/** The longest accepted chain from a certificate to a trusted CA. */
const CHAIN_MAX = 8;
const CACHE_ENTRIES_MAX = 2_000;

/** Every reconcile asks about the same certificates, so their parsed forms and their signatures are cached. */
const parsedByText = new Map<string, X509Certificate>();
const signatures = new Map<string, boolean>();

function cached<T>(cache: Map<string, T>, key: string, compute: () => T): T {
  const value = cache.get(key) ?? compute();
  if (cache.size >= CACHE_ENTRIES_MAX) cache.clear();
  cache.set(key, value);
  return value;
}

/**
 * Returns a value of a Secret as text, whatever the encoding of the file that the Secret was made from. Returns null if the key
 * is missing. For passwords, see passwords.ts.
 */
export function textOf(secret: Secret | null | undefined, key: string): string | null {
  const encoded = secret?.data?.[key];
  return encoded === undefined ? null : decodeLoosely(Buffer.from(encoded, "base64"));
}

/** Returns the certificate and the key in `PREFIX.crt` and `PREFIX.key`, or null if one of them is missing. */
export function pairIn(secret: Secret | null | undefined, prefix = "tls"): Pair | null {
  const [certificate, key] = [textOf(secret, `${prefix}.crt`), textOf(secret, `${prefix}.key`)];
  return certificate === null || key === null ? null : { certificate, key };
}

/** The certificates under a key of a Secret. */
export function certificatesIn(secret: Secret | null | undefined, key: string): string[] {
  return splitBundle(decodePemFile(Buffer.from(secret?.data?.[key] ?? "", "base64")).toString());
}

/** The certificates of a PEM text, each ending with one newline. */
export function splitBundle(text: string): string[] {
  const blocks = text.match(/-----BEGIN CERTIFICATE-----[^-]*-----END CERTIFICATE-----/g) ?? [];
  return blocks.map((block) => `${block}\n`);
}

/** Parses the first certificate of a text. Returns null if there is none. */
export function parse(pem: string): X509Certificate | null {
  try {
    // The key is a digest, so that the cache does not keep large texts from users' Secrets.
    return cached(parsedByText, hash("sha256", pem), () => new X509Certificate(pem));
  } catch {
    return null;
  }
}

/** Whether the certificate in `pem` has signed `certificate`. False if `pem` is not a certificate. */
export function isSignedBy(certificate: X509Certificate, pem: string | null): boolean {
  const signer = parse(pem ?? "");
  if (signer === null) return false;
  const key = `${certificate.fingerprint256} ${signer.fingerprint256}`;
  return cached(signatures, key, () => certificate.verify(signer.publicKey));
}

/** Whether signatures lead from the first certificate of `chain`, through any of the others, to a trusted CA. */
export function leadsTo(chain: readonly string[], trusted: readonly string[]): boolean {
  let current = parse(chain[0] ?? "");
  for (let step = 0; step < CHAIN_MAX && current !== null; step++) {
    const link: X509Certificate = current;
    if (trusted.some((pem) => isSignedBy(link, pem))) return true;
    current = parse(chain.find((pem) => isSignedBy(link, pem)) ?? "");
    if (current?.fingerprint256 === link.fingerprint256) return false;
  }
  return false;
}

/** SHA-256 in lowercase hexadecimal, as in `/boot`; null if `pem` is not a certificate. */
export function fingerprint(pem: string): string | null {
  return parse(pem)?.fingerprint256.replaceAll(":", "").toLowerCase() ?? null;
}

/** Whether both lists have a certificate in common. */
export function shareCertificate(some: readonly string[], others: readonly string[]): boolean {
  const prints = new Set(some.flatMap((pem) => fingerprint(pem) ?? []));
  return others.some((pem) => prints.has(fingerprint(pem) ?? ""));
}

/** Returns when the certificate expires, in milliseconds since 1970, or 0 if `pem` is not a certificate. */
export function expiryOf(pem: string): number {
  return parse(pem)?.validToDate.getTime() ?? 0;
}

export function renewalTime(certificate: X509Certificate): number {
  const from = Date.parse(certificate.validFrom);
  const end = Date.parse(certificate.validTo);
  return from + (end - from) * RENEW_AT;
}

export function signedAt({ validFrom }: X509Certificate): number {
  return Date.parse(validFrom) + BACKDATE_MS;
}

/** Encodes texts as the `data` of a Secret. */
export function secretData(texts: Readonly<Record<string, string>>): Record<string, string> {
  return Object.fromEntries(
    Object.entries(texts).map(([key, text]) => [key, Buffer.from(text).toString("base64")]),
  );
}
