/**
 * Lists the reasons why a member can be impaired. The names appear in metrics and in the vitals that a member reports about
 * itself. The texts appear in messages.
 *
 * An impaired member forwards a call to a peer, or rejects the call so that the client tries another member. The rest of this
 * file has the constants that members and clients share for that.
 */
export const IMPAIRMENTS = {
  process: "its process is paused or lacks CPU time",
  disk: "its disk is much slower than those of its peers",
  network: "its links to its peers are slow or cut",
  leaderLink: "its link to the leader is slow or cut",
} as const;

export type Impairment = keyof typeof IMPAIRMENTS;

export function describeImpairment(impairment: Impairment): string {
  return `this member is impaired: ${IMPAIRMENTS[impairment]}`;
}

/**
 * The error text with which an impaired member rejects a call that it has not executed. The text is chosen for etcd's Go client,
 * which repeats a write only after this error (`isSafeRetryMutableRPC`).
 */
export const REDIRECTED = "there is no connection available";

/** The key that all releases of the operator read to check a member. */
export const CANARY_KEY = "quorate.io/canary";

/** A read of `CANARY_KEY`, or of the key of `etcdctl endpoint health`, checks the member itself, and so is never forwarded. */
export const HEALTH_KEYS: ReadonlySet<string> = new Set(["health", CANARY_KEY]);

/** The request header with which Quorate's client library consents to being sent to another member. etcd ignores the header. */
export const REDIRECT_HEADER = "quorate-redirect";

/**
 * The values of `REDIRECT_HEADER`:
 *
 * - "now": the client is connected to another member, so the call may be rejected.
 * - "later": the client knows another member, but is not connected to it.
 * - "never": the application has asked for this very member, so the call is not even forwarded.
 *
 * With "now" or "later", the member may end a watch or a stream of lease renewals, which the client then opens again.
 */
export type RedirectConsent = "now" | "later" | "never";
