/** Tells grpc-js how to reach an endpoint: the address, the proxy, and the options that make grpc-js behave like Go's client. */
import { type ChannelOptions, experimental } from "@grpc/grpc-js";
import { dialHost, parseHostUrl } from "../base/urls.ts";
import { ClientError } from "./error.ts";
import { proxyFor } from "./proxy.ts";
import { DIRECT, grpcTarget, optionsFor } from "./resolver.ts";

export interface Route {
  /** The address for grpc-js. */
  readonly address: string;
  readonly options: ChannelOptions;
  /** Null if the endpoint does not say: then the client's options decide. */
  readonly secure: boolean | null;
  /** `host:port`; null for a direct connection. */
  readonly proxy: string | null;
}

const DEFAULT_PORT = 2379;
/** The groups are the `s` of `unixs`, which asks for TLS, and the path of the socket. */
const UNIX = /^unix(s?):(?:\/\/)?(.+)$/;
/** An endpoint without a scheme may contain only a host and a port. */
const BARE = /^[\w.:%[\]~-]+\/?$/;
/** A valid host. This is stricter than a URL, which allows characters such as the comma that no DNS name has. */
const HOST = /^(?:\[.+\]|[\w.-]+)$/;

/**
 * Parses `host`, `host:port`, `:port`, `http://…`, `https://…`, `unix://path` or `unixs://path`. Throws a "configuration" error
 * for any other.
 */
export function routeTo(endpoint: string, useHttpsProxy: boolean): Route {
  const [, schemeSuffix, socketPath] = UNIX.exec(endpoint) ?? [];
  if (socketPath !== undefined) return routeToSocket(socketPath, schemeSuffix === "s");
  const found = hostAndPort(endpoint);
  if (found === null) {
    const message = `'${endpoint}' is not an endpoint: use host:port or a URL`;
    throw new ClientError("configuration", message);
  }
  const secure = namesTls(endpoint);
  const { host, port } = found;
  const address = grpcTarget(experimental, host, port);
  // An IPv6 address with a zone, such as fe80::1%eth0, has a meaning only on this machine, so it bypasses the proxy.
  const proxy = host.includes("%")
    ? null
    : proxyFor(dialHost(host), port, process.env, useHttpsProxy);
  if (proxy === null) return { address, options: optionsFor(host, port), secure, proxy };
  // grpc-js connects to the proxy, and asks it for a tunnel to the endpoint. These are the options that grpc-js itself would set.
  const options = {
    ...optionsFor(host, port),
    "grpc.default_authority": `${host}:${port}`,
    "grpc.http_connect_target": address,
    ...(proxy.login === null ? {} : { "grpc.http_connect_creds": proxy.login }),
  };
  return {
    address: grpcTarget(experimental, proxy.host, proxy.port),
    options,
    secure,
    proxy: `${proxy.host}:${proxy.port}`,
  };
}

/** Parses `host`, `host:port`, `:port` or an HTTP URL. Returns null for other text. As in etcd, a URL's path is ignored. */
export function hostAndPort(endpoint: string): { host: string; port: number } | null {
  const [scheme = ""] = /^https?:\/\//i.exec(endpoint) ?? [];
  const rest = endpoint.slice(scheme.length).replace(/^:/, "localhost:");
  if (scheme === "" && !BARE.test(rest)) return null;
  // A URL must escape the `%` before the zone of an IPv6 address, so `[fe80::1%eth0]` becomes `[fe80::1%25eth0]`.
  const escaped = rest.replace(/^(\[[^%\]]*)%(?!25[^\]])/, "$1%25");
  const url = parseHostUrl(`http://${escaped}`);
  if (url === null || !HOST.test(url.hostname)) return null;
  return { host: url.hostname, port: Number(url.port || DEFAULT_PORT) };
}

/** Whether the endpoint's scheme asks for TLS; null if it has no scheme. */
export function namesTls(endpoint: string): boolean | null {
  const [, schemeSuffix] =
    UNIX.exec(endpoint) ?? /^http(s?):\/\//.exec(endpoint.toLowerCase()) ?? [];
  return schemeSuffix === undefined ? null : schemeSuffix === "s";
}

/**
 * Returns the route to a Unix socket. As in etcd, the server's certificate must be valid for the socket's file name up to the
 * first colon: for `/run/localhost:2379`, that is `localhost`.
 */
function routeToSocket(path: string, secure: boolean): Route {
  const name = path.slice(path.lastIndexOf("/") + 1).replace(/:.*/, "");
  const tlsOptions = secure ? { "grpc.ssl_target_name_override": name } : {};
  return { address: `unix:${path}`, options: { ...DIRECT, ...tlsOptions }, secure, proxy: null };
}
