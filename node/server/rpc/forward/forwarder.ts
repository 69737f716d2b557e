/**
 * Passes the calls of this member's clients to the forwarding peer, as fast as there is room for their requests and replies. Each
 * call has its own relay: a stream of `Peer.Forward`. `DESIGN.md` has the rules.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { API_ERRORS } from "../../../../src/api/api-errors.ts";
import { copyBytes } from "../../../../src/base/bytes.ts";
import type { Room } from "../../../../src/base/producer.ts";
import { ConnectionShare } from "../../../../src/grpc/connection-share.ts";
import type {
  ServerCall,
  StreamCall,
  StreamReceiver,
  UnaryCall,
} from "../../../../src/grpc/service.ts";
import { fail, failWith } from "../../../replica/consensus/fail.ts";
import { WINDOW_BYTES } from "../../../replica/peer/dialer.ts";
import { Relay } from "../../../replica/peer/relay.ts";
import type { ForwardContext } from "./context.ts";
import type { ArrivedCall } from "../routing/facts.ts";
import { DeferredStream } from "../waiting-messages.ts";
import type { Outbound } from "./relayed-call.ts";
import { type Move, RelayedStream } from "./relayed-stream.ts";
import { heldBytesOf, RelayedUnary } from "./relayed-unary.ts";

const DRAIN_POLL_MS = 20;
/**
 * The responses that wait at the forwarding peer for more paused streams could fill their lane, and so hold up all other streams.
 */
const LONG_PAUSED_MAX = 4;

export class Forwarder {
  /** Calls and streams that this member has forwarded. */
  forwardedCount = 0;
  /** Calls and streams that peers have forwarded to this member, and that are still open. host.ts counts them. */
  hostedCount = 0;
  /** The hosted calls that have an ID. */
  readonly hostedById: Map<string, { reportedReads: number }> = new Map();
  readonly #context: ForwardContext;
  readonly #outbound: Outbound = {
    calls: new Map(),
    paused: new Map(),
  };

  constructor(context: ForwardContext) {
    this.#context = context;
  }

  /**
   * Forwards a unary call. A call that has had to wait, or a read that the forwarding peer has declined or lost, goes back to
   * `dispatch`.
   */
  unary(
    facts: ArrivedCall<UnaryCall>,
    request: Uint8Array,
    dispatch: (request: Uint8Array) => void,
  ): void {
    const { call, isRead, isBulky } = facts;
    const isShortWrite = !isRead && !isBulky;
    if (isShortWrite && facts.hasWaitedForCancel)
      return call.pull({ produce: (room) => this.#send(facts, room, request, null) });
    const kept = copyBytes(request);
    const reroute = (): void => {
      try {
        // The server counts a canceled write as running until it is answered.
        if (call.ended || call.hasClientLeft === true) fail(call, API_ERRORS.canceled);
        else dispatch(kept);
      } catch (error) {
        failWith(call, error);
      }
    };
    if (!isRead && !facts.hasWaitedForCancel) {
      // After a pause of this member, a write and its cancellation arrive together. The forwarding peer must not get such a
      // write.
      facts.hasWaitedForCancel = true;
      setImmediate(reroute);
      return;
    }
    call.pull({
      pace: "connection",
      account: isBulky ? this.#context.memory.responses : null,
      accountBytes: heldBytesOf(facts.replyBytes),
      produce: (room) => this.#send(facts, room, kept, isRead ? reroute : null),
      onWaited: reroute,
    });
  }

  /**
   * Forwards a stream that cannot move, and so fails if the forwarding peer does. One that has had to wait goes back to
   * `dispatch`.
   */
  fixedStream(facts: ArrivedCall<StreamCall>, dispatch: () => StreamReceiver): StreamReceiver {
    const { requests, responses } = this.#context.memory;
    const share = new ConnectionShare(responses, facts.call);
    if (!facts.isBulky || share.hasRoomFor(WINDOW_BYTES)) return this.stream(facts, null);
    const stream = new DeferredStream(facts.call, requests);
    share.awaitRoom(WINDOW_BYTES, () => stream.open(dispatch));
    return stream;
  }

  stream(facts: ArrivedCall<StreamCall>, move: Move | null): RelayedStream {
    this.forwardedCount++;
    return new RelayedStream(this.#context, this.#outbound, facts, move);
  }

  /** Cancels the call if it is forwarded, and returns whether it was. */
  cancel(call: ServerCall): boolean {
    const relayed = this.#outbound.calls.get(call);
    relayed?.cancel();
    return relayed !== undefined;
  }

  /**
   * Called at each heartbeat. Cancels the writes whose clients have gone, which the server does not report. Also aborts the
   * relays to peers whose link is down, which grpc-js would keep trying for two minutes, and takes unread streams back.
   */
  tick(): void {
    for (const relayed of this.#outbound.calls.values()) {
      if (relayed.isAbandoned) relayed.cancel();
      else if (this.#context.replica.links.activeSinceMs(relayed.peer) === null) relayed.abort();
    }
    this.#reportSlowReaders();
    const { paused } = this.#outbound;
    const longAgoMs = performance.now() - this.#context.replica.config.electionMs;
    for (const [relayed, sinceMs] of paused) {
      if (paused.size <= LONG_PAUSED_MAX || sinceMs > longAgoMs) break;
      relayed.onUnread();
    }
  }

  /**
   * Waits until this member serves no more calls that its peers have forwarded to it, but at most for `graceMs`. The peers take
   * their calls back once this member reports that it is stopping.
   */
  async drain(graceMs: number): Promise<void> {
    const endMs = performance.now() + graceMs;
    while (this.hostedCount > 0 && performance.now() < endMs) await sleep(DRAIN_POLL_MS);
  }

  stop(): void {
    for (const [call, relayed] of this.#outbound.calls) {
      fail(call, API_ERRORS.timeoutConnectionLost);
      relayed.abort();
    }
  }

  /**
   * Keeps the peer from evicting calls whose clients read too slowly to open the relay's window in time. The report has a stream
   * of its own, because a write to a relay that the peer has ended would destroy the responses that are still unread.
   */
  #reportSlowReaders(): void {
    const { memory, replica } = this.#context;
    const slow = this.#outbound.calls.values().filter((relayed) => relayed.checkSlowReader());
    for (const [peer, calls] of Map.groupBy(slow, (relayed) => relayed.peer)) {
      // The link to a removed member stays open for a while, but no new call can be made to it.
      if (replica.machine.members.get(peer) === null) continue;
      const report = new Relay(memory.requests, replica.peers.clientOf(peer, "short"), null);
      report.send({ readCalls: calls.map(({ id }) => id) });
      report.close();
    }
  }

  #send(
    facts: ArrivedCall<UnaryCall>,
    room: Room,
    request: Uint8Array,
    reroute: (() => void) | null,
  ): void {
    this.forwardedCount++;
    new RelayedUnary(this.#context, this.#outbound, facts, room, request, reroute);
  }
}
