/** The options of listening and of accepted TCP sockets, which are etcd's. */
import type { Socket } from "node:net";

/** The kernel lowers this to its own limit, `net.core.somaxconn`, which Go uses. Node's default is 511. */
export const BACKLOG = 65_535;

/**
 * Finds clients that disappeared without closing the connection: after 30 s of silence, by nine probes 15 s apart. With Node's
 * ten probes a second apart, a short outage of the network would end each idle watch.
 */
export function keepAlive(socket: Socket): void {
  socket.setKeepAlive(true, 30_000, 15_000, 9);
}
