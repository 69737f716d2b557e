/** Recognizes a client's library from the headers of a call, to know how the client reacts if the member rejects the call. */
import { REDIRECT_HEADER, type RedirectConsent } from "../../src/api/impairments.ts";
import type { ServerCall } from "../../src/grpc/service.ts";

/**
 * Whether the call comes directly from a client, in which case it has an HTTP/2 stream to refuse. A call that a service such as
 * Lock makes for a client has that client's headers too. But the client must not repeat its request, because the service's
 * earlier steps may already have been executed.
 */
function isDirect(call: ServerCall): boolean {
  return call.refuse !== undefined;
}

/**
 * Whether the caller is etcd's Go client, which repeats a call after `REDIRECTED`, and resumes a stream. Other libraries may pass
 * the error on to the application.
 */
export function isGoClient(call: ServerCall): boolean {
  return (
    isDirect(call) &&
    call.header("client-api-version") !== undefined &&
    call.header("user-agent")?.includes("grpc-go/") === true
  );
}

/**
 * Returns the consent of Quorate's client library to being sent to another member: "now" if the client is connected to another
 * member, and "later" if it only knows one. Returns null for other libraries, and for a call that must stay at this member.
 */
export function consentOf(call: ServerCall): Exclude<RedirectConsent, "never"> | null {
  const value = isDirect(call) ? call.header(REDIRECT_HEADER) : undefined;
  return value === "now" || value === "later" ? value : null;
}

/** Whether the application wants the answer from this member and no other. */
export function namesMember(call: ServerCall): boolean {
  return call.header(REDIRECT_HEADER) === ("never" satisfies RedirectConsent);
}

export function requiresLeader(call: ServerCall): boolean {
  return call.header("hasleader") === "true";
}
