/**
 * Decides whether a connection to a member goes through an HTTP proxy. The rule is that of etcd's client, and so of Go:
 * `HTTPS_PROXY` applies with and without TLS, and `HTTP_PROXY` never applies. Loopback addresses and the hosts in `NO_PROXY`
 * bypass the proxy. The variables of grpc-js, `grpc_proxy` and `no_grpc_proxy`, override `HTTPS_PROXY` and `NO_PROXY`.
 */
import { BlockList, isIP } from "node:net";

export type Environment = Readonly<Record<string, string | undefined>>;

export interface Proxy {
  /** An IPv6 address is in brackets. */
  readonly host: string;
  readonly port: number;
  /** `name:password`; null if the proxy's URL has no user. */
  readonly login: string | null;
}

const LOOPBACK = "127.0.0.0/8,::1";

/**
 * Returns the proxy to use, or null for a direct connection. `host` is a name, or an address without brackets and zone. If
 * `useHttpsProxy`, an option of the client, is false, only `grpc_proxy` can name a proxy.
 */
export function proxyFor(
  host: string,
  port: number,
  environment: Environment,
  useHttpsProxy: boolean,
): Proxy | null {
  const firstSet = (...names: string[]): string =>
    names.map((name) => environment[name] ?? "").find((value) => value !== "") ?? "";
  const url = useHttpsProxy
    ? firstSet("grpc_proxy", "HTTPS_PROXY", "https_proxy")
    : firstSet("grpc_proxy");
  const lowerHost = host.toLowerCase();
  if (url === "" || lowerHost === "localhost") return null;
  const exceptions = `${LOOPBACK},${firstSet("no_grpc_proxy", "NO_PROXY", "no_proxy")}`.split(",");
  const isDirect = exceptions.some((entry) => matches(entry.trim().toLowerCase(), lowerHost, port));
  return isDirect ? null : parseProxy(url);
}

/** Parses a URL or `host:port`. Returns null for any other text, which Go ignores too. */
function parseProxy(text: string): Proxy | null {
  const withScheme = text.includes("://") ? text : `http://${text}`;
  if (!URL.canParse(withScheme)) return null;
  const { protocol, hostname, port, username, password } = new URL(withScheme);
  if (hostname === "") return null;
  const defaultPort = protocol === "https:" ? 443 : 80;
  const login = username === "" ? null : decode(`${username}:${password}`);
  return { host: hostname, port: port === "" ? defaultPort : Number(port), login };
}

function decode(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    // A percent sign that starts no escape stands for itself.
    return text;
  }
}

/**
 * Whether an entry of `NO_PROXY` matches. An entry is `*`, a network, or an address or a domain with an optional port. A domain
 * with a leading dot matches only its subdomains.
 */
function matches(entry: string, host: string, port: number): boolean {
  if (entry === "*") return true;
  const [, network, bits] = /^(.+)\/(\d+)$/.exec(entry) ?? [];
  if (network !== undefined) return isInNetwork(host, network, Number(bits));
  // Matches `[ipv6]:port` and `host:port`. An entry without a port is the pattern as a whole.
  const [, ipv6, otherHost, entryPort] = /^(?:\[(.+)\]|([^:]+)):(\d+)$/.exec(entry) ?? [];
  if (entryPort !== undefined && Number(entryPort) !== port) return false;
  const pattern = ipv6 ?? otherHost ?? entry;
  if (isIP(host) !== 0) return isInNetwork(host, pattern, null);
  const domain = pattern.replace(/^\*\./, ".");
  if (domain === "") return false;
  if (domain.startsWith(".")) return host.endsWith(domain);
  // `example.com` matches itself and `a.example.com`, but not `myexample.com`.
  return `.${host}`.endsWith(`.${domain}`);
}

/** `bits` is null for a single address. */
function isInNetwork(host: string, network: string, bits: number | null): boolean {
  const bitsMax = isIP(network) === 4 ? 32 : 128;
  if (isIP(host) === 0 || isIP(network) === 0 || (bits ?? 0) > bitsMax) return false;
  const list = new BlockList();
  list.addSubnet(network, bits ?? bitsMax, familyOf(network));
  return list.check(host, familyOf(host));
}

function familyOf(address: string): "ipv4" | "ipv6" {
  return isIP(address) === 4 ? "ipv4" : "ipv6";
}
