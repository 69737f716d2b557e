/** Checks the Host (--host-whitelist), the Origin (--cors), and the path of HTTP requests, and writes the CORS headers. */
import { isIP } from "node:net";
import { posix } from "node:path";
import { dialHost, parseHostUrl } from "../../../../src/base/urls.ts";
import type { HttpHead, HttpResponse } from "../../../../src/grpc/service.ts";

export interface AccessOptions {
  /** `*` allows every host, and so does an empty list. */
  readonly hostWhitelist: readonly string[];
  /** `*` allows every origin. */
  readonly corsOrigins: readonly string[];
  readonly advertiseClientUrls: readonly string[];
}

/** etcd's answer to a client that presents a certificate, because the gateway does not authenticate by certificates. */
const CERTIFICATE_IGNORED: HttpResponse = {
  status: 400,
  headers: { "content-type": "text/plain; charset=utf-8" },
  body: "CommonName of client sending a request against gateway will be ignored and not used as expected\n",
};

const CORS_HEADERS = {
  "access-control-allow-headers": "accept, content-type, authorization",
  "access-control-allow-methods": "POST, GET, OPTIONS, PUT, DELETE",
} as const;
const PLAIN_TEXT_HEADERS = { "content-type": "text/plain; charset=utf-8" } as const;

export class Access {
  readonly #hosts: ReadonlySet<string>;
  readonly #origins: ReadonlySet<string>;
  /** The host names that are known to belong to this member, in lowercase. */
  readonly #ownNames: ReadonlySet<string>;
  readonly #usesCertificates: () => boolean;

  /**
   * `usesCertificates` returns whether gRPC clients are authenticated by their certificates now. The gateway does not do that.
   */
  constructor(options: AccessOptions, usesCertificates: () => boolean) {
    this.#usesCertificates = usesCertificates;
    this.#hosts = new Set(options.hostWhitelist);
    this.#origins = new Set(options.corsOrigins);
    const advertised = options.advertiseClientUrls.flatMap(
      (url) => parseHostUrl(url)?.hostname ?? [],
    );
    const listed = options.hostWhitelist.filter((name) => name !== "*");
    this.#ownNames = new Set(
      ["localhost", ...advertised, ...listed].map((name) => name.toLowerCase()),
    );
  }

  /** Returns the response to a request that must not reach a route: an error, a CORS preflight, or a redirect. Otherwise null. */
  findEarlyResponse(head: HttpHead): HttpResponse | null {
    const host = hostOf(head);
    if (!head.secure && !this.#isAllowedHost(host)) {
      return { status: 421, headers: PLAIN_TEXT_HEADERS, body: describeForbiddenHost(host) };
    }
    // Leaving out the CORS headers is not enough: a browser opens a WebSocket, or sends a simple POST, without asking first.
    const origin = head.headers.get("origin");
    if (origin !== undefined && !this.#allowsOrigin(origin) && !this.#isOwnOrigin(origin, head))
      return { status: 403, headers: PLAIN_TEXT_HEADERS, body: describeForbiddenOrigin(origin) };
    const commonName = head.certificate?.subject.CN ?? "";
    if (commonName.length > 0 && isGatewayPath(head.target) && this.#usesCertificates())
      return CERTIFICATE_IGNORED;
    if (head.method === "OPTIONS") return { status: 200, headers: this.headers(head), body: "" };
    const location = cleanTarget(head.target);
    if (location === null) return null;
    return { status: 307, headers: { ...this.headers(head), location }, body: "" };
  }

  /** CORS headers of the response. */
  headers(head: HttpHead): Readonly<Record<string, string>> {
    if (this.#origins.has("*")) return { ...CORS_HEADERS, "access-control-allow-origin": "*" };
    const origin = head.headers.get("origin") ?? "";
    if (!this.#allowsOrigin(origin)) return {};
    return { ...CORS_HEADERS, "access-control-allow-origin": origin, vary: "Origin" };
  }

  #allowsOrigin(origin: string): boolean {
    return this.#origins.has("*") || this.#origins.has(origin);
  }

  /**
   * Whether the origin is the member itself, as many WebSocket libraries say. Without TLS, the name must be known, because any
   * site can resolve its own name to this member (DNS rebinding). The scheme does not count, since a proxy may have ended TLS.
   */
  #isOwnOrigin(origin: string, { headers, secure }: HttpHead): boolean {
    const page = URL.parse(origin);
    if (page === null || page.host === "") return false;
    const target = URL.parse(`${page.protocol}//${headers.get("host") ?? ""}`);
    if (target?.host !== page.host) return false;
    return secure || isIP(dialHost(page.hostname)) !== 0 || this.#ownNames.has(page.hostname);
  }

  /**
   * Protects against DNS rebinding: the Host header of such a request names the attacker's host. Requests over TLS need no check,
   * because a browser would reject the member's certificate for that host.
   */
  #isAllowedHost(host: string): boolean {
    return this.#hosts.size === 0 || this.#hosts.has("*") || this.#hosts.has(host);
  }
}

export function isGatewayPath(target: string): boolean {
  return target.startsWith("/v3/") || target.startsWith("/v3beta/");
}

/** Splits a request target into the path and the query, without the `?`. */
export function splitTarget(target: string): readonly [string, string] {
  const at = target.indexOf("?");
  return at < 0 ? [target, ""] : [target.slice(0, at), target.slice(at + 1)];
}

/**
 * Returns the target without `//`, `.`, and `..` in its path, or null if the path is already clean. etcd redirects such requests,
 * which clients send if their endpoint ends with a slash.
 */
function cleanTarget(target: string): string | null {
  const [path] = splitTarget(target);
  // Only a path that contains `//` or `/.` can need cleaning.
  if (!path.startsWith("/") || !/\/[/.]/.test(path)) return null;
  const clean = posix.normalize(path);
  // Backslashes are escaped, because browsers read `/\` as the start of another host's name.
  return clean === path ? null : clean.replaceAll("\\", "%5C") + target.slice(path.length);
}

/** Returns the Host header without the port, and without the brackets of an IPv6 address: `[::1]:2379` becomes `::1`. */
function hostOf({ headers }: HttpHead): string {
  const named = headers.get("host") ?? "";
  return named.replace(/:\d*$/, "").replace(/^\[(.*)\]$/, "$1");
}

function describeForbiddenOrigin(origin: string): string {
  return `the Origin header names ${JSON.stringify(origin)}, whose pages may not use this member: add it to --cors\n`;
}

function describeForbiddenHost(host: string): string {
  return `the Host header names ${JSON.stringify(host)}, which is no allowed host: use TLS, or add it to --host-whitelist\n`;
}
