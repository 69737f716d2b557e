/**
 * Finds the reasons why peers and clients would reject a member's certificates, by running a trial: a handshake with the member
 * itself in memory. `credentials.ts` asks for this at the start, and before it switches to changed certificate files.
 */
import type { X509Certificate } from "node:crypto";
import { duplexPair } from "node:stream";
import {
  createSecureContext,
  createServer,
  type SecureContext,
  type SecureContextOptions,
} from "node:tls";
import { setCertificates } from "../../../src/grpc/tls.ts";
import {
  findKeyError,
  findRejection,
  openSslReason,
  type Rejection,
  type Role,
} from "../../../src/x509/chain.ts";
import type { NamedFile, TlsSettings } from "../config/tls.ts";
import { shakeHands } from "./handshake.ts";
import type { Material } from "./material.ts";

export interface Flaw {
  /** The member's role in the connections that fail. */
  readonly role: Role;
  /**
   * Which connections fail:
   * - `all`: every connection.
   * - `verified`: those whose other end verifies certificates as this member does.
   * - `dated`: the same as `verified`, but the cause is a certificate's dates.
   * - `sameTrust`: those whose other end trusts only this member's CAs. An end with other CAs may accept the certificate.
   */
  readonly fails: "all" | "verified" | "dated" | "sameTrust";
  /** Names the flag, the cause, and what to do. */
  readonly message: string;
}

export function flawOf(file: NamedFile, role: Role, fails: Flaw["fails"], reason: string): Flaw {
  return { role, fails, message: `--${file.flag}=${file.path}: ${reason}` };
}

/**
 * Returns the flaws of the certificates for one side, which is client or peer traffic. On the peer side, the member has two
 * roles: it is the server for the peers that connect to it, and the client of the others.
 *
 * `settings` names the files, and `material` is what was loaded from them. A pair is a certificate with its key.
 */
export async function findFlaws(settings: TlsSettings, material: Material): Promise<Flaw[]> {
  const { side, pair, clientPair, trusted: caFile, selfSigned } = settings;
  const { server, client } = material;
  if (pair === null || server === null) return [];
  let verdicts: Verdicts;
  try {
    verdicts = await tryHandshake(server, client, material.trusted);
  } catch (error) {
    const cause = openSslReason(error);
    // For a certificate that is too weak, `openSslReason` already says what to do.
    const causeHasAdvice = cause.includes("reissue");
    const reason = causeHasAdvice
      ? cause
      : `no handshake succeeds with it (${cause}): reissue it with an RSA or P-256 key and keyUsage digitalSignature, or change --cipher-suites`;
    return [flawOf(pair.certificate, "server", "all", reason)];
  }
  // A certificate from --auto-tls only encrypts, so the verdicts on it do not matter.
  if (selfSigned !== null) return [];
  const flaws: Flaw[] = [];
  const addIfRejected = (file: NamedFile, role: Role): void => {
    const rejection = verdicts[role];
    if (rejection === null) return;
    // The trial verifies with this member's own CAs. If the issuer is not among them, or if the dates of one of them are wrong, a
    // real peer or client with other CAs may still accept the certificate.
    const dependsOnTrustedCas = rejection.isUnknownIssuer || rejection.invalidDatesIn === "trusted";
    // On the client side, the trusted CAs are those of the clients. They often differ from the CA of the member's own
    // certificate, so this rejection means nothing.
    if (dependsOnTrustedCas && side === "client") return;
    let fails: Flaw["fails"] = "verified";
    if (dependsOnTrustedCas) fails = "sameTrust";
    // "shown" means the certificates that were sent in the handshake, as opposed to the trusted CAs.
    else if (rejection.invalidDatesIn === "shown") fails = "dated";
    flaws.push(flawOf(file, role, fails, rejection.reason));
  };
  addIfRejected(pair.certificate, "server");
  if (side === "peer" && settings.clientsMustProve)
    addIfRejected((clientPair ?? pair).certificate, "client");
  // If every trusted CA has a weak key, no certificate can be verified. The message describes the first CA.
  const [firstCa] = material.trusted;
  if (caFile !== null && firstCa !== undefined && material.trusted.every(hasWeakKey))
    flaws.push(flawOf(caFile, "server", "all", `the CA ${findKeyError(firstCa)}`));
  return flaws;
}

/** Whether OpenSSL rejects every chain with this certificate in it. */
export function hasWeakKey(certificate: X509Certificate): boolean {
  try {
    createSecureContext({ cert: certificate.toString() });
    return false;
  } catch (error) {
    return openSslReason(error).includes("key too small");
  }
}

/** Why each certificate was rejected by the other end, or null if it was accepted. The key is the role of the certificate. */
type Verdicts = Readonly<Record<Role, Rejection | null>>;

/**
 * Runs a handshake in memory, and returns the verdicts on both certificates. If `client` is null, both ends use the server's
 * certificate. Rejects if the handshake itself fails.
 */
export async function tryHandshake(
  server: SecureContextOptions,
  client: SecureContext | null,
  trusted: readonly X509Certificate[],
): Promise<Verdicts> {
  const listener = createServer({ requestCert: true, rejectUnauthorized: false });
  setCertificates(listener, server);
  const clientVerdict = new Promise<Rejection | null>((resolve, reject) => {
    listener.on("tlsClientError", reject).on("secureConnection", (socket) => {
      socket.on("error", reject);
      resolve(findRejection(socket, trusted, "client"));
    });
  });
  const context = client ?? createSecureContext({ ...server, allowPartialTrustChain: true });
  const [clientEnd, serverEnd] = duplexPair();
  try {
    listener.emit("connection", serverEnd);
    const connected = shakeHands(clientEnd, "localhost", context, () => null);
    const [socket, rejection] = await Promise.all([connected, clientVerdict]);
    return { server: findRejection(socket, trusted, "server"), client: rejection };
  } finally {
    clientEnd.destroy();
    serverEnd.destroy();
  }
}
