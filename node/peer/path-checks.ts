/**
 * Remembers which peers have lost a forwarded call. Such a peer gets no further calls until it has answered a large request.
 * Small messages prove too little, because they also cross a network that drops large packets, as one with a wrong MTU does.
 */
import type { Logger } from "../../src/base/ports.ts";
import type { MemberId } from "../../src/raft/types.ts";
import type { PeerCalls } from "./calls.ts";

/** Fills a packet even on a network with jumbo frames. */
const PADDING = new Uint8Array(16 * 1024);

interface CheckContext {
  readonly logger: Logger;
  readonly peers: PeerCalls;
}

export class PathChecks {
  readonly #context: CheckContext;
  readonly #doubted = new Map<MemberId, "idle" | "checking">();

  constructor(context: CheckContext) {
    this.#context = context;
  }

  isDoubted(peer: MemberId): boolean {
    return this.#doubted.has(peer);
  }

  onLost(peer: MemberId): void {
    if (this.#doubted.has(peer)) return;
    this.#doubted.set(peer, "idle");
    this.#context.logger.warn(
      { peer },
      "a forwarded call did not come back: the peer gets no more until it answers a large request",
    );
  }

  /** Begins a check if the peer is doubted, unless one is running. */
  maybeCheck(peer: MemberId): void {
    if (this.#doubted.get(peer) !== "idle") return;
    this.#doubted.set(peer, "checking");
    this.#context.peers.describe(peer, PADDING).then(
      () => this.#doubted.delete(peer),
      () => this.#doubted.set(peer, "idle"),
    );
  }
}
