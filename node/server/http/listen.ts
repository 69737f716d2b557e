/** Opens a member's listening sockets for the URLs of a flag such as `--listen-client-urls`. */
import { lookup } from "node:dns/promises";
import { rmSync, statSync } from "node:fs";
import { QuorateError } from "../../../src/base/errors.ts";
import { dialHost, type HostUrl, portOf } from "../../../src/base/urls.ts";
import type { ListenAddress } from "../../../src/grpc/accept.ts";
import type { GrpcServer } from "../../../src/grpc/server.ts";
import { TooEarlyError } from "../../replica/storage/too-early.ts";
import type { Config } from "../../base/config/config.ts";
import { isSecure, isUnix, socketPath } from "../../base/config/urls.ts";
import type { Credentials } from "../../base/tls/credentials.ts";

interface Listener {
  readonly url: HostUrl;
  /** The host and port, or the path of a Unix socket. */
  readonly label: string;
  /** Whether it listens on all addresses of the machine. */
  readonly isWildcard: boolean;
  /** Whether a URL with TLS names this address. */
  secure: boolean;
  /** Whether a URL without TLS names this address. */
  plain: boolean;
}

type Listen = (at: ListenAddress) => Promise<unknown>;

/** Each of these hosts means all addresses, both IPv4 and IPv6, as it does in Go and therefore in etcd. */
const ALL_ADDRESSES: ReadonlySet<string> = new Set(["0.0.0.0", "::"]);
/** Error codes that mean that the machine does not have the address, or has no IPv6. */
const NO_SUCH_ADDRESS_CODES: ReadonlySet<string> = new Set([
  "EADDRNOTAVAIL",
  "EAFNOSUPPORT",
  "EINVAL",
]);
/** Error codes that mean that the system, or a sandbox, has no SO_REUSEPORT that Node can use. */
const NO_REUSE_PORT_CODES: ReadonlySet<string> = new Set(["ENOTSUP", "ENOPROTOOPT"]);

/**
 * Listens on all URLs. An address with both an http and an https URL accepts both TLS and plaintext, so that clients can be moved
 * to TLS one by one. If the TLS settings allow plaintext, every https URL accepts both. Rejects with a `TooEarlyError` if an
 * address is in use, or if the machine does not have it.
 */
export async function listenAll(
  server: GrpcServer,
  flag: string,
  urls: readonly HostUrl[],
  credentials: Credentials,
  { reusePort }: Pick<Config, "reusePort">,
): Promise<void> {
  for (const { url, label, isWildcard, secure, plain } of listenersOf(urls)) {
    const allowPlaintext = plain || credentials.settings.allowPlaintext;
    const listenExclusively: Listen = async (at) =>
      await server.listen(at, secure ? credentials.listenerOptions(server, allowPlaintext) : null);
    const listen =
      reusePort === true && !isUnix(url) ? withReusePort(listenExclusively) : listenExclusively;
    try {
      if (isUnix(url)) {
        removeSocket(label);
        await listen({ path: label });
      } else if (isWildcard) await listenOnWildcard(url, listen);
      else await listenOnHost(url, listen);
    } catch (error) {
      if (error instanceof QuorateError) throw error;
      const code = codeOf(error);
      const remedy =
        code === "EADDRINUSE"
          ? "choose another address, or stop the process that uses it"
          : "start again once this machine can use that address, or choose another";
      throw new TooEarlyError(`--${flag}: cannot listen on ${label} (${code}): ${remedy}`, error);
    }
  }
}

/** Makes `listen` share its port with other processes (SO_REUSEPORT), if the system supports that. */
function withReusePort(listen: Listen): Listen {
  return async (at) => {
    try {
      return await listen({ ...at, reusePort: true });
    } catch (error) {
      if (!NO_REUSE_PORT_CODES.has(codeOf(error))) throw error;
      return await listen(at);
    }
  };
}

/**
 * Returns one listener for each address. Listeners on all addresses come last, so that they can fall back to IPv4 if another URL
 * has taken the port on an IPv6 address.
 */
function listenersOf(urls: readonly HostUrl[]): Listener[] {
  const listeners = new Map<string, Listener>();
  for (const url of urls) {
    const host = dialHost(url.hostname);
    const isWildcard = ALL_ADDRESSES.has(host);
    const label = isUnix(url) ? socketPath(url) : `${host}:${portOf(url)}`;
    const key = isWildcard ? `*:${portOf(url)}` : label;
    const listener = listeners.getOrInsert(key, {
      url,
      label,
      isWildcard,
      secure: false,
      plain: false,
    });
    if (isSecure(url)) listener.secure = true;
    else listener.plain = true;
  }
  return [...listeners.values()].toSorted((a, b) => Number(a.isWildcard) - Number(b.isWildcard));
}

async function listenOnWildcard(url: HostUrl, listen: Listen): Promise<void> {
  const port = portOf(url);
  try {
    await listen({ port });
  } catch (error) {
    // Try IPv4 alone, because the port may be in use for only one IPv6 address, as with `http://[::1]:2379,http://0.0.0.0:2379`.
    if (codeOf(error) !== "EADDRINUSE" || url.hostname !== "0.0.0.0") throw error;
    await listen({ host: url.hostname, port });
  }
}

/**
 * Listens on each address of a name: `localhost` often means both 127.0.0.1 and ::1, and clients use either. Skips the addresses
 * that this machine does not have, and fails if it has none of them.
 */
async function listenOnHost(url: HostUrl, listen: Listen): Promise<void> {
  const found = await lookup(dialHost(url.hostname), { all: true });
  const addresses = new Set(found.map(({ address }) => address));
  const noSuchAddressErrors: unknown[] = [];
  for (const address of addresses) {
    try {
      await listen({ host: address, port: portOf(url) });
    } catch (error) {
      if (!NO_SUCH_ADDRESS_CODES.has(codeOf(error))) throw error;
      noSuchAddressErrors.push(error);
    }
  }
  if (noSuchAddressErrors.length === addresses.size) throw noSuchAddressErrors[0];
}

function codeOf(error: unknown): string {
  return error instanceof Error && "code" in error ? String(error.code) : String(error);
}

/** Removes the Unix socket that a killed process has left. Other files stay. */
function removeSocket(path: string): void {
  try {
    if (statSync(path).isSocket()) rmSync(path);
  } catch {
    // There is none.
  }
}
