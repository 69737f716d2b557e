/** The client's side of a TLS handshake, as when a member connects to a peer. */
import { isIP } from "node:net";
import type { Duplex } from "node:stream";
import { connect, type SecureContext, type TLSSocket } from "node:tls";
import { withoutLastDot } from "../../../src/base/urls.ts";

/** The time limit for a handshake. The listeners for peers use the same limit. */
export const HANDSHAKE_MS_MAX = 10_000;

/**
 * Makes a TLS connection over `socket`. Node's own verification is off, because certificates are judged by Go's rules, as in
 * etcd. So once the handshake is complete, `findError` must verify the other end, using `findRejection` of `src/x509/chain.ts`
 * for its certificate chain. If `findError` returns a reason, the connection is closed and the promise rejects with that reason.
 */
export function shakeHands(
  socket: Duplex,
  host: string,
  secureContext: SecureContext,
  findError: (secure: TLSSocket) => string | null,
): Promise<TLSSocket> {
  const secure = connect({
    socket,
    secureContext,
    // SNI allows no addresses (RFC 6066 section 3).
    ...(isIP(host) === 0 ? { servername: withoutLastDot(host) } : {}),
    ALPNProtocols: ["h2"],
    rejectUnauthorized: false,
    checkServerIdentity: () => undefined,
  });
  return new Promise((resolve, reject) => {
    const fail = (reason: string): void => void secure.destroy(new Error(reason));
    const timer = setTimeout(fail, HANDSHAKE_MS_MAX, "the handshake took too long");
    secure.once("secureConnect", () => {
      clearTimeout(timer);
      const reason = findError(secure);
      if (reason === null) resolve(secure);
      else fail(reason);
    });
    secure.on("error", reject);
    secure.once("close", () => {
      clearTimeout(timer);
      reject(new Error("the connection was closed during its handshake"));
    });
  });
}
