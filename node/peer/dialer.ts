/**
 * Connects to other members, with TLS if their URL says so. Never through a proxy: variables that are set for downloads must not
 * cost a cluster its quorum.
 */
import { connect as connectTcp, type Socket } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import type { ChannelCredentials, Client } from "@grpc/grpc-js";
import { dialHost, hostUrl, parseHostUrl, portOf } from "../../src/base/urls.ts";
import { addressesOf } from "../../src/client/lookups.ts";
import { grpcTarget, LOCATE, type Locate, optionsFor } from "../../src/client/resolver.ts";
import { flawOf, isSecure, toWrittenUrl } from "../config/urls.ts";
import type { Credentials } from "../tls/credentials.ts";
import { grpcJs } from "./grpc-js.ts";

/**
 * Creates a client for the first of a member's peer URLs. It drops a connection that is silent for four seconds. A client for a
 * snapshot waits longer. One for a transfer that cannot be resumed never gives up: the transfer has a deadline of its own.
 */
export type PeerDialer = (peerUrls: readonly string[], use?: keyof typeof KEEPALIVES) => Client;

/**
 * Connects to the first of a member's peer URLs, for HTTP/2. The TLS handshake is complete when this resolves. Once the name is
 * looked up, it fails after two seconds without a connection, or ten without a handshake.
 */
export type PeerConnector = (peerUrls: readonly string[]) => Promise<Socket>;

export const RETRY_FIRST_MS = 50;
export const RETRY_MAX_MS = 1_000;
/** Short, because packets to the old address of a moved member get no answer, while its name leads to the new one. */
const CONNECT_MS_MAX = 2_000;
/** The head start of each address of a name over the next, as in Go. */
const NEXT_ADDRESS_MS = 300;

const PEER_CHANNEL_OPTIONS: Readonly<Record<string, number>> = {
  "grpc.initial_reconnect_backoff_ms": RETRY_FIRST_MS,
  "grpc.min_reconnect_backoff_ms": RETRY_FIRST_MS,
  "grpc.max_reconnect_backoff_ms": RETRY_MAX_MS,
  "grpc.max_receive_message_length": -1,
  "grpc.max_send_message_length": -1,
  "grpc.use_local_subchannel_pool": 1,
  "grpc.enable_retries": 0,
};

const KEEPALIVES = {
  calls: { "grpc.keepalive_time_ms": 2_000, "grpc.keepalive_timeout_ms": 2_000 },
  /** A ping waits behind up to 4 MiB of the snapshot, which take eight seconds at 500 kB/s. */
  snapshot: { "grpc.keepalive_time_ms": 2_000, "grpc.keepalive_timeout_ms": 15_000 },
  transfer: {},
} as const;

/** Whether there is at least one URL, and each has a host and a port, as etcd requires. */
export function arePeerUrls(urls: readonly string[]): boolean {
  return urls.length > 0 && urls.every(isPeerUrl);
}

function isPeerUrl(text: string): boolean {
  const url = parseHostUrl(text);
  return url !== null && /^https?:\/\/[^/]/i.test(text) && flawOf(url) === null;
}

/** The peer URLs of a request, as the member list will have them; null if etcd rejects one of them. */
export function parsePeerUrls(given: readonly string[]): readonly string[] | null {
  const urls = given.map((url) => url.trim());
  if (!arePeerUrls(urls) || urls.some((url) => /^[^?#]*\/(?:[?#]|$)/.test(url))) return null;
  return urls.map((url) => toWrittenUrl(hostUrl(url)));
}

export function peerDialer(tls: Credentials, locate: Locate = addressesOf): PeerDialer {
  return (peerUrls, use = "calls") => {
    const url = hostUrl(peerUrls[0] ?? "");
    const grpc = grpcJs();
    const target = grpcTarget(grpc.experimental, url.hostname, portOf(url));
    const channel = isSecure(url)
      ? peerChannel(tls, url.hostname)
      : grpc.credentials.createInsecure();
    const keepalive = KEEPALIVES[use];
    const route = { ...optionsFor(url.hostname, portOf(url)), [LOCATE]: locate };
    return new grpc.Client(target, channel, { ...route, ...PEER_CHANNEL_OPTIONS, ...keepalive });
  };
}

export function peerConnector(tls: Credentials, locate: Locate = addressesOf): PeerConnector {
  return async (peerUrls) => {
    const url = hostUrl(peerUrls[0] ?? "");
    const socket = await connectToAny(await locate(dialHost(url.hostname)), portOf(url));
    return isSecure(url) ? await tls.connect(url.hostname, socket) : socket;
  };
}

/**
 * Resolves with the first connection to one of the addresses. Node's `autoSelectFamily` gives up an address when it tries the
 * next, so it never reaches a distant member whose other address has no route.
 */
async function connectToAny(found: Awaited<ReturnType<Locate>>, port: number): Promise<Socket> {
  const sockets: Socket[] = [];
  const attempts: Promise<Socket>[] = [];
  for (const { address: host, localAddress } of found) {
    if (attempts.length > 0) {
      const connected = Promise.any(attempts).then(Boolean, () => false);
      if (await Promise.race([connected, sleep(NEXT_ADDRESS_MS, false)])) break;
    }
    const socket = connectTcp({ host, port, localAddress, noDelay: true });
    sockets.push(socket);
    const attempt = settled(socket, "connect", "the connection took too long", CONNECT_MS_MAX);
    attempts.push(attempt.then(() => socket));
  }
  const first = await Promise.any(attempts).catch(({ errors }: { errors: Error[] }) => {
    throw errors.length === 1
      ? errors[0]
      : new AggregateError(errors, errors.map(({ message }) => message).join(", "));
  });
  for (const socket of sockets) if (socket !== first) socket.destroy();
  return first;
}

/** Whether the error of a `PeerConnector` says that the machine is up, and nothing listens at the port. */
export function isRefused(error: NodeJS.ErrnoException): boolean {
  return error instanceof AggregateError
    ? error.errors.some(isRefused)
    : error.code === "ECONNREFUSED";
}

/** Resolves with the event. Rejects, and destroys the socket, on an error or after `ms`. */
function settled(socket: Socket, event: string, late: string, ms: number): Promise<void> {
  return new Promise((resolve, reject) => {
    const timer = setTimeout(() => socket.destroy(new Error(late)), ms);
    socket.once(event, () => {
      clearTimeout(timer);
      resolve();
    });
    socket.on("error", reject);
    socket.once("close", () => {
      clearTimeout(timer);
      reject(new Error("the connection was closed during its handshake"));
    });
  });
}

type Connector = ReturnType<ChannelCredentials["_createSecureConnector"]>;
type CallCredentials = ReturnType<Connector["getCallCredentials"]>;

/**
 * Credentials for grpc-js that read the current certificates for each connection. Those of grpc-js itself never change their
 * certificates.
 */
function peerChannel(tls: Credentials, host: string): ChannelCredentials {
  const { ChannelCredentials: BaseCredentials, credentials } = grpcJs();
  class PeerChannel extends BaseCredentials {
    override compose(): ChannelCredentials {
      return this;
    }

    override _isSecure(): boolean {
      return true;
    }

    override _equals(other: ChannelCredentials): boolean {
      return other === this;
    }

    override _createSecureConnector(
      _target: unknown,
      _options: unknown,
      callCredentials?: CallCredentials,
    ): Connector {
      return {
        connect: async (socket) => ({ socket: await tls.connect(host, socket), secure: true }),
        waitForReady: () => Promise.resolve(),
        getCallCredentials: () => callCredentials ?? credentials.createEmpty(),
        destroy: () => {},
      };
    }
  }
  return new PeerChannel();
}
