/** What the members, which record the failures of clients, and `doctor`, which judges them, must agree on. */

/**
 * A client is failing after this many `calls` have failed over `forMs`, with at most `pauseMsMax` between them. The pause is long
 * because gRPC waits up to 144 seconds between attempts to connect.
 */
export const FAILING = { calls: 5, forMs: 20_000, pauseMsMax: 150_000 } as const;

/** The cause of a request or a connection that has reached no method. The event's `reason` says why. */
export const TURNED_AWAY = "turnedAway";
/** The cause of a call whose client has stopped waiting for a lock or an election. */
export const GAVE_UP = "gaveUpWaiting";

/** These errors answer a question, or say that the wanted state already holds, or that the client no longer needs the result. */
const ANSWERS: ReadonlySet<string> = new Set([
  "cancelled",
  GAVE_UP,
  "electionNoLeader",
  "leaseExists",
  "userExists",
  "roleExists",
]);

/** Whether a client that works may get this error for every call of a kind. `cause` is that of the event `failedCalls`. */
export function isAnswer(cause: string): boolean {
  return ANSWERS.has(cause);
}
