/**
 * The queue of the calls and streams whose route is "hold". What a client does in the meantime, such as sending a message, is
 * queued as a step. When the call gets another route, its steps are replayed in order.
 */
import { API_ERRORS, type ApiError } from "../../../src/api/api-errors.ts";
import { copyBytes } from "../../../src/base/bytes.ts";
import type { ServerCall, StreamReceiver } from "../../../src/grpc/service.ts";
import { type Config, requestTimeoutMs } from "../../config/config.ts";
import { fail, failWith } from "../../consensus/fail.ts";
import type { ArrivedCall } from "./facts.ts";
import { type MemberFacts, routeCall } from "./route.ts";
import { BELOW_FLOOR, NO_FLOOR } from "../forward/read-floor.ts";

/** The estimated memory of a queued step, without its message. */
const STEP_BYTES = 256;

interface HeldCall {
  readonly facts: ArrivedCall;
  readonly sinceMs: number;
  /** What the client has done so far, in order. */
  readonly steps: (() => void)[];
  bytes: number;
}

export class HeldCalls {
  readonly #config: Config;
  readonly #member: MemberFacts;
  readonly #held = new Map<ServerCall, HeldCall>();
  #heldBytes = 0;

  constructor(config: Config, member: MemberFacts) {
    this.#config = config;
    this.#member = member;
  }

  /** Releases the calls that have another route now, and fails those that have waited for the request timeout. */
  poll(): void {
    if (this.#held.size === 0) return;
    const timedOutBeforeMs = performance.now() - requestTimeoutMs(this.#config);
    for (const [call, held] of this.#held) {
      const isHeld = routeCall(this.#member, held.facts) === "hold";
      if (isHeld && held.sinceMs < timedOutBeforeMs) fail(call, timeoutErrorOf(held.facts));
      if (!isHeld || call.ended) this.#release(call, held);
    }
  }

  /** Holds a unary call. `dispatch` gets a copy of the request when the call is released. */
  holdUnary(
    facts: ArrivedCall,
    request: Uint8Array,
    dispatch: (request: Uint8Array) => void,
  ): void {
    const kept = copyBytes(request);
    this.#hold(facts);
    this.#addStep(facts.call, kept.length, () => dispatch(kept));
  }

  /** Holds a stream, and returns its receiver. That receiver queues steps until `open` has returned the real one. */
  holdStream(facts: ArrivedCall, open: () => StreamReceiver): StreamReceiver {
    const { call } = facts;
    let receiver: StreamReceiver | null = null;
    this.#hold(facts);
    this.#addStep(call, 0, () => (receiver = open()));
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
      onClose: () => receiver?.onClose(),
    };
  }

  #hold(facts: ArrivedCall): void {
    this.#held.set(facts.call, { facts, sinceMs: performance.now(), steps: [], bytes: 0 });
  }

  #addStep(call: ServerCall, messageBytes: number, step: () => void): void {
    const held = this.#held.get(call);
    if (held === undefined) return;
    if (this.#heldBytes > this.#config.proposalBudgetBytes)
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

function timeoutErrorOf({ floor, needsNewerData, isDiagnostic }: ArrivedCall): ApiError {
  if (floor === NO_FLOOR || !needsNewerData) return API_ERRORS.timeout;
  // After UNAVAILABLE, `etcdctl snapshot save` would ask the same member again without end.
  return isDiagnostic ? { ...BELOW_FLOOR, code: "failedPrecondition" } : BELOW_FLOOR;
}
