/** Checks whether a certificate is valid for a host, by Go's rules. */
import type { X509Certificate } from "node:crypto";
import { isIP } from "node:net";
import { dialHost, withoutLastDot, withoutZone } from "../base/urls.ts";

/** Compares alternative names only, not the common name. A star stands for one label (RFC 6125). */
const HOST_RULES = {
  subject: "never",
  wildcards: true,
  partialWildcards: false,
  multiLabelWildcards: false,
} as const;

/** The names in an error message are cut to this length. */
const NAMES_LENGTH_MAX = 300;

export function isFor(certificate: X509Certificate, host: string): boolean {
  const bare = withoutZone(dialHost(host));
  const found =
    isIP(bare) === 0
      ? certificate.checkHost(withoutLastDot(bare), HOST_RULES)
      : certificate.checkIP(bare);
  return found !== undefined;
}

export function alternativeNames(certificate: X509Certificate): {
  hosts: string[];
  addressCount: number;
} {
  const parts = (certificate.subjectAltName ?? "").split(", ");
  return {
    hosts: parts.filter((part) => part.startsWith("DNS:")).map((part) => part.slice(4)),
    addressCount: parts.filter((part) => part.startsWith("IP Address:")).length,
  };
}

/** Why a server with this certificate is not `host`; null if it is. */
export function findNameError(certificate: X509Certificate, host: string): string | null {
  if (isFor(certificate, host)) return null;
  const names = certificate.subjectAltName?.slice(0, NAMES_LENGTH_MAX) ?? "no host";
  return `the certificate is not for ${host}, but for ${names}: reissue it with ${host} in its subjectAltName`;
}
