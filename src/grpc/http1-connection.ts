/**
 * Tracks one HTTP/1 connection of the server in `http1.ts`. It adds what node:http lacks: a memory limit for all connections
 * together, and a close that waits for pending replies.
 */
import type { IncomingMessage, ServerResponse } from "node:http";
import type { Socket } from "node:net";
import type { MemoryAccount } from "../base/memory-account.ts";
import type { Crowding } from "./crowding.ts";
import { addressOf } from "./peer.ts";
import { fitsLastLimit } from "./receive/intake.ts";
import { UnsentShare } from "./send/unsent-share.ts";

/** Each connection may hold this much even if the shared budget is used up, so that ordinary requests are always served. */
const GUARANTEED_BYTES = 16_384;

interface Accounts {
  /** Counts headers, and the bodies that are collected. */
  readonly requests: MemoryAccount;
  readonly unsent: MemoryAccount;
}

export class Http1Connection {
  readonly unsent: UnsentShare;
  readonly #socket: Socket;
  readonly #requests: MemoryAccount;
  readonly #openedAtMs: number = performance.now();
  #heldBytes = 0;
  /** The request whose body is arriving; null if the next bytes are headers. */
  #receiving: IncomingMessage | null = null;
  #unansweredRequests = 0;
  /** Whether a request was answered since `#wasUnused` was last called. */
  #hasAnswered = false;
  #draining = false;
  #isUpgraded = false;
  /** When `hasStalled` first saw the socket full, and the size of its queue at that time. Null once the socket has drained. */
  #stall: { readonly sinceMs: number; readonly bytes: number } | null = null;

  /** Call this after node:http got the socket, so that its parser sees each chunk first. */
  constructor(socket: Socket, { requests, unsent }: Accounts, crowding: Crowding) {
    this.unsent = new UnsentShare(unsent, { remoteAddress: addressOf(socket) }, socket);
    this.#socket = socket;
    this.#requests = requests;
    socket.on("data", (chunk: Buffer) => this.#onParsed(chunk.length));
    socket.on("drain", () => {
      this.#stall = null;
      this.unsent.countSocket();
    });
    socket.on("close", () => {
      this.unsent.close();
      this.#release();
    });
    crowding.watch(socket, () => this.#wasUnused());
  }

  /**
   * Charges `bytes` of memory to the budget until all requests of the connection are answered. Returns false if the connection
   * now holds more than it may. The bytes are charged even then.
   */
  hold(bytes: number): boolean {
    this.#heldBytes += bytes;
    this.#requests.add(bytes);
    return (
      this.#heldBytes <= GUARANTEED_BYTES || fitsLastLimit(this.#requests, 0, /* isLight */ false)
    );
  }

  onRequest(request: IncomingMessage, response: ServerResponse): void {
    this.#receiving = request;
    this.#unansweredRequests++;
    response.on("close", () => {
      this.#hasAnswered = true;
      if (--this.#unansweredRequests > 0) return;
      this.#release();
      if (this.#draining) this.#socket.destroySoon();
    });
  }

  /** The connection is a WebSocket from now on. It counts as a request that is never answered, so it is never closed as idle. */
  onUpgrade(): void {
    this.#isUpgraded = true;
    this.#unansweredRequests++;
  }

  /** Whether the client has read nothing for `stallMs`, and its memory is needed. Called about once a second. */
  hasStalled(nowMs: number, stallMs: number): boolean {
    const { writableNeedDrain, writableLength: bytes } = this.#socket;
    this.unsent.countSocket();
    if (!writableNeedDrain) return false;
    if (this.#stall === null || bytes < this.#stall.bytes) this.#stall = { sinceMs: nowMs, bytes };
    return nowMs - this.#stall.sinceMs >= stallMs && this.unsent.isNeeded;
  }

  /** Closes the connection as soon as its requests are answered. */
  drain(): void {
    this.#draining = true;
    if (this.#unansweredRequests === 0) this.#socket.destroySoon();
  }

  /** See `ServerCall.reconnect`. HTTP/1.1 has no GOAWAY, so the reply announces that the connection will close. */
  reconnect(response: ServerResponse, ageMsMin: number): boolean {
    if (this.#draining || performance.now() - this.#openedAtMs < ageMsMin) return false;
    if (!response.headersSent) response.shouldKeepAlive = false;
    this.drain();
    return true;
  }

  /** Whether the connection was idle since the last call. If connections are scarce, `Crowding` closes such connections. */
  #wasUnused(): boolean {
    const wasUnused = !this.#hasAnswered && this.#unansweredRequests === 0;
    this.#hasAnswered = false;
    return wasUnused;
  }

  /**
   * Counts a chunk of headers against the budget, and closes the connection if the budget is used up. A body is not counted here,
   * because the code that collects it calls `hold`.
   */
  #onParsed(bytes: number): void {
    if (this.#isUpgraded || this.#socket.destroyed) return;
    if (this.#receiving === null) {
      const fits = this.hold(bytes);
      if (!fits) this.#socket.destroy();
    } else if (this.#receiving.complete) {
      // This chunk has ended the request, so the next one begins the headers of another.
      this.#receiving = null;
    }
  }

  #release(): void {
    this.hold(-this.#heldBytes);
  }
}
