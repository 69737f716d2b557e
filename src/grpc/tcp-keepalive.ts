/**
 * Configures TCP keepalive on the server's connections, to detect clients that disappeared without closing them. As in etcd, nine
 * probes are sent at intervals of 15 s, after 30 s of silence. Node's default is ten probes a second apart, with which a short
 * network outage would end every idle watch.
 */
import type { Socket } from "node:net";

const IDLE_SECONDS = 30;
const INTERVAL_SECONDS = 15;
const PROBES = 9;

export function keepAlive(socket: Socket): void {
  socket.setKeepAlive(true, 1000 * IDLE_SECONDS, 1000 * INTERVAL_SECONDS, PROBES);
}
