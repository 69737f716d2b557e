/** Recognizes a client's library from the headers of a call, to know how the client reacts if the member rejects the call. */
import { REDIRECT_HEADER, type RedirectConsent } from "../../src/api/impairments.ts";
import type { ServerCall } from "../../src/grpc/service.ts";

/**
 * Whether the call comes directly from a client. A call inside the process has its caller's headers too, but the caller's earlier
 * steps may already have been executed.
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
 * Returns when Quorate's client library lets the call go to another member. Returns null for other libraries, and for a call that
 * must stay at this member.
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
