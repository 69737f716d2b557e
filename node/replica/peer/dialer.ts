/**
 * Connects to other members, with TLS if their URL says so. A `PeerDialer` returns a gRPC client for calls to a peer. A
 * `PeerConnector` returns a bare socket, for Raft messages (link.ts) or a snapshot (send-snapshot.ts).
 *
 * Proxy variables are ignored, so that a proxy that is meant for downloads cannot cost a cluster its quorum.
 */
import { connect as connectTcp, type Socket } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import type { ChannelCredentials, Client } from "@grpc/grpc-js";
import { dialHost, hostUrl, parseHostUrl, portOf, withoutZone } from "../../../src/base/urls.ts";
import { addressesOf } from "../../../src/client/lookups.ts";
import { grpcTarget, LOCATE, type Locate, optionsFor } from "../../../src/client/resolver.ts";
import type { ClientTarget } from "../../../src/grpc/client-stream.ts";
import { flawOf, isSecure, toWrittenUrl } from "../../base/config/urls.ts";
import type { Credentials } from "../../base/tls/credentials.ts";
import { HANDSHAKE_MS_MAX } from "../../base/tls/handshake.ts";
import { withChecksum } from "./checksum.ts";
import { grpcJs } from "./grpc-js.ts";

/**
 * Creates a client for the first of a member's peer URLs. `use` decides how long the client tolerates a silent connection. With
 * "calls", the default, it drops the connection after four seconds. With "bulk", it waits longer. With
 * "transfer", it never drops the connection, because such a transfer cannot be resumed and has its own deadline.
 */
export type PeerDialer = (peerUrls: readonly string[], use?: keyof typeof USES) => Client;

/**
 * Connects to the first of a member's peer URLs, for HTTP/2, and resolves with the socket after the TLS handshake. After the name
 * lookup, the connection may take two seconds, and the handshake may take ten. `onDistrusted` is called if this member
 * stops trusting the peer's certificate, a few seconds before it closes the socket.
 */
export type PeerConnector = (
  peerUrls: readonly string[],
  onDistrusted?: () => void,
) => Promise<Socket>;

export const RETRY_FIRST_MS = 50;
export const RETRY_MAX_MS = 1_000;
/** This is short because packets to a moved member's old address get no answer, while a new lookup would find the new address. */
const CONNECT_MS_MAX = 2_000;
/** If a name has several addresses, each is tried this long after the previous one, as in Go. */
const NEXT_ADDRESS_MS = 300;

/**
 * The flow-control window for what peers send. grpc-js uses it for a connection and for each stream. So it limits the bytes of
 * each round trip, and is also the memory that a stream takes while this member does not read it.
 */
export const WINDOW_BYTES: number = 2 * 1024 * 1024;

const PEER_CHANNEL_OPTIONS: Readonly<Record<string, number>> = {
  "grpc.initial_reconnect_backoff_ms": RETRY_FIRST_MS,
  "grpc.min_reconnect_backoff_ms": RETRY_FIRST_MS,
  "grpc.max_reconnect_backoff_ms": RETRY_MAX_MS,
  "grpc.max_receive_message_length": -1,
  "grpc.max_send_message_length": -1,
  "grpc.use_local_subchannel_pool": 1,
  "grpc.enable_retries": 0,
};

const USES = {
  calls: {
    "grpc.keepalive_time_ms": 2_000,
    "grpc.keepalive_timeout_ms": 2_000,
    "grpc-node.flow_control_window": WINDOW_BYTES / 4,
  },
  /** Forwarded watches and large reads. A ping waits behind a whole window. */
  bulk: {
    "grpc.keepalive_time_ms": 2_000,
    "grpc.keepalive_timeout_ms": 8_000,
    "grpc-node.flow_control_window": WINDOW_BYTES,
  },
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

/** Returns the peer URLs of a request as the member list will have them, or null if etcd would reject one of them. */
export function parsePeerUrls(given: readonly string[]): readonly string[] | null {
  const urls = given.map((url) => url.trim());
  // The pattern finds a path that ends with a slash, as in `http://a:2380/`.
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
    const resolverOptions = { ...optionsFor(url.hostname, portOf(url)), [LOCATE]: locate };
    const client = new grpc.Client(target, channel, {
      ...resolverOptions,
      ...PEER_CHANNEL_OPTIONS,
      ...USES[use],
    });
    if (!isSecure(url)) plaintextClients.add(client);
    return client;
  };
}

const plaintextClients = new WeakSet<Client>();

/** Copies an encoded request for a client of a `PeerDialer`. Adds a checksum unless the client uses TLS. */
export function requestFor(client: Client, encoded: Uint8Array): Buffer {
  return Buffer.from(plaintextClients.has(client) ? withChecksum(encoded) : encoded);
}

export function peerConnector(tls: Credentials, locate: Locate = addressesOf): PeerConnector {
  return async (peerUrls, onDistrusted) => {
    const url = hostUrl(peerUrls[0] ?? "");
    const socket = await connectToAny(await locate(dialHost(url.hostname)), portOf(url));
    return isSecure(url) ? await tls.connect(url.hostname, socket, onDistrusted) : socket;
  };
}

/** Returns the target of a stream on a socket of a `PeerConnector`. */
export function targetOf(peerUrl: string, path: string): ClientTarget {
  const url = hostUrl(peerUrl);
  const authority = withoutZone(`${url.hostname}:${url.port}`);
  return { scheme: isSecure(url) ? "https" : "http", authority, path };
}

/**
 * Resolves with the first connection to one of the addresses. Node's `autoSelectFamily` is not used, because it gives up an
 * address when it tries the next. It would never reach a distant member whose other address has no route.
 */
async function connectToAny(addresses: Awaited<ReturnType<Locate>>, port: number): Promise<Socket> {
  const sockets: Socket[] = [];
  const attempts: Promise<Socket>[] = [];
  for (const { address: host, localAddress } of addresses) {
    if (attempts.length > 0) {
      // Wait before trying the next address. Stop if an attempt succeeds meanwhile, and continue at once if all have failed.
      const anySucceeds = Promise.any(attempts).then(Boolean, () => false);
      const falseAfterDelay = sleep(NEXT_ADDRESS_MS, false);
      const isConnected = await Promise.race([anySucceeds, falseAfterDelay]);
      if (isConnected) break;
    }
    const socket = connectTcp({ host, port, localAddress, noDelay: true });
    sockets.push(socket);
    const attempt = waitFor(socket, "connect", "the connection took too long", CONNECT_MS_MAX);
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

/**
 * Resolves once the peer has sent its first bytes over TLS, which stay unread. Only they show that it has accepted this member's
 * certificate, since a client's handshake ends before the server's.
 */
export async function awaitGreeting(socket: Socket): Promise<void> {
  await waitFor(socket, "readable", "the peer does not answer", HANDSHAKE_MS_MAX);
  if (socket.readableLength > 0) return;
  socket.destroy();
  throw new Error("the connection was closed after its handshake");
}

/** Resolves when the socket emits `event`. Rejects, and destroys the socket, on an error or after `ms`. */
function waitFor(socket: Socket, event: string, timeoutText: string, ms: number): Promise<void> {
  return new Promise((resolve, reject) => {
    const timer = setTimeout(() => socket.destroy(new Error(timeoutText)), ms);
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
 * Returns credentials for grpc-js that read the current certificates for each connection. The credentials that come with grpc-js
 * never reload their certificates.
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
