/**
 * Part of `quorate ctl follow check`, which tests whether a new Quorate cluster can follow the cluster at --endpoints. This part
 * checks whether Quorate members can reuse the certificates of that cluster.
 */
import type { X509Certificate } from "node:crypto";
import { once } from "node:events";
import { connect } from "node:net";
import { createSecureContext, type SecureContext, type TLSSocket } from "node:tls";
import { dialHost, hostUrl, portOf } from "../../../src/base/urls.ts";
import { readPem, type TlsOptions } from "../../../src/client/tls.ts";
import {
  findKeyError,
  findRejection,
  openSslReason,
  parseCertificates,
} from "../../../src/x509/chain.ts";
import { findNameError } from "../../../src/x509/hosts.ts";
import { leafOf } from "../../../src/x509/shown.ts";
import { shakeHands } from "../../base/tls/handshake.ts";
import { hasWeakKey, tryHandshake } from "../../base/tls/trial.ts";

/** The time limit for connecting to a peer URL. It is short, because firewalls often drop the packets to peer ports. */
const CONNECT_MS_MAX = 2_000;

export interface CertificateCheck {
  /** Where the certificate comes from: a flag or a peer URL. */
  readonly source: string;
  readonly result: "accepted" | "rejected" | "not checked";
  readonly reason: string;
}

type Outcome = Omit<CertificateCheck, "source">;
const ACCEPTED: Outcome = { result: "accepted", reason: "" };
const OTHER_CA: Outcome = { result: "not checked", reason: "its CA is not in --cacert" };

/**
 * Checks the certificate of --cert, and the certificates that the peer URLs present. Those of the client endpoints were already
 * checked when the client connected.
 */
export async function checkCertificates(
  tls: TlsOptions,
  peerUrls: readonly string[],
): Promise<CertificateCheck[]> {
  const [ca, cert, key] = [tls.ca, tls.cert, tls.key].map((pem) => readPem(pem) ?? undefined);
  const trusted = parseCertificates(ca?.toString("latin1") ?? "");
  const context = createSecureContext({ ca, cert, key, allowPartialTrustChain: true });
  const checks = peerUrls
    .filter((url) => url.startsWith("https:"))
    .map(async (source) => ({ source, ...(await checkPeer(source, context, trusted)) }));
  const peers = await Promise.all(checks);
  if (cert === undefined) return peers;
  // A handshake in memory shows whether a member would accept --cert from a client. `rejection` is null if it would.
  const own = await tryHandshake({ ca, cert, key }, context, trusted).then(
    ({ client: rejection }): Outcome => {
      if (rejection === null) return ACCEPTED;
      return rejection.isUnknownIssuer
        ? OTHER_CA
        : { result: "rejected", reason: rejection.reason };
    },
    notChecked,
  );
  return [{ source: "--cert", ...own }, ...peers];
}

async function checkPeer(
  peerUrl: string,
  context: SecureContext,
  trusted: readonly X509Certificate[],
): Promise<Outcome> {
  const url = hostUrl(peerUrl);
  const host = dialHost(url.hostname);
  const socket = connect({ host, port: portOf(url) });
  try {
    await once(socket, "connect", { signal: AbortSignal.timeout(CONNECT_MS_MAX) });
    // `() => null` lets the handshake accept any certificate, so that it can be judged afterward.
    return judgeCertificate(await shakeHands(socket, host, context, () => null), host, trusted);
  } catch (error) {
    return notChecked(error);
  } finally {
    socket.destroy();
  }
}

function judgeCertificate(
  socket: TLSSocket,
  host: string,
  trusted: readonly X509Certificate[],
): Outcome {
  const leaf = leafOf(socket);
  if (leaf === null) return notChecked("no certificate was shown");
  if (hasWeakKey(leaf))
    return { result: "rejected", reason: `the certificate ${findKeyError(leaf)}` };
  const rejection = findRejection(socket, trusted, "server");
  if (rejection?.isUnknownIssuer === true) return OTHER_CA;
  const reason = rejection?.reason ?? findNameError(leaf, host);
  return reason === null ? ACCEPTED : { result: "rejected", reason };
}

function notChecked(error: unknown): Outcome {
  const hasTimedOut = error instanceof Error && error.name === "AbortError";
  return { result: "not checked", reason: hasTimedOut ? "no answer" : openSslReason(error) };
}
