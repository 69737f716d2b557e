/** The queue of the calls and streams whose route is "hold". They continue when they get another route. */
import { API_ERRORS, type ApiError } from "../../../../src/api/api-errors.ts";
import { copyBytes } from "../../../../src/base/bytes.ts";
import type { MemoryAccount } from "../../../../src/base/memory-account.ts";
import type { ServerCall, StreamReceiver } from "../../../../src/grpc/service.ts";
import { type Config, requestTimeoutMs } from "../../../base/config/config.ts";
import { fail, failWith } from "../../../replica/consensus/fail.ts";
import type { ArrivedCall } from "./facts.ts";
import { type MemberFacts, routeCall } from "./route.ts";
import { BELOW_FLOOR, NO_FLOOR } from "../forward/read-floor.ts";
import { DeferredStream } from "../waiting-messages.ts";

interface HeldCall {
  readonly facts: ArrivedCall;
  readonly sinceMs: number;
  readonly resume: () => void;
}

export class HeldCalls {
  readonly #config: Config;
  readonly #member: MemberFacts;
  readonly #held = new Map<ServerCall, HeldCall>();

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
    this.#hold(facts, () => dispatch(kept));
  }

  /**
   * Holds a stream, and returns its receiver. The client's messages count in `account` until `open` has returned the real one.
   */
  holdStream(
    facts: ArrivedCall,
    account: MemoryAccount,
    open: () => StreamReceiver,
  ): StreamReceiver {
    const stream = new DeferredStream(facts.call, account);
    this.#hold(facts, () => stream.open(open));
    return stream;
  }

  #hold(facts: ArrivedCall, resume: () => void): void {
    this.#held.set(facts.call, { facts, sinceMs: performance.now(), resume });
  }

  #release(call: ServerCall, { resume }: HeldCall): void {
    this.#held.delete(call);
    // The handler never runs for a call that has ended. But if a method has no `onCancel`, the server counts a canceled call as
    // running until it is answered, so it is answered here.
    if (call.ended) return fail(call, API_ERRORS.canceled);
    try {
      resume();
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
