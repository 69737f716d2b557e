/**
 * Limits the memory of all responses that wait for their clients. Each connection counts its unsent bytes in an `Account`.
 * Without room, services wait, and whatever the client has stopped reading is ended.
 */
import type { Writable } from "node:stream";
import type { Caller } from "../../base/fair-queue.ts";
import { ClientBudget, ConnectionShare } from "../client-budget.ts";

/** Even without room, a stream may send this much if it can go straight to the socket. */
const UNQUEUED_BYTES_MAX = 65_536;
/** How often waiting streams check for room. Very many do so less often. */
const POLL_MS = 20;
const CHECKS_PER_MS = 100;

/** A stream that waits for room. */
export interface RoomSeeker {
  readonly ended: boolean;
  readonly roomBytes: number;
}

export class UnsentBudget extends ClientBudget {
  readonly #waiting = new Map<RoomSeeker, { bytes: number; callback: () => void }>();
  #isPollScheduled = false;

  /** See `StreamCall.onRoom`. */
  onRoom(seeker: RoomSeeker, bytes: number, callback: () => void): void {
    this.#waiting.set(seeker, { bytes, callback });
    this.#schedulePoll();
  }

  #schedulePoll(): void {
    if (this.#isPollScheduled || this.#waiting.size === 0) return;
    this.#isPollScheduled = true;
    setTimeout(() => this.#poll(), Math.max(POLL_MS, this.#waiting.size / CHECKS_PER_MS)).unref();
  }

  #poll(): void {
    const callbacks: (() => void)[] = [];
    for (const [seeker, { bytes, callback }] of this.#waiting) {
      if (!seeker.ended && seeker.roomBytes < bytes) continue;
      this.#waiting.delete(seeker);
      if (!seeker.ended) callbacks.push(callback);
    }
    this.#isPollScheduled = false;
    this.#schedulePoll();
    for (const callback of callbacks) callback();
  }
}

/** The unsent bytes of one connection: those in the queues of its streams, and those in the queue of its socket. */
export class Account extends ConnectionShare<UnsentBudget> {
  readonly #socket: Writable;
  #socketBytes = 0;

  constructor(budget: UnsentBudget, caller: Caller, socket: Writable) {
    super(budget, caller);
    this.#socket = socket;
  }

  /** Returns `StreamCall.roomBytes` for a stream that can pass `sendableBytes` to the connection now. */
  roomFor(sendableBytes: number): number {
    if (this.hasRoom) return Infinity;
    return this.#socket.writableNeedDrain ? 0 : Math.min(sendableBytes, UNQUEUED_BYTES_MAX);
  }

  /** Call this after writes to the socket, and when it drains. A short queue does not count, since no event reports its end. */
  countSocket(): void {
    const bytes = this.#socket.writableNeedDrain ? this.#socket.writableLength : 0;
    this.add(bytes - this.#socketBytes);
    this.#socketBytes = bytes;
  }
}

/** The part of an account that belongs to one stream. */
export class StreamShare {
  bytes = 0;
  readonly #account: Account;

  constructor(account: Account) {
    this.#account = account;
  }

  /** Counts `bytes` more, or fewer if negative. The share stops at 0, because a stream also sends bytes that were not counted. */
  add(bytes: number): void {
    const change = Math.max(bytes, -this.bytes);
    this.bytes += change;
    this.#account.add(change);
  }
}
