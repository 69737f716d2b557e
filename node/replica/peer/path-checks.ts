/**
 * Remembers which peers have lost a forwarded call. Such a peer gets no further calls until it has answered a large request.
 * Small messages prove too little, because they also cross a network that drops large packets, as one with a wrong MTU does.
 */
import type { Logger } from "../../../src/base/ports.ts";
import type { MemberId } from "../../../src/raft/types.ts";
import type { PeerCalls } from "./calls.ts";

/** Fills a packet even on a network with jumbo frames. */
const PADDING = new Uint8Array(16 * 1024);

interface CheckContext {
  readonly logger: Logger;
  readonly peers: PeerCalls;
}

export class PathChecks {
  readonly #context: CheckContext;
  readonly #doubted = new Set<MemberId>();
  readonly #checking = new Set<MemberId>();
  /** The peers that have passed a check since a call was last lost. Null if none was ever lost. */
  #passed: Set<MemberId> | null = null;

  constructor(context: CheckContext) {
    this.#context = context;
  }

  isDoubted(peer: MemberId): boolean {
    return this.#doubted.has(peer);
  }

  onLost(peer: MemberId): void {
    if (this.#doubted.has(peer)) return;
    this.#doubted.add(peer);
    this.#passed = new Set();
    this.#context.logger.warn(
      { peer },
      "a forwarded call did not come back: the peer gets no more until it answers a large request",
    );
  }

  /** Begins a check if one is due. After a loss, the other peers are checked too, because the fault may be at this member. */
  maybeCheck(peer: MemberId): void {
    if (this.#passed === null || this.#passed.has(peer) || this.#checking.has(peer)) return;
    this.#checking.add(peer);
    const onAnswer = (): void => {
      this.#doubted.delete(peer);
      this.#passed?.add(peer);
    };
    void this.#context.peers
      .describe(peer, PADDING)
      .then(onAnswer, () => this.#doubted.add(peer))
      .finally(() => this.#checking.delete(peer));
  }
}
