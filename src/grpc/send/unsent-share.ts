/**
 * Counts the responses that wait for their clients, for each connection and each stream. Without room, services wait. Whatever a
 * client has stopped reading is ended once another call needs its memory.
 */
import type { Writable } from "node:stream";
import type { Caller } from "../../base/fair-queue.ts";
import type { MemoryAccount } from "../../base/memory-account.ts";
import { ConnectionShare } from "../connection-share.ts";

/** Even without room, a stream may send this much if it can go straight to the socket. */
const UNQUEUED_BYTES_MAX = 65_536;

/** The unsent bytes of one connection: those in the queues of its streams, and those in the queue of its socket. */
export class UnsentShare extends ConnectionShare {
  readonly #socket: Writable;
  #socketBytes = 0;

  constructor(account: MemoryAccount, caller: Caller, socket: Writable) {
    super(account, caller);
    this.#socket = socket;
  }

  /** Whether the socket takes no more. */
  get isSocketFull(): boolean {
    return this.#socket.writableNeedDrain;
  }

  /** Whether the connection has used up its share, and a call waits for that memory or the whole account is full. */
  get isNeeded(): boolean {
    return !this.hasRoom && (this.account.isNeeded || this.account.freeBytes <= 0);
  }

  /** Returns `Room.bytes` for a stream that can pass `sendableBytes` to the connection now. */
  roomFor(sendableBytes: number): number {
    if (this.hasRoom) return Infinity;
    return this.isSocketFull ? 0 : Math.min(sendableBytes, UNQUEUED_BYTES_MAX);
  }

  /** Call this after writes to the socket, and when it drains. A short queue does not count, since no event reports its end. */
  countSocket(): void {
    const bytes = this.#socket.writableNeedDrain ? this.#socket.writableLength : 0;
    this.add(bytes - this.#socketBytes);
    this.#socketBytes = bytes;
  }
}

/** The part of a connection's share that belongs to one call without a stream of its own. */
export class StreamShare {
  bytes = 0;
  readonly #unsent: UnsentShare;

  constructor(account: UnsentShare) {
    this.#unsent = account;
  }

  /** Counts `bytes` more, or fewer if negative. The share stops at 0, because a canceled call has given back all its bytes. */
  add(bytes: number): void {
    const change = Math.max(bytes, -this.bytes);
    this.bytes += change;
    this.#unsent.add(change);
  }
}
