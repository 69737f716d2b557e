/**
 * Certificates for `npm start -- --tls`: a CA, a certificate for the members, and one for clients. They are reused until a day
 * before they expire.
 */
import { X509Certificate } from "node:crypto";
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { CertificateAuthority } from "../../src/x509/authority.ts";

const DAY_MS = 24 * 3_600_000;
const VALID_DAYS = 365;

export interface DevPki {
  /** Flags of a member, for mutual TLS with clients and peers. */
  readonly memberFlags: readonly string[];
  /** Flags of etcdctl and `quorate ctl`. */
  readonly clientFlags: readonly string[];
}

export function openDevPki(folder: string): DevPki {
  const path = (name: string): string => join(folder, name);
  if (!isValidForAnotherDay(path("member.pem"))) issueCertificates(folder);
  return {
    memberFlags: ["", "peer-"].flatMap((prefix) => [
      `--${prefix}cert-file=${path("member.pem")}`,
      `--${prefix}key-file=${path("member.key")}`,
      `--${prefix}trusted-ca-file=${path("ca.pem")}`,
    ]),
    clientFlags: [
      `--cacert=${path("ca.pem")}`,
      `--cert=${path("client.pem")}`,
      `--key=${path("client.key")}`,
    ],
  };
}

function isValidForAnotherDay(path: string): boolean {
  return (
    existsSync(path) &&
    new X509Certificate(readFileSync(path)).validToDate.getTime() > Date.now() + DAY_MS
  );
}

/** The certificates are valid from yesterday on, in case the clock is set back. The key of the CA is not stored. */
function issueCertificates(folder: string): void {
  mkdirSync(folder, { recursive: true, mode: 0o700 });
  const now = Date.now();
  const validity = {
    notBefore: new Date(now - DAY_MS),
    notAfter: new Date(now + VALID_DAYS * DAY_MS),
  };
  const ca = CertificateAuthority.create("npm start", validity);
  const pairs = {
    member: ca.issue({
      ...validity,
      commonName: "member",
      names: ["127.0.0.1", "::1", "localhost"],
      uses: ["server", "client"],
    }),
    client: ca.issue({ ...validity, commonName: "client", names: [], uses: ["client"] }),
  };
  const write = (name: string, text: string): void =>
    writeFileSync(join(folder, name), text, { mode: 0o600 });
  write("ca.pem", ca.certificate);
  for (const [name, pair] of Object.entries(pairs)) {
    write(`${name}.key`, pair.key);
    write(`${name}.pem`, pair.certificate);
  }
}
