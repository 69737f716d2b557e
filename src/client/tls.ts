/**
 * Reads certificates and keys for grpc-js, and verifies the certificates of members. Certificates that work with etcd were tested
 * with Go, whose rules differ from those of Node.js and OpenSSL. So a host name that Node.js rejects is checked again by Go's
 * rules, and is accepted if it passes them. The same holds for a chain that OpenSSL rejects, if the caller has given a CA.
 */
import { X509Certificate } from "node:crypto";
import { isIP } from "node:net";
import {
  checkServerIdentity,
  type ConnectionOptions,
  createSecureContext,
  type PeerCertificate,
  TLSSocket,
} from "node:tls";
import { ChannelCredentials, credentials, type VerifyOptions } from "@grpc/grpc-js";
import { decodePemFile, readUserPem } from "../base/user-file.ts";
import { findRejection, openSslReason, parseCertificates } from "../x509/chain.ts";
import { findNameError } from "../x509/hosts.ts";
import { leafOf } from "../x509/shown.ts";
import { ClientError } from "./error.ts";

/** PEM as text, as bytes, or in a file. */
export type Pem = string | Uint8Array | { readonly file: string };

export interface TlsOptions {
  /** The CA of the members' certificates. The default is the list of Node.js. */
  readonly ca?: Pem | undefined;
  /** The client's certificate, if members require one. Needs `key`. */
  readonly cert?: Pem | undefined;
  readonly key?: Pem | undefined;
  /** The name that the members' certificates must contain, or several of which one is enough. By default the endpoint's host. */
  readonly serverName?: string | readonly string[] | undefined;
  /** Accepts every certificate. Only for tests. */
  readonly insecureSkipVerify?: boolean | undefined;
}

/**
 * Creates TLS credentials like `createSsl` of grpc-js. But as in Go, an intermediate CA may be trusted without the CA that signed
 * it, because an issuer such as Vault often gives out only the intermediate one.
 *
 * A null `ca` means the CAs of Node.js, and a null `key` or `cert` means no client certificate. If `serverNames` is not empty, a
 * member's certificate must be for one of those names instead of the host. `options.checkServerIdentity` must accept the same
 * names.
 */
function secureChannel(
  ca: Buffer | null,
  key: Buffer | null,
  cert: Buffer | null,
  options: VerifyOptions = {},
  serverNames: readonly string[] = [],
): ChannelCredentials {
  if (ca === null) return new VerifyingChannel(credentials.createSsl(null, key, cert, options));
  const clientKeyPair = key === null || cert === null ? {} : { key, cert };
  const context = createSecureContext({ ca, ...clientKeyPair, allowPartialTrustChain: true });
  // These credentials complete the handshake even if OpenSSL rejects the certificate, so that the function below can decide.
  const nonRejecting = credentials.createFromSecureContext(context, {
    ...options,
    rejectUnauthorized: false,
  });
  if (options.rejectUnauthorized === false) return new VerifyingChannel(nonRejecting);
  // The certificates in `ca`, which are parsed when they are first needed.
  let trusted: readonly X509Certificate[] | undefined;
  const checkName = options.checkServerIdentity ?? checkHost;
  return new VerifyingChannel(nonRejecting, (socket, host) => {
    if (socket.authorized) return null;
    // OpenSSL has rejected the chain. The certificate is still accepted if it passes the three checks below.
    const leaf = leafOf(socket);
    if (leaf === null) return String(socket.authorizationError);
    // 1. The usual check of the name, which Node.js skips after a rejected chain.
    const certificate = { raw: leaf.raw, subject: {}, subjectaltname: leaf.subjectAltName };
    const wrongName = checkName(host, certificate as PeerCertificate);
    if (wrongName !== undefined) return wrongName.message;
    // 2. The name again, by Go's rules alone, which are stricter in some ways. For example, they ignore the common name.
    const acceptedNames = serverNames.length > 0 ? serverNames : [host];
    const nameErrors = acceptedNames.map((name) => findNameError(leaf, name));
    const matchesOneName = nameErrors.includes(null);
    if (!matchesOneName) return nameErrors.join("; ");
    // 3. The chain, by Go's rules.
    trusted ??= parseCertificates(ca.toString("latin1"));
    return findRejection(socket, trusted, "server")?.reason ?? null;
  });
}

/**
 * Checks that a certificate is for `host`. It passes if either the rules of Node.js or those of Go accept it. Node.js reads names
 * as a browser does, so only Go's rules accept a name such as `etcd.1`.
 */
export function checkHost(host: string, certificate: PeerCertificate): Error | undefined {
  const error = checkServerIdentity(host, certificate);
  if (error === undefined) return undefined;
  return findNameError(new X509Certificate(certificate.raw), host) === null ? undefined : error;
}

/** Returns the server name (SNI) for the handshake. Empty for an IP address: RFC 6066 forbids it, and Node throws on it. */
export function indicatedName(host: string): string {
  return isIP(host) === 0 ? host : "";
}

/** Returns credentials like `inner` that can also connect to an IP address. */
export function allowAddresses(inner: ChannelCredentials): ChannelCredentials {
  return inner._isSecure() ? new VerifyingChannel(inner) : inner;
}

type CreateConnector = ChannelCredentials["_createSecureConnector"];
type FindError = (socket: TLSSocket, host: string) => string | null;

/** Credentials that give grpc-js a connection only if `findError` finds no error in it. */
class VerifyingChannel extends ChannelCredentials {
  readonly #inner: ChannelCredentials;
  readonly #findError: FindError;

  constructor(inner: ChannelCredentials, findError: FindError = () => null) {
    super();
    this.#inner = inner;
    this.#findError = findError;
  }

  override _isSecure(): boolean {
    return true;
  }

  override _equals(other: ChannelCredentials): boolean {
    return other === this;
  }

  override _createSecureConnector(
    ...parameters: Parameters<CreateConnector>
  ): ReturnType<CreateConnector> {
    const inner = this.#inner._createSecureConnector(...parameters);
    // grpc-js would send even an IP address as the server name, and has no option against that. It still checks the certificate
    // for the host when the server name is empty.
    const options = Reflect.get(inner, "connectionOptions") as ConnectionOptions;
    const host = options.servername ?? "";
    options.servername = indicatedName(host);
    return {
      connect: async (plain) => {
        const result = await inner.connect(plain).catch((cause: unknown) => {
          throw new Error(openSslReason(cause), { cause });
        });
        const { socket } = result;
        try {
          const reason = socket instanceof TLSSocket ? this.#findError(socket, host) : "TLS is off";
          if (reason !== null) throw new Error(reason);
        } catch (thrown) {
          socket.destroy();
          throw thrown;
        }
        return result;
      },
      waitForReady: () => inner.waitForReady(),
      getCallCredentials: () => inner.getCallCredentials(),
      destroy: () => inner.destroy(),
    };
  }
}

/**
 * Reads the certificates and the key in `tls`, and returns credentials for grpc-js. Throws a "configuration" error that names the
 * file or the missing option.
 */
export function readCredentials(tls: TlsOptions): ChannelCredentials {
  if ((tls.cert === undefined) !== (tls.key === undefined)) {
    throw new ClientError(
      "configuration",
      "tls: cert and key belong together: set both or neither",
    );
  }
  const names = typeof tls.serverName === "object" ? tls.serverName : [];
  const skipsVerification = tls.insecureSkipVerify === true;
  const checkName = names.length > 0 ? checkForAnyName(names) : checkHost;
  const options: VerifyOptions = {
    rejectUnauthorized: !skipsVerification,
    checkServerIdentity: skipsVerification ? () => undefined : checkName,
  };
  const [ca, key, cert] = [readPem(tls.ca), readPem(tls.key), readPem(tls.cert)];
  try {
    return secureChannel(ca, key, cert, options, names);
  } catch (thrown) {
    const sources = [tls.ca, tls.cert, tls.key].flatMap((pem) =>
      typeof pem === "object" && "file" in pem ? [pem.file] : [],
    );
    const where = sources.length === 0 ? "" : ` in ${sources.join(", ")}`;
    const why = openSslReason(thrown);
    throw new ClientError("configuration", `tls: not usable${where}: ${why}`, { cause: thrown });
  }
}

/** Returns a check that ignores the host, and accepts a certificate that is for any of `names`. */
function checkForAnyName(
  names: readonly string[],
): NonNullable<VerifyOptions["checkServerIdentity"]> {
  return (_host, { raw }) => {
    const certificate = new X509Certificate(raw);
    const isFor = (name: string): boolean => {
      const isAddress = /^[\d.]+$|:/.test(name);
      const match = isAddress ? certificate.checkIP(name) : certificate.checkHost(name);
      return match !== undefined;
    };
    return names.some(isFor)
      ? undefined
      : new Error(`the certificate is for none of ${names.join(", ")}`);
  };
}

export function readPem(pem: Pem | undefined): Buffer | null {
  if (pem === undefined) return null;
  if (typeof pem === "string" || pem instanceof Uint8Array) return decodePemFile(Buffer.from(pem));
  try {
    return readUserPem(pem.file);
  } catch (thrown) {
    const why = thrown instanceof Error ? thrown.message : String(thrown);
    throw new ClientError("configuration", `tls: ${why}`, { cause: thrown });
  }
}
