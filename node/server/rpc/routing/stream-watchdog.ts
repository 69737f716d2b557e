/** Ends streams with the header `hasleader` when there has been no leader for three election timeouts. */
import { API_ERRORS } from "../../../../src/api/api-errors.ts";
import type { ServerCall, StreamReceiver } from "../../../../src/grpc/service.ts";
import { fail } from "../../../replica/consensus/fail.ts";
import { requiresLeader } from "./client-kind.ts";

const POLLS_WITHOUT_LEADER = 3;

export class StreamWatchdog {
  readonly #guarded = new Set<ServerCall>();
  #misses = 0;

  /** Watches a call with that header until the returned receiver is closed. */
  guard(call: ServerCall, receiver: StreamReceiver): StreamReceiver {
    if (!requiresLeader(call)) return receiver;
    this.#guarded.add(call);
    return {
      onMessage: (message) => receiver.onMessage(message),
      onHalfClose: () => receiver.onHalfClose(),
      onClose: () => {
        this.#guarded.delete(call);
        receiver.onClose();
      },
    };
  }

  /** Called once in each election timeout. */
  poll(hasLeader: boolean): void {
    this.#misses = hasLeader ? 0 : this.#misses + 1;
    if (this.#misses < POLLS_WITHOUT_LEADER) return;
    this.#misses = 0;
    for (const call of Array.from(this.#guarded)) fail(call, API_ERRORS.noLeader);
  }
}
