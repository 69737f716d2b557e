/** How TCP connections are accepted, on the event loop and in network threads. */
import { createServer, type Server, type Socket } from "node:net";

/** Without `host`, all addresses of the machine: IPv4, and IPv6 if there is any. */
export interface TcpAddress {
  readonly host?: string;
  readonly port: number;
}

export type ListenAddress = TcpAddress | { readonly path: string };

/** The kernel lowers this to its own limit, `net.core.somaxconn`, which Go uses. Node's default is 511. */
const BACKLOG = 65_535;

/**
 * Finds clients that disappeared without closing the connection, as etcd does: after 30 s of silence, by nine probes 15 s apart.
 * With Node's ten probes a second apart, a short outage of the network would end each idle watch.
 */
export function keepAlive(socket: Socket): void {
  socket.setKeepAlive(true, 30_000, 15_000, 9);
}

/**
 * Resolves with the port, which is 0 for a Unix socket; rejects with the system's error. With `reusePort` several listeners have
 * the same address, and the kernel distributes the connections.
 */
export async function listenOn(
  listener: Server,
  at: ListenAddress,
  reusePort: boolean,
): Promise<number> {
  const { promise, resolve, reject } = Promise.withResolvers<void>();
  listener.once("error", reject);
  listener.listen({ ...at, backlog: BACKLOG, reusePort }, resolve);
  await promise;
  listener.off("error", reject);
  const address = listener.address();
  return address !== null && typeof address === "object" ? address.port : 0;
}

/**
 * Returns the port for listeners with `reusePort`. They would share it with another process as well: so this first listens
 * alone, which fails if the address is in use.
 */
export async function findPort(at: TcpAddress): Promise<number> {
  const listener = createServer();
  const port = await listenOn(listener, at, false);
  await new Promise((resolve) => listener.close(resolve));
  return port;
}
