/** Cipher suites and protocol versions: translates the names of etcd's flags to those of OpenSSL. */
import { getCiphers, type SecureVersion } from "node:tls";
import { throwConfigError } from "./flag.ts";
import type { FlagOf, MemberFlags } from "./flags.ts";

/** Options for `node:tls`. */
export interface Protocol {
  readonly ciphers: string;
  readonly minVersion: SecureVersion;
  readonly maxVersion: SecureVersion;
}

/** TLS 1.3 has no weak suites, and, as in Go, cannot be configured. The fastest is first. */
const TLS13_SUITES = [
  "TLS_AES_128_GCM_SHA256",
  "TLS_AES_256_GCM_SHA384",
  "TLS_CHACHA20_POLY1305_SHA256",
];
/** Go's preferred suites: all have forward secrecy and authenticated encryption. */
const TLS12_DEFAULT = [
  "TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256",
  "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256",
  "TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384",
  "TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384",
  "TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256",
  "TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256",
];
/**
 * OpenSSL's names by the IANA names, which Go uses. The two CHACHA20 names without `_SHA256` are old ones that Go still accepts.
 */
const OPENSSL_NAMES: Readonly<Record<string, string>> = {
  TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256: "ECDHE-ECDSA-AES128-GCM-SHA256",
  TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256: "ECDHE-RSA-AES128-GCM-SHA256",
  TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384: "ECDHE-ECDSA-AES256-GCM-SHA384",
  TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384: "ECDHE-RSA-AES256-GCM-SHA384",
  TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256: "ECDHE-ECDSA-CHACHA20-POLY1305",
  TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256: "ECDHE-RSA-CHACHA20-POLY1305",
  TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305: "ECDHE-ECDSA-CHACHA20-POLY1305",
  TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305: "ECDHE-RSA-CHACHA20-POLY1305",
  TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA256: "ECDHE-ECDSA-AES128-SHA256",
  TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA256: "ECDHE-RSA-AES128-SHA256",
  TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA: "ECDHE-ECDSA-AES128-SHA",
  TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA: "ECDHE-RSA-AES128-SHA",
  TLS_ECDHE_ECDSA_WITH_AES_256_CBC_SHA: "ECDHE-ECDSA-AES256-SHA",
  TLS_ECDHE_RSA_WITH_AES_256_CBC_SHA: "ECDHE-RSA-AES256-SHA",
  TLS_RSA_WITH_AES_128_GCM_SHA256: "AES128-GCM-SHA256",
  TLS_RSA_WITH_AES_256_GCM_SHA384: "AES256-GCM-SHA384",
  TLS_RSA_WITH_AES_128_CBC_SHA256: "AES128-SHA256",
  TLS_RSA_WITH_AES_128_CBC_SHA: "AES128-SHA",
  TLS_RSA_WITH_AES_256_CBC_SHA: "AES256-SHA",
  TLS_ECDHE_RSA_WITH_3DES_EDE_CBC_SHA: "ECDHE-RSA-DES-CBC3-SHA",
  TLS_RSA_WITH_3DES_EDE_CBC_SHA: "DES-CBC3-SHA",
  TLS_ECDHE_ECDSA_WITH_RC4_128_SHA: "ECDHE-ECDSA-RC4-SHA",
  TLS_ECDHE_RSA_WITH_RC4_128_SHA: "ECDHE-RSA-RC4-SHA",
  TLS_RSA_WITH_RC4_128_SHA: "RC4-SHA",
};
const VERSIONS: ReadonlyMap<string, SecureVersion> = new Map([
  ["TLS1.2", "TLSv1.2"],
  ["TLS1.3", "TLSv1.3"],
]);

/** Reads --cipher-suites, --tls-min-version and --tls-max-version, and warns about weak and unsupported suites. */
export function readProtocol(flags: MemberFlags, warnings: string[]): Protocol {
  const minVersion = readVersion(flags, "tls-min-version") ?? "TLSv1.2";
  const maxVersion = readVersion(flags, "tls-max-version") ?? "TLSv1.3";
  // The names sort like the versions: "TLSv1.2" < "TLSv1.3".
  if (minVersion > maxVersion) {
    throwConfigError(
      `--tls-min-version=${flags["tls-min-version"]} is above --tls-max-version=${flags["tls-max-version"]}: lower it`,
    );
  }
  const given = flags["cipher-suites"];
  if (given.length > 0 && minVersion === "TLSv1.3") {
    throwConfigError("--cipher-suites cannot be configured when only TLS1.3 is enabled: remove it");
  }
  const names = given.length > 0 ? given : TLS12_DEFAULT;
  const tls12Names = names.filter((name) => !TLS13_SUITES.includes(name));
  const supported = tls12Names.filter((name) =>
    getCiphers().includes(toOpenSsl(name).toLowerCase()),
  );
  const unsupported = tls12Names.filter((name) => !supported.includes(name));
  if (unsupported.length > 0)
    warnings.push(
      `--cipher-suites: ${unsupported.join(", ")} is no longer supported, and is left out`,
    );
  const suites = supported.map(toOpenSsl);
  const weak = supported.filter((name) => name.includes("_CBC_") || name.startsWith("TLS_RSA_"));
  if (weak.length > 0) warnings.push(`--cipher-suites: ${weak.join(", ")} is weak`);
  return {
    ciphers: [...TLS13_SUITES, ...suites].join(":"),
    // Without a suite for TLS 1.2, only TLS 1.3 is possible.
    minVersion: suites.length === 0 ? "TLSv1.3" : minVersion,
    maxVersion,
  };
}

function readVersion(flags: MemberFlags, flag: FlagOf<string>): SecureVersion | null {
  const text = flags[flag];
  if (text === "") return null;
  return VERSIONS.get(text) ?? throwConfigError(`--${flag}=${text} must be TLS1.2 or TLS1.3`);
}

function toOpenSsl(name: string): string {
  const found = Object.hasOwn(OPENSSL_NAMES, name) ? OPENSSL_NAMES[name] : undefined;
  if (found === undefined) {
    return throwConfigError(
      `--cipher-suites: '${name}' is not a known cipher suite, such as ${TLS12_DEFAULT[0]}`,
    );
  }
  return found;
}
