/**
 * Serves `Peer.Forward`. A peer that is impaired or catching up forwards the calls of its clients to this member
 * (`forwarder.ts`). This member hosts them: it runs each call through the same router as the calls of its own clients, and sends
 * the responses back to the peer.
 */
import { API_ERRORS } from "../../../../src/api/api-errors.ts";
import { decodeForwardRequest, type ForwardHead } from "../../../../src/api/gen/peer.ts";
import { DecodeError } from "../../../../src/api/reader.ts";
import { copyBytes } from "../../../../src/base/bytes.ts";
import { QuorateError } from "../../../../src/base/errors.ts";
import {
  type Method,
  type Router,
  Status,
  type StreamCall,
  type StreamReceiver,
} from "../../../../src/grpc/service.ts";
import { fail, failWith } from "../../../replica/consensus/fail.ts";
import { hasChecksum } from "../../../replica/peer/checksum.ts";
import type { PeerContext } from "../context.ts";
import { reasonToRejectPeer } from "../peers/refuse-peer.ts";
import { ALL_RPCS } from "../rpcs.ts";
import { ForwardedCall } from "./forwarded-call.ts";

/** The methods that may be forwarded, because every member gives the same answer. */
const PORTABLE_PATHS: ReadonlySet<string> = new Set(
  ALL_RPCS.filter(({ isPortable }) => isPortable).map(({ spec }) => spec.path),
);

/**
 * Receives one stream of `Peer.Forward`, called the carrier. Its first message has the head, which describes the client's call.
 */
export class HostedCall implements StreamReceiver {
  readonly #context: PeerContext;
  readonly #clientRouter: Router;
  readonly #carrier: StreamCall;
  #call: ForwardedCall | null = null;
  #method: Method | null = null;
  /** Null for a unary call. */
  #receiver: StreamReceiver | null = null;
  #hasRequest = false;

  constructor(context: PeerContext, clientRouter: Router, carrier: StreamCall) {
    this.#context = context;
    this.#clientRouter = clientRouter;
    this.#carrier = carrier;
    context.forwarder.hostedCount++;
  }

  onMessage(bytes: Uint8Array): void {
    try {
      const { head, messages, halfClosed, recall, readCalls } = decodeForwardRequest(
        copyBytes(bytes),
      );
      if (readCalls.length > 0) return this.#countReads(readCalls);
      const call = this.#call ?? this.#begin(head, hasChecksum(bytes));
      if (call === null) return;
      for (const message of messages) if (!call.ended) this.#deliver(call, message);
      if (halfClosed && !call.ended) this.#receiver?.onHalfClose();
      // With `recall`, the peer asks this member to stop serving a stream, such as a watch. The peer gets the stream's position,
      // which has all that a member needs to continue the stream, such as the next revision of each watcher.
      if (!recall || call.ended) return;
      const position = call.handOver();
      // A stream that waits for this member to catch up, or is within a response, has no position. It fails, and the peer
      // continues it.
      if (position === null) fail(call, API_ERRORS.timeout);
      else call.finish({ position });
    } catch (error) {
      if (!(error instanceof DecodeError)) throw error;
      failWith(this.#carrier, error);
    }
  }

  onHalfClose(): void {
    this.#carrier.end(Status.ok, "");
  }

  onClose(): void {
    this.#context.forwarder.hostedCount--;
    const [call, method] = [this.#call, this.#method];
    if (call === null) return;
    this.#context.forwarder.hostedById.delete(call.head.id);
    call.onClosed();
    this.#receiver?.onClose();
    if (method?.kind === "unary" && this.#hasRequest && !call.isAnswered) method.onCancel?.(call);
  }

  /** Starts the forwarded call and returns it. Returns null if the call is rejected. */
  #begin(head: ForwardHead | null, wantsChecksums: boolean): ForwardedCall | null {
    const method = head === null ? undefined : this.#clientRouter.get(head.path);
    if (head?.handshake == null || method === undefined || !PORTABLE_PATHS.has(head.path))
      return this.#reject("this call cannot be forwarded");
    const refusal = reasonToRejectPeer(this.#context.replica, head.handshake);
    if (refusal !== "") return this.#reject(refusal);
    if (this.#context.diskIdentity.isApart(head.handshake.from))
      return this.#reject("the two members have different histories");
    const call = new ForwardedCall(this.#carrier, head, this.#context.replica);
    call.wantsChecksums = wantsChecksums;
    this.#call = call;
    this.#method = method;
    if (head.id !== "") this.#context.forwarder.hostedById.set(head.id, call);
    if (method.kind !== "unary") this.#receiver = method.open(call);
    return call;
  }

  #countReads(ids: readonly string[]): void {
    for (const id of ids) {
      const call = this.#context.forwarder.hostedById.get(id);
      if (call !== undefined) call.reportedReads++;
    }
  }

  #reject(reason: string): null {
    failWith(this.#carrier, new QuorateError("failedPrecondition", reason));
    return null;
  }

  #deliver(call: ForwardedCall, message: Uint8Array): void {
    if (this.#method?.kind !== "unary") return this.#receiver?.onMessage(message);
    if (this.#hasRequest) return;
    this.#hasRequest = true;
    this.#method.handle(call, message);
  }
}
