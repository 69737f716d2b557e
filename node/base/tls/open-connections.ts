/**
 * Tracks open TLS connections, and closes those whose other end has lost its trust through a reload. A revoked client's
 * connection is closed at once. Any other is first asked to leave, because the other end may have made it before it got a new
 * certificate. A client can then finish its calls, and a peer replaces the connection without losing a message
 * (`node/replica/peer/link.ts`).
 */
import type { PeerCertificate, TLSSocket } from "node:tls";
import type { Logger } from "../../../src/base/ports.ts";
import { addressOf } from "../../../src/grpc/peer.ts";
import type { TlsSettings } from "../config/tls.ts";
import { CA_REMOVED } from "./certificate-checks.ts";
import { LogLimit } from "./log-limit.ts";

/** How long a connection stays open after it was asked to leave. */
const GRACE_MS = 3_000;
/** That time is counted in this many timer steps. A pause of the event loop, however long, counts as one step. */
const GRACE_STEPS = 10;

/** Begins an orderly end of the connection. */
export type AskToLeave = (socket: TLSSocket) => void;

interface Tracked {
  /** The other end's certificate, with its chain. */
  readonly leaf: PeerCertificate;
  readonly askToLeave: AskToLeave;
}

export class OpenConnections {
  readonly #side: TlsSettings["side"];
  readonly #logger: Logger;
  /** Separate from the limit for rejections, which the clients that were closed use up when they reconnect. */
  readonly #logLimit: LogLimit = new LogLimit();
  readonly #tracked = new Map<TLSSocket, Tracked>();
  /** The listener for `close`, which all sockets share. */
  readonly #forget: (this: TLSSocket) => void;

  constructor(side: TlsSettings["side"], logger: Logger) {
    this.#side = side;
    this.#logger = logger;
    const tracked = this.#tracked;
    this.#forget = function (): void {
      tracked.delete(this);
    };
  }

  /** Tracks the socket until it closes. */
  add(socket: TLSSocket, leaf: PeerCertificate, askToLeave: AskToLeave): void {
    if (socket.destroyed) return;
    this.#tracked.set(socket, { leaf, askToLeave });
    socket.on("close", this.#forget);
  }

  /** Closes each connection for whose certificate `findError` returns a reason. */
  review(findError: (leaf: PeerCertificate) => string | null): void {
    for (const [socket, { leaf, askToLeave }] of this.#tracked) {
      const reason = socket.destroyed ? null : findError(leaf);
      if (reason === null) continue;
      this.#tracked.delete(socket);
      if (this.#logLimit.admits()) {
        const fields = { side: this.#side, remoteAddress: addressOf(socket), reason };
        this.#logger.warn(fields, "closing a TLS connection");
      }
      if (this.#side === "client" && reason !== CA_REMOVED) socket.destroy();
      else {
        destroyAfterGrace(socket);
        askToLeave(socket);
      }
    }
  }
}

function destroyAfterGrace(socket: TLSSocket): void {
  let stepsLeft = GRACE_STEPS;
  const timer = setInterval(() => {
    if (--stepsLeft === 0) socket.destroy();
  }, GRACE_MS / GRACE_STEPS).unref();
  socket.once("close", () => clearInterval(timer));
}
