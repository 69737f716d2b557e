import { assertDefined } from "./assert.ts";

/**
 * The URL without `http://` or `https://`. Used to compare member URLs while a cluster moves to TLS or back. Other schemes stay.
 */
export function withoutScheme(url: string): string {
  return url.replace(/^https?:\/\//, "");
}

/** The parts of a URL that the members use. */
export type HostUrl = Readonly<
  Pick<URL, "protocol" | "hostname" | "host" | "port" | "pathname" | "search" | "href">
>;

/** Before and after the zone of an IPv6 address, as RFC 6874 writes it: `http://[fe80::1%25eth0]:2379`. */
const ZONE = /^(https?:\/\/\[[\da-f:.]+)%25([\w.~-]+)(\].*)$/i;

/** Parses a URL; null if it is not one. Unlike `URL`, accepts an IPv6 address with a zone, as Go does. */
export function parseHostUrl(text: string): HostUrl | null {
  const [, before, zone, after] = ZONE.exec(text) ?? [];
  const plain = zone === undefined ? text : `${before}${after}`;
  if (!URL.canParse(plain)) return null;
  const url = new URL(plain);
  if (zone === undefined) return url;
  const { protocol, port, pathname, search } = url;
  const withZone = (part: string): string => part.replace("]", `%25${zone}]`);
  return {
    protocol,
    port,
    pathname,
    search,
    hostname: withZone(url.hostname),
    host: withZone(url.host),
    href: withZone(url.href),
  };
}

/** Like `parseHostUrl`, for a text that was checked before. Throws if it is not a URL. */
export function hostUrl(text: string): HostUrl {
  return assertDefined(parseHostUrl(text), `${text} is a URL`);
}

/** A host or URL without the zone of its IPv6 address, which only has a meaning on one machine. */
export function withoutZone(host: string): string {
  return host.replace(/%[^\]]*/, "");
}

/** A name may end with a dot, but not in a TLS handshake (RFC 6066 section 3): Go's servers reject that. */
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
