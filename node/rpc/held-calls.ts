/**
 * Holds calls and streams before they reach their handler. When they are released, the messages that their clients have sent are
 * replayed.
 */
import { API_ERRORS } from "../../src/api/api-errors.ts";
import { copyBytes } from "../../src/base/bytes.ts";
import type { Method, ServerCall, StreamCall, StreamReceiver } from "../../src/grpc/service.ts";
import { NO_MEMBER } from "../../src/raft/types.ts";
import { requestTimeoutMs } from "../config/config.ts";
import { fail, failWith } from "../consensus/fail.ts";
import type { Replica } from "../consensus/replica.ts";
import { requiresLeader } from "./client-kind.ts";

/** Estimated memory of a waiting step, without its message. */
const STEP_BYTES = 256;

/**
 * Returns null if the call may pass at once, or else a function that tells whether it may pass yet. `request` is null for a
 * stream.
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
    const lateMs = performance.now() - requestTimeoutMs(this.#context.config);
    for (const [call, held] of this.#held) {
      const mayPass = held.mayPass();
      if (!mayPass && held.sinceMs < lateMs) fail(call, API_ERRORS.timeout);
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
      onCancel:
        method.onCancel &&
        ((call) => {
          if (!this.#held.has(call)) method.onCancel?.(call);
        }),
    };
  }

  #maybeHold(call: ServerCall, mayPass: (() => boolean) | null): boolean {
    if (mayPass === null) return false;
    // The router rejects such a call at once, so that its client tries another member.
    if (this.#context.leader() === NO_MEMBER && requiresLeader(call)) return false;
    this.#held.set(call, { mayPass, sinceMs: performance.now(), steps: [], bytes: 0 });
    return true;
  }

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
    // If a method has no `onCancel`, the server keeps counting a canceled call until the service has ended the call too.
    if (call.ended) return fail(call, API_ERRORS.canceled);
    try {
      for (const step of steps) if (!call.ended) step();
    } catch (error) {
      failWith(call, error);
    }
  }
}
