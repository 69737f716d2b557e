/**
 * Holds gRPC calls and streams before they reach their handler, while the member is not ready for them. `restart-gate.ts` and
 * `detours.ts` use this after a start. What a client does in the meantime, such as sending a message, is queued as a step. When
 * the call is released, its steps are replayed in order.
 */
import { API_ERRORS } from "../../src/api/api-errors.ts";
import { copyBytes } from "../../src/base/bytes.ts";
import type { Method, ServerCall, StreamCall, StreamReceiver } from "../../src/grpc/service.ts";
import { NO_MEMBER } from "../../src/raft/types.ts";
import { requestTimeoutMs } from "../config/config.ts";
import { fail, failWith } from "../consensus/fail.ts";
import type { Replica } from "../consensus/replica.ts";
import { requiresLeader } from "./client-kind.ts";

/** The estimated memory of a queued step, without its message. */
const STEP_BYTES = 256;

/**
 * Decides whether a new call is held. Returns null to let it pass at once. Otherwise returns a function, which is polled until it
 * says that the call may pass. `request` is null for a stream.
 */
export type Barrier = (call: ServerCall, request: Uint8Array | null) => (() => boolean) | null;

interface HeldCall {
  readonly mayPass: () => boolean;
  readonly sinceMs: number;
  /** What the client has done so far, in order. */
  readonly steps: (() => void)[];
  bytes: number;
}

export class HeldCalls {
  readonly #context: Pick<Replica, "config" | "leader">;
  readonly #held = new Map<ServerCall, HeldCall>();
  #heldBytes = 0;

  constructor(context: Pick<Replica, "config" | "leader">) {
    this.#context = context;
  }

  /** Releases the calls that may pass, and fails those that have waited for the request timeout. */
  poll(): void {
    if (this.#held.size === 0) return;
    const timedOutBeforeMs = performance.now() - requestTimeoutMs(this.#context.config);
    for (const [call, held] of this.#held) {
      const mayPass = held.mayPass();
      if (!mayPass && held.sinceMs < timedOutBeforeMs) fail(call, API_ERRORS.timeout);
      if (mayPass || call.ended) this.#release(call, held);
    }
  }

  /** Returns the method with the barrier in front of it. */
  guard(method: Method, barrier: Barrier): Method {
    if (method.kind !== "unary") {
      const open = (call: StreamCall): StreamReceiver =>
        this.#maybeHold(call, barrier(call, null))
          ? this.#openLater(call, method.open)
          : method.open(call);
      return { kind: method.kind, open };
    }
    return {
      kind: "unary",
      handle: (call, message) => {
        if (!this.#maybeHold(call, barrier(call, message))) return method.handle(call, message);
        const kept = copyBytes(message);
        this.#addStep(call, kept.length, () => method.handle(call, kept));
      },
      // The service has never seen a call that is still held, so it is not told if such a call is canceled.
      onCancel:
        method.onCancel &&
        ((call) => {
          if (!this.#held.has(call)) method.onCancel?.(call);
        }),
    };
  }

  /** Holds the call if the barrier asks for that, and returns whether the call is held. */
  #maybeHold(call: ServerCall, mayPass: (() => boolean) | null): boolean {
    if (mayPass === null) return false;
    // The client has asked to fail if there is no leader. The call passes, so that the router rejects it at once, and the client
    // tries another member.
    if (this.#context.leader() === NO_MEMBER && requiresLeader(call)) return false;
    this.#held.set(call, { mayPass, sinceMs: performance.now(), steps: [], bytes: 0 });
    return true;
  }

  /**
   * Returns the receiver of a held stream. It queues steps until the first step has opened the real receiver, and then forwards.
   */
  #openLater(call: StreamCall, open: (call: StreamCall) => StreamReceiver): StreamReceiver {
    let receiver: StreamReceiver | null = null;
    let isClosed = false;
    this.#addStep(call, 0, () => {
      receiver = open(call);
      if (isClosed) receiver.onClose();
    });
    return {
      onMessage: (message) => {
        if (receiver !== null) return receiver.onMessage(message);
        const kept = copyBytes(message);
        this.#addStep(call, kept.length, () => receiver?.onMessage(kept));
      },
      onHalfClose: () => {
        if (receiver !== null) return receiver.onHalfClose();
        this.#addStep(call, 0, () => receiver?.onHalfClose());
      },
      onClose: () => {
        isClosed = true;
        receiver?.onClose();
      },
    };
  }

  #addStep(call: ServerCall, messageBytes: number, step: () => void): void {
    const held = this.#held.get(call);
    if (held === undefined) return;
    if (this.#heldBytes > this.#context.config.proposalBudgetBytes)
      return fail(call, API_ERRORS.tooManyRequests);
    held.steps.push(step);
    held.bytes += STEP_BYTES + messageBytes;
    this.#heldBytes += STEP_BYTES + messageBytes;
  }

  #release(call: ServerCall, { steps, bytes }: HeldCall): void {
    this.#held.delete(call);
    this.#heldBytes -= bytes;
    // The handler never runs for a call that has ended. But if a method has no `onCancel`, the server counts a canceled call as
    // running until it is answered, so it is answered here.
    if (call.ended) return fail(call, API_ERRORS.canceled);
    try {
      for (const step of steps) if (!call.ended) step();
    } catch (error) {
      failWith(call, error);
    }
  }
}
