/**
 * Configures TCP keepalive to detect clients that disappeared without closing the connection. As in etcd, it sends nine probes 15
 * s apart, after 30 s of silence. With Node's ten probes a second apart, a short network outage would end every idle watch.
 */
import type { Socket } from "node:net";
import { type CFunction, loadKoffi } from "../base/koffi.ts";

const IDLE_SECONDS = 30;
const INTERVAL_SECONDS = 15;
const PROBES = 9;
/** The values of Linux. */
const IPPROTO_TCP = 6;
const TCP_KEEPINTVL = 5;
const TCP_KEEPCNT = 6;

let setOption: CFunction | null = null;

export function keepAlive(socket: Socket): void {
  socket.setKeepAlive(true, 1000 * IDLE_SECONDS, 1000 * INTERVAL_SECONDS, PROBES);
  // Node 25, and Node 24 before 24.19, take only the first two arguments. There, the other two are set with `setsockopt`.
  if (socket.setKeepAlive.length > 2 || process.platform !== "linux") return;
  const { fd = -1 } = (Reflect.get(socket, "_handle") ?? {}) as { readonly fd?: number };
  if (fd < 0) return;
  setOption ??= loadSetOption();
  setOption(fd, IPPROTO_TCP, TCP_KEEPINTVL, Int32Array.of(INTERVAL_SECONDS), 4);
  setOption(fd, IPPROTO_TCP, TCP_KEEPCNT, Int32Array.of(PROBES), 4);
}

/**
 * Returns `setsockopt`. Without koffi, the optional package that calls C, returns a function that does nothing, so connections
 * keep Node's probes.
 */
function loadSetOption(): CFunction {
  try {
    return loadKoffi().load(null).func("int setsockopt(int, int, int, const void *, unsigned int)");
  } catch {
    return () => -1;
  }
}
