/** Closes idle connections when the server is near its connection limit, to make room for new clients and probes. */
import type { Duplex } from "node:stream";

/** The share of the limit from which a server is crowded. */
const CROWDED_SHARE = 0.9;

export interface CrowdingLimits {
  readonly connectionsMax: number;
  readonly crowdedIdleMs: number;
}

export class Crowding {
  readonly #limits: CrowdingLimits;
  readonly #connections: () => number;

  constructor(limits: CrowdingLimits, connections: () => number) {
    this.#limits = limits;
    this.#connections = connections;
  }

  /**
   * Every `crowdedIdleMs`, closes `socket` if the server is crowded and `wasUnused` says that nothing has happened since its
   * last call. The returned function stops that.
   */
  watch(socket: Duplex, wasUnused: () => boolean = () => true): () => void {
    const { connectionsMax, crowdedIdleMs } = this.#limits;
    const timer = setInterval(() => {
      if (wasUnused() && this.#connections() >= connectionsMax * CROWDED_SHARE) socket.destroy();
    }, crowdedIdleMs).unref();
    const stop = (): void => {
      clearInterval(timer);
      socket.off("close", stop);
    };
    socket.once("close", stop);
    return stop;
  }
}
