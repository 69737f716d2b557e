/** How grpc-js reaches an endpoint: its address, the proxy, and the options without which it would not behave as Go does. */
import { type ChannelOptions, experimental } from "@grpc/grpc-js";
import { dialHost } from "../base/urls.ts";
import { ClientError } from "./error.ts";
import { proxyFor } from "./proxy.ts";
import { DIRECT, grpcTarget } from "./resolver.ts";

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
const UNIX = /^unix(s?):(?:\/\/)?(.+)$/;
const TCP = /^(?:https?:\/\/)?(\[[\da-fA-F:.]+(?:%[\w.~-]+)?\]|[\w.-]+|(?=:))(?::(\d{1,5}))?\/?$/;

/**
 * Parses `host`, `host:port`, `:port`, `http://…`, `https://…`, `unix://path` or `unixs://path`. Throws a "configuration" error
 * for any other.
 */
export function routeTo(endpoint: string, useHttpsProxy: boolean): Route {
  const [, withTls, path] = UNIX.exec(endpoint) ?? [];
  if (path !== undefined) return routeToSocket(path, withTls === "s");
  const [, written, digits] = TCP.exec(endpoint) ?? [];
  if (written === undefined) {
    const message = `'${endpoint}' is not an endpoint: use host:port or a URL`;
    throw new ClientError("configuration", message);
  }
  const secure = namesTls(endpoint);
  const [host, port] = [written === "" ? "localhost" : written, Number(digits ?? DEFAULT_PORT)];
  const address = grpcTarget(experimental, host, port);
  // A zone only has a meaning on this machine.
  const proxy = host.includes("%")
    ? null
    : proxyFor(dialHost(host), port, process.env, useHttpsProxy);
  if (proxy === null) return { address, options: DIRECT, secure, proxy };
  // What grpc-js sets when it finds a proxy by its own rule.
  const options = {
    ...DIRECT,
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

/** Whether the endpoint's scheme asks for TLS; null if it has no scheme. */
export function namesTls(endpoint: string): boolean | null {
  const [, withTls] = UNIX.exec(endpoint) ?? /^http(s?):\/\//.exec(endpoint) ?? [];
  return withTls === undefined ? null : withTls === "s";
}

/** As in etcd, the certificate is for the name of the socket's file, without what follows a colon. */
function routeToSocket(path: string, secure: boolean): Route {
  const name = path.slice(path.lastIndexOf("/") + 1).replace(/:.*/, "");
  const named = secure ? { "grpc.ssl_target_name_override": name } : {};
  return { address: `unix:${path}`, options: { ...DIRECT, ...named }, secure, proxy: null };
}
