/** Recognizes a client's library from the headers of a call, to know how the client reacts if the member rejects the call. */
import { REDIRECT_HEADER, type RedirectConsent } from "../../src/api/impairments.ts";
import type { ServerCall } from "../../src/grpc/service.ts";

/** A call inside the process has the headers of its caller, whose earlier steps may have been executed. */
function isDirect(call: ServerCall): boolean {
  return call.refuse !== undefined;
}

/** etcd's Go client repeats a call after `REDIRECTED`, and resumes a stream. Other libraries may pass the error on. */
export function isGoClient(call: ServerCall): boolean {
  return (
    isDirect(call) &&
    call.header("client-api-version") !== undefined &&
    call.header("user-agent")?.includes("grpc-go/") === true
  );
}

/** Null unless the call comes from Quorate's client library, and may go to another member. */
export function consentOf(call: ServerCall): Exclude<RedirectConsent, "never"> | null {
  const value = isDirect(call) ? call.header(REDIRECT_HEADER) : undefined;
  return value === "now" || value === "later" ? value : null;
}

/** Whether the application has asked for the answer of this very member. */
export function namesMember(call: ServerCall): boolean {
  return call.header(REDIRECT_HEADER) === ("never" satisfies RedirectConsent);
}

export function requiresLeader(call: ServerCall): boolean {
  return call.header("hasleader") === "true";
}
