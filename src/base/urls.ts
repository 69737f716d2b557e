/** Parses and compares the URLs of members by the rules of Go, as etcd does. */
import { assertDefined } from "./assert.ts";

/**
 * The URL without `http://` or `https://`. Used to compare member URLs while a cluster moves to TLS or back. Other schemes stay.
 */
export function withoutScheme(url: string): string {
  return url.replace(/^https?:\/\//, "");
}

/** The parts of a URL that the members use. Like Go's dialer, they ignore a user, a query and a fragment. */
export interface HostUrl {
  /** In lower case, with its colon. */
  readonly protocol: string;
  /** In one spelling (`normalName`). An IPv6 address has brackets, and its zone follows `%25`. */
  readonly hostname: string;
  /** Digits; empty if the URL names no port. */
  readonly port: string;
  /** Host and port as they were written. */
  readonly host: string;
  /** With its escapes; empty if there is none. */
  readonly path: string;
}

/** Splits a URL. Captures the scheme, the user, the host with its port, the path, and the fragment, and skips the query. */
const URL_PARTS =
  /^([a-z][a-z\d+.-]*:)(?:\/\/(?:([^/?#]*)@)?([^/?#@]*))?(\/[^?#]*)?(?:\?[^#]*)?(#.*)?$/is;
/** The characters that Go allows before the `@`. */
const USER = /^[\w.:~!$&'()*+,;=%@-]*$/;
/** The characters that Go allows in a host name. Only a percent sign and bytes outside ASCII may be escaped. */
const HOST_NAME = /^(?:[\w.~!$&'()*+,;=:<>"\u0080-\uffff-]|%25|%[89a-f][\da-f])*$/i;
/** RFC 6874 writes a zone as in `[fe80::1%25eth0]`. */
const IPV6 = /^\[([\da-f:.]+)(%25(?:[\w.~!$&'()*+,;=:<>"\u0080-\uffff-]|%2[05])+)?\]$/i;
const BAD_ESCAPE = /%(?![\da-f]{2})/i;
const CONTROL_CHARACTER = /[^ -~\u0080-\uffff]/;

/**
 * Parses a URL by the rules of Go's net/url, and returns null if the text is not a URL. Unlike a browser, Go allows a name that
 * ends in a number, and an IPv6 address with a zone. URLs that only a browser parses are accepted too, as in earlier releases.
 */
export function parseHostUrl(text: string): HostUrl | null {
  return parseAsGo(text.trim()) ?? parseAsBrowser(text.trim());
}

function parseAsGo(text: string): HostUrl | null {
  const [, scheme, user = "", host = "", path = "", fragment = ""] = URL_PARTS.exec(text) ?? [];
  if (scheme === undefined || CONTROL_CHARACTER.test(text) || !USER.test(user)) return null;
  if ([user, path, fragment].some((part) => BAD_ESCAPE.test(part))) return null;
  const protocol = scheme.toLowerCase();
  const [, name = host, port = ""] = /^(.*):(\d*)$/s.exec(host) ?? [];
  const isIpv6 = name.startsWith("[");
  // Outside brackets, a name may contain a colon only if a port follows it, and only in schemes other than HTTP and HTTPS.
  const lacksPort = name === host;
  if (!isIpv6 && name.includes(":") && (lacksPort || isHttp(protocol))) return null;
  // `http:/host` and `http:///host` are left to `parseAsBrowser`, which finds a host in them.
  if (host === "" && isHttp(protocol)) return null;
  const hostname = isIpv6 ? normalAddress(name) : normalName(name);
  return hostname === null ? null : { protocol, hostname, port, host, path };
}

function parseAsBrowser(text: string): HostUrl | null {
  if (!URL.canParse(text)) return null;
  const { protocol, hostname, port: nonDefaultPort, pathname } = new URL(text);
  // As in earlier releases, an HTTP or HTTPS URL is accepted here only if it ends with a port. The port is read from the text,
  // because `URL` drops a scheme's default port.
  const portAtEnd = isHttp(protocol) ? /:(\d+)\/?$/.exec(text)?.[1] : "";
  if (portAtEnd === undefined) return null;
  const port = nonDefaultPort || portAtEnd;
  const host = port === "" ? hostname : `${hostname}:${port}`;
  return { protocol, hostname, port, host, path: pathname };
}

/**
 * Returns the host name as `URL` spells it, or in lower case if `URL` cannot parse it. Returns null for an invalid name. The IDs
 * of members are hashes of this text, so the spelling must never change.
 */
function normalName(name: string): string | null {
  if (!HOST_NAME.test(name)) return null;
  return URL.canParse(`http://${name}`) && !name.includes(":")
    ? new URL(`http://${name}`).hostname
    : name.toLowerCase();
}

/**
 * Returns an IPv6 address in brackets as `URL` spells it, with its zone, which `URL` cannot parse. Returns null if it is invalid.
 */
function normalAddress(name: string): string | null {
  const [, address = "", zone = ""] = IPV6.exec(name) ?? [];
  if (!URL.canParse(`http://[${address}]`)) return null;
  const withoutClosingBracket = new URL(`http://[${address}]`).hostname.slice(0, -1);
  return `${withoutClosingBracket}${zone}]`;
}

export function isHttp(protocol: string): boolean {
  return protocol === "http:" || protocol === "https:";
}

/** Returns the URL's port, or the default port of its scheme if it names none. */
export function portOf(url: HostUrl): number {
  if (url.port !== "") return Number(url.port);
  return url.protocol === "https:" ? 443 : 80;
}

/**
 * Whether two URLs differ at most in their spelling. Host names are not resolved; node/server/discovery/same-place.ts does that.
 */
export function isSameUrl(one: string, other: string): boolean {
  if (one === other) return true;
  const [a, b] = [parseHostUrl(one), parseHostUrl(other)];
  if (a === null || b === null || a.protocol !== b.protocol) return false;
  if (!isHttp(a.protocol)) return a.host === b.host && a.path === b.path;
  return asIpv6(a.hostname) === asIpv6(b.hostname) && portOf(a) === portOf(b);
}

/** Spells an IPv4 address as IPv6, so that 10.0.0.1 equals `[::ffff:10.0.0.1]`, as in Go. */
function asIpv6(hostname: string): string {
  return normalAddress(`[::ffff:${hostname}]`) ?? hostname;
}

/** Like `parseHostUrl`, for a text that was checked before. Throws if it is not a URL. */
export function hostUrl(text: string): HostUrl {
  return assertDefined(parseHostUrl(text), `${text} is a URL`);
}

/** A host or URL without the zone of its IPv6 address, which only has a meaning on one machine. */
export function withoutZone(host: string): string {
  return host.replace(/%[^\]]*/, "");
}

/** Removes the dot at the end of a name. A TLS handshake must not have it (RFC 6066 section 3), and Go's servers reject it. */
export function withoutLastDot(host: string): string {
  return host.replace(/\.(?=(?::\d+)?$)/, "");
}

/** The name or address to connect to: `fe80::1%eth0` for the host name `[fe80::1%25eth0]` of a URL. */
export function dialHost(hostname: string): string {
  return hostname.replace(/^\[(.*)\]$/, "$1").replace(/%25(?=.)/, "%");
}

/** The host of a client's address, whose port differs for each connection. */
export function withoutPort(address: string): string {
  return address.replace(/:\d+$/, "");
}
