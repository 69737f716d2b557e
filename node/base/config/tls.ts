/** Reads the TLS flags and checks that they fit together. `node/base/tls/material.ts` reads the files that they name. */
import { type HostUrl, withoutZone } from "../../../src/base/urls.ts";
import type { Program } from "../runtime/program.ts";
import { throwConfigError } from "./flag.ts";
import type { FlagOf, MemberFlags } from "./flags.ts";
import { isSecure, toPlainUrl } from "./urls.ts";
import { readProtocol, type Protocol } from "./tls-ciphers.ts";

/** A file and the flag that names it, for error messages. */
export interface NamedFile {
  readonly flag: string;
  readonly path: string;
}

export interface NamedPair {
  readonly certificate: NamedFile;
  readonly key: NamedFile;
}

/**
 * The TLS settings for one side of a member: its connections with clients, or those with peers. In the fields below, a "client"
 * is whatever connects to that side's listeners, so it can be a peer.
 */
export interface TlsSettings {
  readonly side: "client" | "peer";
  /** The certificate of the listeners (--[peer-]cert-file). Null without TLS, or if the member creates its own. */
  readonly pair: NamedPair | null;
  /** The certificate that the member presents when it dials (--[peer-]client-cert-file). Null if that is `pair` too. */
  readonly clientPair: NamedPair | null;
  /** The certificates of the trusted CAs. */
  readonly trusted: NamedFile | null;
  /** The certificate revocation list (CRL). */
  readonly revocations: NamedFile | null;
  /** Whether clients must present a certificate from a trusted CA. */
  readonly clientsMustProve: boolean;
  /**
   * A certificate must have one of `allowedNames` as its common name, or be valid for one of `allowedHosts`. At most one of the
   * lists is set. If both are empty, all names are allowed.
   */
  readonly allowedNames: readonly string[];
  readonly allowedHosts: readonly string[];
  /** Whether a client's address must be in its certificate. */
  readonly checkAddress: boolean;
  /** Hosts for a self-signed certificate; null if the member does not create one. */
  readonly selfSigned: { readonly hosts: readonly string[]; readonly years: number } | null;
  /** Whether listeners with TLS also accept connections without it, while a cluster moves to TLS or back. */
  readonly allowPlaintext: boolean;
  readonly protocol: Protocol;
}

/** The URLs of one side's listeners, by the name of their flag. The side's main flag comes first, and messages name it. */
type UrlsByFlag = Readonly<Record<string, readonly HostUrl[]>>;

const LISTEN_FLAGS = {
  client: ["listen-client-urls", "listen-client-http-urls", "listen-metrics-urls"],
  peer: ["listen-peer-urls"],
} as const;

/**
 * Reads the flags for one side. Throws "configuration" if they contradict each other, or if they ask to keep callers out and do
 * not. Other flags that etcd ignores in this combination are ignored too, each with a warning.
 */
export function readTlsSettings(
  flags: MemberFlags,
  side: "client" | "peer",
  program: Program,
  warnings: string[],
): TlsSettings {
  const urls = Object.fromEntries(LISTEN_FLAGS[side].map((name) => [name, flags[name]]));
  const prefix = side === "peer" ? "peer-" : "";

  // A certificate without its key, or the reverse, is an error only if the member would use the pair. The peer certificate may be
  // used even without a TLS listener, because the member also presents it when it dials peers.
  const mustPairBeComplete = side === "peer" || allUrls(urls).some(isSecure);
  const pair = readPair(flags, prefix, mustPairBeComplete, warnings);
  const mustClientPairBeComplete = mustPairBeComplete && pair !== null;
  const clientPair = readPair(flags, `${prefix}client-`, mustClientPairBeComplete, warnings);
  // --client-cert-file is ignored without --cert-file, whereas --peer-client-cert-file also counts on its own.
  const isClientPairIgnored = side === "client" && pair === null;

  const wantsAutoTls = flags[`${prefix}auto-tls`];
  if (wantsAutoTls && pair !== null)
    warnings.push(`--${prefix}auto-tls is ignored: --${prefix}cert-file is given`);
  const isSelfSigned = wantsAutoTls && pair === null;

  const settings: TlsSettings = {
    side,
    pair,
    clientPair: isClientPairIgnored ? null : clientPair,
    ...readClientChecks(flags, side, isSelfSigned, warnings),
    checkAddress: side === "peer" && !flags["peer-skip-client-san-verification"],
    selfSigned: isSelfSigned
      ? {
          hosts: allUrls(urls).map((url) => withoutZone(url.hostname)),
          years: flags["self-signed-cert-validity"],
        }
      : null,
    allowPlaintext: flags[`${side}-allow-plaintext`],
    // Both sides read the same protocol flags, so only the client side reports their warnings.
    protocol: readProtocol(flags, side === "client" ? warnings : []),
  };
  rejectContradictions(settings, urls);
  warnOfPlaintext(settings, urls, warnings);
  const gap = findMissingCheck(flags, settings, urls);
  if (gap === null) return settings;
  // etcd starts with such flags, and its deployments must start after their image was replaced. A single member often has the
  // peer flags of a template, which do no harm while only this machine can reach its peer port.
  const isTolerated =
    program === "etcd" || (side === "peer" && allUrls(urls).every(isLocalPlaintext));
  if (!isTolerated) throwConfigError(gap);
  warnings.push(gap);
  return settings;
}

function isLocalPlaintext(url: HostUrl): boolean {
  return !isSecure(url) && /^(localhost|127(\.\d+){3}|\[::1\])$/.test(url.hostname);
}

function allUrls(urls: UrlsByFlag): HostUrl[] {
  return Object.values(urls).flat();
}

/** Returns the file that a flag names, or null if the flag is not set. */
function fileOfFlag(flags: MemberFlags, flag: FlagOf<string>): NamedFile | null {
  const path = flags[flag];
  return path === "" ? null : { flag, path };
}

/**
 * Returns the files of a certificate and its key, or null if neither is set. If only one is set, throws "configuration" if
 * `mustBeComplete` is true, and otherwise adds a warning and returns null.
 */
function readPair(
  flags: MemberFlags,
  prefix: `${"" | "peer-"}${"" | "client-"}`,
  mustBeComplete: boolean,
  warnings: string[],
): NamedPair | null {
  const [certificateFlag, keyFlag] = [`${prefix}cert-file`, `${prefix}key-file`] as const;
  const certificate = fileOfFlag(flags, certificateFlag);
  const key = fileOfFlag(flags, keyFlag);
  if (certificate !== null && key !== null) return { certificate, key };
  if (certificate === null && key === null) return null;
  const [given, missing] = key === null ? [certificateFlag, keyFlag] : [keyFlag, certificateFlag];
  if (mustBeComplete) throwConfigError(`--${given} needs --${missing}: add it`);
  warnings.push(`--${given} is ignored without --${missing}`);
  return null;
}

type ClientChecks = Pick<
  TlsSettings,
  "trusted" | "revocations" | "clientsMustProve" | "allowedNames" | "allowedHosts"
>;

/** Reads how the certificates of incoming connections are checked. With a self-signed certificate, none are checked. */
function readClientChecks(
  flags: MemberFlags,
  side: "client" | "peer",
  isSelfSigned: boolean,
  warnings: string[],
): ClientChecks {
  const prefix = side === "peer" ? "peer-" : "";
  const trusted = fileOfFlag(flags, `${prefix}trusted-ca-file`);
  const asksForCertificates = flags[`${prefix}client-cert-auth`] || trusted !== null;
  const [crlFlag, namesFlag, hostsFlag] = [
    `${side}-crl-file`,
    `${side}-cert-allowed-cn`,
    `${side}-cert-allowed-hostname`,
  ] as const;
  if (asksForCertificates && !isSelfSigned) {
    return {
      trusted,
      revocations: fileOfFlag(flags, crlFlag),
      clientsMustProve: true,
      allowedNames: flags[namesFlag],
      allowedHosts: flags[hostsFlag],
    };
  }
  if (flags[crlFlag] !== "") warnings.push(describeNeedOfCa(crlFlag, prefix));
  const none = { trusted: null, revocations: null, allowedNames: [], allowedHosts: [] };
  return { ...none, clientsMustProve: false };
}

function describeNeedOfCa(flag: string, prefix: string): string {
  return `--${flag} has no effect without client certificates: add --${prefix}trusted-ca-file`;
}

/** Returns why anyone can connect although a flag asks to admit only certain certificates, or null if that is not so. */
function findMissingCheck(
  flags: MemberFlags,
  { side, selfSigned, trusted, clientsMustProve }: TlsSettings,
  urls: UrlsByFlag,
): string | null {
  const prefix = side === "peer" ? "peer-" : "";
  const [authFlag, caFlag] = [`${prefix}client-cert-auth`, `${prefix}trusted-ca-file`] as const;
  const namesFlag = ([`${side}-cert-allowed-cn`, `${side}-cert-allowed-hostname`] as const).find(
    (flag) => flags[flag].length > 0,
  );
  if (selfSigned !== null && (flags[authFlag] || flags[caFlag] !== ""))
    return `--${prefix}auto-tls turns off --${authFlag} and --${caFlag}, so no certificate is checked: replace it with --${prefix}cert-file`;
  if (!clientsMustProve)
    return namesFlag === undefined ? null : describeNeedOfCa(namesFlag, prefix);
  const askingFlag = flags[authFlag] ? authFlag : namesFlag;
  // Settings that several members share often name a CA, which does no harm to one that only its own machine can reach.
  if (askingFlag === undefined && allUrls(urls).every(isLocalPlaintext)) return null;
  if (!allUrls(urls).some(isSecure))
    return `--${askingFlag ?? caFlag} has no effect, since no URL of --${Object.keys(urls)[0]} uses TLS: write https://, or remove the flag`;
  // A public CA issues a certificate for a name only to the owner of that name.
  if (trusted === null && namesFlag === undefined)
    return `--${authFlag} alone accepts a certificate from every public CA: add --${caFlag}`;
  return null;
}

function rejectContradictions(settings: TlsSettings, urls: UrlsByFlag): void {
  const { side, pair, selfSigned } = settings;
  const prefix = side === "peer" ? "peer-" : "";
  for (const [flag, urlsOfFlag] of Object.entries(urls)) {
    const secure = urlsOfFlag.find(isSecure);
    if (secure !== undefined && pair === null && selfSigned === null) {
      throwConfigError(
        `--${flag}: ${toPlainUrl(secure)} needs --${prefix}cert-file and --${prefix}key-file: add them, or --${prefix}auto-tls`,
      );
    }
  }
  if (settings.allowPlaintext && !allUrls(urls).some(isSecure)) {
    throwConfigError(
      `--${side}-allow-plaintext needs URLs with TLS, but no URL of --${Object.keys(urls)[0]} uses it: write https://, or remove the flag`,
    );
  }
  if (pair !== null && settings.allowedNames.length > 0 && settings.allowedHosts.length > 0)
    throwConfigError(
      `--${side}-cert-allowed-cn and --${side}-cert-allowed-hostname are mutually exclusive: remove one`,
    );
}

/** Warns of URLs that are served without TLS, although there is a certificate. */
function warnOfPlaintext(settings: TlsSettings, urls: UrlsByFlag, warnings: string[]): void {
  const prefix = settings.side === "peer" ? "peer-" : "";
  const plain = allUrls(urls).filter((url) => !isSecure(url));
  if (settings.pair !== null && plain.length > 0) {
    warnings.push(
      `${plain.map(toPlainUrl).join(", ")}: served without TLS, although --${prefix}cert-file is given`,
    );
  }
  if (settings.allowPlaintext) {
    const secure = allUrls(urls).filter(isSecure).map(toPlainUrl);
    const withoutCertificate = settings.clientsMustProve
      ? ", and then without a client certificate"
      : "";
    warnings.push(
      `--${settings.side}-allow-plaintext: ${secure.join(", ")} served without TLS as well${withoutCertificate}`,
    );
  }
}
