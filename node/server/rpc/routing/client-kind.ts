/**
 * Reads from the headers of a call which library the client uses, and what the client allows. A member that is slow or cannot
 * serve may reject a call, so that the client repeats it at another member. That helps only with libraries that do repeat it.
 */
import { REDIRECT_HEADER, type RedirectConsent } from "../../../../src/api/impairments.ts";
import type { ServerCall } from "../../../../src/grpc/service.ts";

/**
 * Whether the client sent this very call. Only such a call has its own HTTP/2 stream, and therefore the method `refuse`.
 *
 * A service such as Lock makes calls on behalf of a client, with that client's headers. Rejecting one of those must not make the
 * client repeat its request, because the service may already have executed earlier steps of it.
 */
function isDirect(call: ServerCall): boolean {
  return call.refuse !== undefined;
}

/**
 * Whether the caller is etcd's Go client. That client repeats a call that fails with the error text `REDIRECTED` (see
 * `impairments.ts`), and resumes a stream. Other libraries may pass the error on to the application.
 */
export function isGoClient(call: ServerCall): boolean {
  return (
    isDirect(call) &&
    call.header("client-api-version") !== undefined &&
    call.header("user-agent")?.includes("grpc-go/") === true
  );
}

/** Whether the call has the headers of a stream of etcd's grpc-proxy, which leaves out the version of etcd's Go client. */
export function mayBeProxy(call: ServerCall): boolean {
  const isGo = call.header("user-agent")?.includes("grpc-go/") === true;
  return isGo && call.header("client-api-version") === undefined;
}

/**
 * Returns whether Quorate's client library agrees to be redirected to another member:
 * - "now": it does, and it is already connected to another member.
 * - "later": it does, but it only knows of another member, and is not connected to it.
 * - null: the call must stay at this member, or it comes from another library.
 */
export function redirectConsentOf(call: ServerCall): Exclude<RedirectConsent, "never"> | null {
  const value = isDirect(call) ? call.header(REDIRECT_HEADER) : undefined;
  return value === "now" || value === "later" ? value : null;
}

/** Whether the application wants the answer from this member and no other. */
export function namesMember(call: ServerCall): boolean {
  return call.header(REDIRECT_HEADER) === ("never" satisfies RedirectConsent);
}

/** Whether the client wants the call to fail while the member has no leader. etcd's `WithRequireLeader` sets this header. */
export function requiresLeader(call: ServerCall): boolean {
  return call.header("hasleader") === "true";
}
