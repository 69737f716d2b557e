/** Closes idle connections when the server is near its connection limit, to make room for new clients and probes. */
import type { Duplex } from "node:stream";

/** A server is crowded when it has at least this share of its maximum number of connections. */
const CROWDED_SHARE = 0.9;

export interface CrowdingLimits {
  readonly connectionsMax: number;
  readonly crowdedIdleMs: number;
}

export class Crowding {
  readonly #limits: CrowdingLimits;
  readonly #connectionCount: () => number;

  constructor(limits: CrowdingLimits, connectionCount: () => number) {
    this.#limits = limits;
    this.#connectionCount = connectionCount;
  }

  /**
   * Every `crowdedIdleMs`, closes `socket` if the server is crowded and the socket is idle. `wasUnused` tells whether the socket
   * was idle since the previous check. Without it, the socket always counts as idle, which suits one that has yet to finish its
   * handshake. Returns a function that stops the checks.
   */
  watch(socket: Duplex, wasUnused: () => boolean = () => true): () => void {
    const { connectionsMax, crowdedIdleMs } = this.#limits;
    const timer = setInterval(() => {
      if (wasUnused() && this.#connectionCount() >= connectionsMax * CROWDED_SHARE)
        socket.destroy();
    }, crowdedIdleMs).unref();
    const stop = (): void => {
      clearInterval(timer);
      socket.off("close", stop);
    };
    socket.once("close", stop);
    return stop;
  }
}
