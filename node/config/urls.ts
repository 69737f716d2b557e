/** URLs that a member listens on or advertises, and the flags that list them. */
import { type HostUrl, parseHostUrl } from "../../src/base/urls.ts";
import { type Flag, map, splitList, text } from "../../src/process/flag.ts";
import { throwConfigError } from "./flag.ts";

/** As in etcd, an empty value leaves the default in place. */
export function urls(initial: string, help: string, parse = parseUrl): Flag<readonly HostUrl[]> {
  return map(text(initial, help), (given, { name }) =>
    splitList(given || initial).map((each) => parse(`--${name}`, each)),
  );
}

export function peerUrls(initial: string, help: string): Flag<readonly HostUrl[]> {
  return urls(initial, help, parsePeerUrl);
}

export function plain(flag: Flag<readonly HostUrl[]>): Flag<readonly string[]> {
  return map(flag, (all) => all.map(toPlainUrl));
}

/** Parses a URL to listen on or to advertise: http and https need a port, unix and unixs (with TLS) a path. */
export function parseUrl(where: string, text: string): HostUrl {
  const url = parseHostUrl(text);
  if (url === null)
    throwConfigError(`${where}: '${text}' is not a URL such as http://10.0.0.1:2379`);
  if (isUnix(url)) {
    if (socketPath(url) === "")
      throwConfigError(`${where}: '${text}' must name the path of a socket`);
    return url;
  }
  if (url.protocol !== "http:" && url.protocol !== "https:")
    throwConfigError(`${where}: '${text}' must start with http://, https://, unix:// or unixs://`);
  if (url.pathname !== "/" || url.search !== "")
    throwConfigError(`${where}: '${text}' must not have a path`);
  if (!/:\d+\/?$/.test(text)) throwConfigError(`${where}: '${text}' must name a port`);
  return url;
}

/** Peers connect over TCP only, since members on the same machine would fail together. */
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

/** `unix:///run/q.sock` is absolute, `unix://q.sock` relative to the working directory, as in etcd. */
export function socketPath(url: HostUrl): string {
  return `${url.host}${url.pathname}`;
}

/** `URL` drops the default port of a scheme. */
export function portOf(url: HostUrl): number {
  if (url.port !== "") return Number(url.port);
  return url.protocol === "https:" ? 443 : 80;
}

/** Without a slash at the end, as users and etcd write URLs. */
export function toPlainUrl(url: HostUrl): string {
  return isUnix(url) ? url.href : `${url.protocol}//${url.hostname}:${portOf(url)}`;
}
