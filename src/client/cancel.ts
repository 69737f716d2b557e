/** Cancels a call of grpc-js. */

export interface Cancelable {
  cancel(): void;
}

/**
 * Cancels now, and again in the next iteration of the event loop. grpc-js starts a call in a microtask, even if the call was
 * canceled before that. The server would then get no reset, and would keep a call whose responses nothing reads.
 */
export function cancelCall(call: Cancelable): void {
  call.cancel();
  setImmediate(() => call.cancel());
}
