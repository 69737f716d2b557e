/** URLs that a member listens on or advertises, and the flags that list them. */
import { type HostUrl, isHttp, parseHostUrl, portOf } from "../../../src/base/urls.ts";
import { type Flag, map, splitList, text } from "../../../src/process/flag.ts";
import { throwConfigError } from "./flag.ts";

const PORT_MAX = 65_535;

/** Declares a flag with a list of URLs. As in etcd, an empty value leaves the default in place. */
export function urls(initial: string, help: string, parse = parseUrl): Flag<readonly HostUrl[]> {
  return map(text(initial, help), (given, { name }) =>
    splitList(given || initial).map((each) => parse(`--${name}`, each)),
  );
}

export function peerUrls(initial: string, help: string): Flag<readonly HostUrl[]> {
  return urls(initial, help, parsePeerUrl);
}

/** Makes a flag return its URLs as texts in a normalized spelling. See `toPlainUrl`. */
export function asPlainUrls(flag: Flag<readonly HostUrl[]>): Flag<readonly string[]> {
  return map(flag, (all) => all.map(toPlainUrl));
}

/**
 * Makes a flag return its URLs as the user wrote them. Use it only for URLs that clients read, and that no ID is computed from.
 */
export function asWrittenUrls(flag: Flag<readonly HostUrl[]>): Flag<readonly string[]> {
  return map(flag, (all) => [...new Set(all.map(toWrittenUrl))]);
}

/**
 * Parses a URL to listen on or to advertise: http and https need a port, unix and unixs (with TLS) a path. `where` names the
 * origin of the text, such as a flag, in error messages.
 */
export function parseUrl(where: string, text: string): HostUrl {
  const url = parseHostUrl(text);
  if (url === null)
    throwConfigError(`${where}: '${text}' is not a URL such as http://10.0.0.1:2379`);
  if (isUnix(url)) {
    if (socketPath(url) === "")
      throwConfigError(`${where}: '${text}' must name the path of a socket`);
    return url;
  }
  if (!isHttp(url.protocol))
    throwConfigError(`${where}: '${text}' must start with http://, https://, unix:// or unixs://`);
  const flaw = flawOf(url);
  if (flaw !== null) throwConfigError(`${where}: '${text}' ${flaw}`);
  return url;
}

/** Returns why this http or https URL cannot be a member's URL, or null if it is valid. */
export function flawOf(url: HostUrl): string | null {
  if (url.path !== "" && url.path !== "/") return "must not have a path";
  if (url.hostname === "") return "must name a host, such as 0.0.0.0 to listen on all addresses";
  if (url.port === "") return "must name a port";
  return portOf(url) > PORT_MAX ? `must name a port up to ${PORT_MAX}` : null;
}

/** Parses a peer URL. Unix sockets are rejected, since members on the same machine would fail together. */
export function parsePeerUrl(where: string, text: string): HostUrl {
  const url = parseUrl(where, text);
  if (isUnix(url)) throwConfigError(`${where}: '${text}' must start with http:// or https://`);
  return url;
}

export function isUnix(url: HostUrl): boolean {
  return url.protocol === "unix:" || url.protocol === "unixs:";
}

export function isSecure(url: HostUrl): boolean {
  return url.protocol === "https:" || url.protocol === "unixs:";
}

/**
 * Returns the path of a Unix socket. As in etcd, `unix:///run/q.sock` is absolute, and `unix://q.sock` is relative to the working
 * directory.
 */
export function socketPath(url: HostUrl): string {
  const path = `${url.host}${url.path}`;
  try {
    return decodeURIComponent(path);
  } catch {
    // Bytes that are not UTF-8 stay escaped.
    return path;
  }
}

/**
 * Returns the URL in a normalized spelling, without a slash at the end. The first members of a cluster compute their IDs from
 * this text.
 */
export function toPlainUrl(url: HostUrl): string {
  return isUnix(url) ? toWrittenUrl(url) : `${url.protocol}//${url.hostname}:${portOf(url)}`;
}

/** Returns the URL as etcd lists it, which keeps the capital letters in its host. */
export function toWrittenUrl(url: HostUrl): string {
  const address = `${url.host}${isUnix(url) ? url.path : ""}`.toWellFormed();
  // Everything but visible ASCII characters is percent-encoded.
  return `${url.protocol}//${address.replaceAll(/[^!-~]+/g, encodeURIComponent)}`;
}
