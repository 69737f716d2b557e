/**
 * Records the clients that connect with a certificate that is about to expire. Only handshakes count: a connection keeps its
 * certificate for months, although the client may have a new one for the next connection.
 */
import type { PeerCertificate } from "node:tls";
import { isRenewalOverdue } from "../../src/api/certificate-expiry.ts";
import { withoutPort } from "../../src/base/urls.ts";
import type { EventRecord } from "./event-record.ts";

export function recordIfExpiring(
  events: EventRecord,
  leaf: PeerCertificate,
  remoteAddress: string,
): void {
  const notAfterMs = Date.parse(leaf.valid_to);
  const leftMs = notAfterMs - Date.now();
  if (!isRenewalOverdue(leftMs, notAfterMs - Date.parse(leaf.valid_from))) return;
  // As in Go, the last common name counts.
  const user = [leaf.subject.CN].flat().at(-1) ?? "";
  const address = withoutPort(remoteAddress);
  events.episode({ kind: "expiringCertificate", cause: "", user, address, totalMs: leftMs })
    .count++;
}
