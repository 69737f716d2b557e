/** Reads the name of a client from the client's certificate. */
import type { ServerCall } from "../../../src/grpc/service.ts";

/** Returns the common name, or an empty string if the client has shown no certificate. */
export function certificateName({ certificate }: ServerCall): string {
  const name = certificate?.subject.CN;
  return typeof name === "string" ? name : "";
}
