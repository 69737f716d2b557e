/**
 * Reads and checks the TLS files for client connections or for peer connections: certificates, keys, CAs, and revocation lists.
 * `credentials.ts` does that when the member starts, and again when the files change. The result is called the material.
 *
 * As in TLS, `server` and `client` are the member's two roles: it accepts connections on its listeners, and it dials its peers.
 */
import { createPrivateKey, X509Certificate, type KeyObject } from "node:crypto";
import { createSecureContext, type SecureContext, type SecureContextOptions } from "node:tls";
import type { TlsInUse } from "../../../src/api/boot.ts";
import { QuorateError } from "../../../src/base/errors.ts";
import { decodePemFile, rereadUserBytes } from "../../../src/base/user-file.ts";
import { descendsFrom } from "../../../src/x509/ancestry.ts";
import { openSslReason } from "../../../src/x509/chain.ts";
import { decodePem } from "../../../src/x509/pem.ts";
import { readRevocationList, type RevocationList } from "../../../src/x509/revocation.ts";
import type { NamedFile, NamedPair, TlsSettings } from "../config/tls.ts";
import { machineAuthorities } from "../../../src/client/machine-authorities.ts";

/** A certificate in use, for the log and the metric about expiry. */
export interface LoadedCertificate {
  /** The name of its flag, such as `cert-file` or `peer-trusted-ca-file`. */
  readonly use: string;
  readonly path: string;
  /** Hexadecimal. */
  readonly serial: string;
  readonly notBefore: Date;
  readonly notAfter: Date;
}

/** The parsed and checked content of the TLS files. */
export interface Material {
  /** For listeners. */
  readonly server: SecureContextOptions | null;
  /** For connections to other members; null for Node's default: no certificate, and the public CAs. */
  readonly client: SecureContext | null;
  /** The certificate of the listeners. */
  readonly leaf: X509Certificate | null;
  /** All certificates in the file of `leaf`. */
  readonly chain: readonly X509Certificate[];
  /** The CAs of the trusted file; empty without one. */
  readonly trusted: readonly X509Certificate[];
  /** The CAs that reloads have taken out of the trusted file. */
  readonly removed: readonly X509Certificate[];
  /** Whether `trusted` has the CAs of all the member's own certificates, whatever their dates. */
  readonly trustsItself: boolean;
  /** Null without a revocation list. */
  readonly revoked: RevocationList | null;
  readonly loaded: readonly LoadedCertificate[];
  /** The fingerprints of the listeners' certificate and CAs; null without a certificate. */
  readonly inUse: TlsInUse | null;
  /** Problems that do not prevent the use of the files. */
  readonly warnings: readonly string[];
}

/** The content of the files, by path. */
export type FileSet = ReadonlyMap<string, Buffer>;

export function filesOf(settings: TlsSettings): NamedFile[] {
  const pairs = [settings.pair, settings.clientPair].filter((pair) => pair !== null);
  const single = [settings.trusted, settings.revocations].filter((file) => file !== null);
  return [...pairs.flatMap(({ certificate, key }) => [certificate, key]), ...single];
}

/** Reads all files that `settings` names. Rejects with a "configuration" error that names the file and the reason. */
export async function readFiles(settings: TlsSettings): Promise<FileSet> {
  const files = new Map<string, Buffer>();
  for (const { flag, path } of filesOf(settings))
    files.set(path, decodePemFile(await rereadUserBytes(path, `--${flag}=${path}`)));
  return files;
}

export function areFilesEqual(a: FileSet, b: FileSet): boolean {
  return a.size === b.size && [...a].every(([path, bytes]) => b.get(path)?.equals(bytes) === true);
}

/**
 * Throws if a file that has changed ends in the middle of a PEM block. The parsers skip such a block, as Go's do, so a file that
 * is still being written would lose a CA or a revocation list.
 */
export function rejectUnfinished(settings: TlsSettings, files: FileSet, before: FileSet): void {
  for (const file of filesOf(settings)) {
    const text = textOf(file, files);
    const lastBlockAt = text.lastIndexOf("-----BEGIN ");
    if (lastBlockAt < 0 || text === textOf(file, before)) continue;
    if (!/-----END [^-]+-----/.test(text.slice(lastBlockAt)))
      throw fileError(file, "ends in the middle of a PEM block");
  }
}

/**
 * Parses the files, and checks that they are valid at the time `now`. Throws a "configuration" error that names the file and the
 * reason.
 */
export function buildMaterial(settings: TlsSettings, files: FileSet, now: Date): Material {
  const { pair, clientPair, trusted, revocations } = settings;
  // The `read…` functions below append to these two lists.
  const warnings: string[] = [];
  const loaded: LoadedCertificate[] = [];

  // Listeners present the certificate in `pair`. Connections to peers present the one in `clientPair`, if there is one.
  // The dates of a certificate from --auto-tls are not checked: see self-signed.ts.
  const presented =
    pair === null ? null : readPair(pair, files, settings.selfSigned === null ? now : null, loaded);
  const presentedToPeers =
    clientPair === null ? presented : readPair(clientPair, files, now, loaded);
  const authorities =
    trusted === null ? null : readAuthorities(trusted, files, now, loaded, warnings);
  if (pair !== null && presented?.leaf.subjectAltName === undefined) {
    const { flag, path } = pair.certificate;
    warnings.push(`--${flag}=${path}: contains no host names, so clients cannot verify it`);
  }

  const server = listenerOptions(settings, authorities, presented);
  const client =
    settings.side === "peer" ? outgoingContext(settings, authorities, presentedToPeers) : null;
  const revoked = revocations === null ? null : readRevocations(revocations, files, now, warnings);

  const trustedCertificates = (authorities ?? []).map((text) => new X509Certificate(text));
  const inUse = presented === null ? null : toInUse(presented.leaf, trustedCertificates);
  const leaf = presented?.leaf ?? null;
  const trustsItself = [presented, presentedToPeers].every(
    (own) => own !== null && descendsFrom(own.chain, trustedCertificates),
  );
  return {
    server,
    client,
    leaf,
    chain: presented?.chain ?? [],
    trusted: trustedCertificates,
    removed: [],
    trustsItself,
    revoked,
    loaded,
    inUse,
    warnings,
  };
}

/** Returns the material of a reload, with the CAs that it no longer trusts. */
export function withRemovedCas(next: Material, { trusted, removed }: Material): Material {
  const isGone = (ca: X509Certificate): boolean =>
    !next.trusted.some(({ raw }) => raw.equals(ca.raw));
  return { ...next, removed: [...removed, ...trusted].filter(isGone) };
}

/** Returns the TLS options of the listeners, or null if they have no certificate. Throws if OpenSSL rejects the options. */
function listenerOptions(
  settings: TlsSettings,
  authorities: string[] | null,
  presented: PresentedCertificate | null,
): SecureContextOptions | null {
  const { protocol, pair } = settings;
  if (pair === null || presented === null) return null;
  const options: SecureContextOptions = {
    ...protocol,
    honorCipherOrder: true,
    ...listenerTrust(settings, authorities),
    cert: presented.text,
    key: presented.keyText,
  };
  // The context is discarded. It is created only as a check.
  createCheckedContext(pair.certificate, options);
  return options;
}

/** Returns the option that names the CAs with which listeners verify their clients. */
function listenerTrust(settings: TlsSettings, authorities: string[] | null): { ca?: string[] } {
  if (authorities !== null) return { ca: authorities };
  // No flag names a CA. If clients must present a certificate anyway, `ca` is left out, so that Node trusts the public CAs.
  // Otherwise the list is empty, which trusts no CA.
  return settings.clientsMustProve ? {} : { ca: [] };
}

function toInUse(leaf: X509Certificate, authorities: readonly X509Certificate[]): TlsInUse {
  return {
    certificate: fingerprintOf(leaf),
    authorities: authorities.map(fingerprintOf),
  };
}

/** SHA-256 of the certificate's DER, as lowercase hex. */
function fingerprintOf(certificate: X509Certificate): string {
  return certificate.fingerprint256.replaceAll(":", "").toLowerCase();
}

/** Returns the TLS context for connections to peers, or null if no file is configured for them. */
function outgoingContext(
  { protocol, pair, clientPair, trusted, selfSigned }: TlsSettings,
  authorities: readonly string[] | null,
  presented: PresentedCertificate | null,
): SecureContext | null {
  // The file that an error names.
  const file = (clientPair ?? pair)?.certificate ?? trusted;
  if (file === null) return null;
  return createCheckedContext(file, {
    ...protocol,
    // Without a CA file, the machine's CAs are trusted. With --peer-auto-tls, no CA is needed, because peers are not verified.
    ca: authorities?.join("") ?? (selfSigned === null ? machineAuthorities() : []),
    ...(presented === null ? {} : { cert: presented.text, key: presented.keyText }),
  });
}

interface PresentedCertificate {
  /** PEM. */
  readonly text: string;
  readonly keyText: string;
  readonly leaf: X509Certificate;
  /** All certificates of the file, the leaf first. */
  readonly chain: readonly X509Certificate[];
}

function readPair(
  pair: NamedPair,
  files: FileSet,
  now: Date | null,
  loaded: LoadedCertificate[],
): PresentedCertificate {
  const text = textOf(pair.certificate, files);
  const chain = readCertificates(pair.certificate, text);
  const [leaf] = chain;
  if (leaf === undefined) throw fileError(pair.certificate, "holds no certificate (PEM)");
  const keyText = textOf(pair.key, files);
  let key: KeyObject;
  try {
    key = createPrivateKey(keyText);
  } catch (error) {
    const isEncrypted = /ENCRYPTED/.test(keyText);
    throw fileError(
      pair.key,
      isEncrypted ? "is encrypted: store it without a password" : "holds no private key (PEM)",
      error,
    );
  }
  if (!leaf.checkPrivateKey(key)) {
    throw fileError(pair.key, `does not match the certificate in ${pair.certificate.path}`);
  }
  const entry = toLoaded(pair.certificate, leaf);
  if (now !== null && entry.notAfter <= now) {
    throw fileError(pair.certificate, `expired at ${entry.notAfter.toISOString()}`);
  }
  if (now !== null && entry.notBefore > now) {
    throw fileError(pair.certificate, `is not valid before ${entry.notBefore.toISOString()}`);
  }
  loaded.push(entry);
  return { text, keyText, leaf, chain };
}

/** The CAs in the file, as PEM. Some may have expired, but not all. */
function readAuthorities(
  file: NamedFile,
  files: FileSet,
  now: Date,
  loaded: LoadedCertificate[],
  warnings: string[],
): string[] {
  const certificates = readCertificates(file, textOf(file, files));
  if (certificates.length === 0) throw fileError(file, "holds no certificate (PEM)");
  const entries = certificates.map((each) => toLoaded(file, each));
  const valid = entries.filter(({ notAfter }) => notAfter > now);
  const [firstToExpire] = valid.toSorted((a, b) => a.notAfter.getTime() - b.notAfter.getTime());
  if (firstToExpire === undefined) {
    const lastExpiryMs = Math.max(...entries.map(({ notAfter }) => notAfter.getTime()));
    throw fileError(file, `expired at ${new Date(lastExpiryMs).toISOString()}`);
  }
  if (valid.length < entries.length) {
    warnings.push(
      `--${file.flag}=${file.path}: ${entries.length - valid.length} of its certificates expired`,
    );
  }
  if (!certificates.some(({ ca }) => ca)) {
    warnings.push(`--${file.flag}=${file.path}: none of its certificates may issue others`);
  }
  // Of the CAs that are still valid, only the one that expires first is reported in the log and the metric.
  loaded.push(firstToExpire);
  return certificates.map((each) => each.toString());
}

function readRevocations(
  file: NamedFile,
  files: FileSet,
  now: Date,
  warnings: string[],
): RevocationList {
  const bytes = files.get(file.path) ?? Buffer.alloc(0);
  try {
    const list = readRevocationList(bytes);
    const { nextUpdate } = list;
    if (nextUpdate !== null && nextUpdate < now) {
      warnings.push(
        `--${file.flag}=${file.path}: a newer list was due at ${nextUpdate.toISOString()}`,
      );
    }
    return list;
  } catch (error) {
    throw fileError(file, "holds no revocation list (PEM or DER)", error);
  }
}

function readCertificates(file: NamedFile, text: string): X509Certificate[] {
  return decodePem("CERTIFICATE", text).map((der) => {
    try {
      return new X509Certificate(der);
    } catch (error) {
      throw fileError(file, "holds a damaged certificate", error);
    }
  });
}

/**
 * Creates a TLS context, and throws if OpenSSL rejects it, as it does for short keys and weak digests. As in Go, an intermediate
 * CA may be trusted without the CA that signed it.
 */
function createCheckedContext(file: NamedFile, options: SecureContextOptions): SecureContext {
  try {
    return createSecureContext({ ...options, allowPartialTrustChain: true });
  } catch (error) {
    throw fileError(file, `is rejected by OpenSSL: ${openSslReason(error)}`, error);
  }
}

function toLoaded(file: NamedFile, certificate: X509Certificate): LoadedCertificate {
  return {
    use: file.flag,
    path: file.path,
    serial: certificate.serialNumber,
    notBefore: certificate.validFromDate,
    notAfter: certificate.validToDate,
  };
}

function textOf(file: NamedFile, files: FileSet): string {
  return (files.get(file.path) ?? Buffer.alloc(0)).toString("latin1");
}

function fileError({ flag, path }: NamedFile, reason: string, cause?: unknown): QuorateError {
  return new QuorateError("configuration", `--${flag}=${path} ${reason}`, cause);
}
