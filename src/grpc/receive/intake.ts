/** Tells when the server as a whole is short of memory for requests. `connection-intake.ts` then slows each connection down. */
import { MemoryAccount } from "../../base/memory-account.ts";
import { SMALL_WINDOW_BYTES, STREAM_WINDOW_BYTES } from "../limits.ts";
import type { UnaryCall } from "../service.ts";

/** Memory is short once the running calls use this share of their account. One connection alone stays below it. */
const SHORT_CALLS_SHARE = 1 / 2;
/** This share of the account `requests` is kept for light connections. */
const SPARED_SHARE = 1 / 8;

/** The accounts of `memory-budgets.ts` that limit requests. Several servers may share them. */
export interface RequestLimits {
  readonly requests: MemoryAccount;
  readonly calls: MemoryAccount;
  readonly lockWaiters: MemoryAccount;
  /** Ends a call at a last limit. */
  reject(call: UnaryCall): void;
}

interface Sender {
  lowerWindows(bytes: number): void;
}

/** The last limit for requests that arrive or wait: whether `bytes` more fit. Light clients reach it after the heavy ones. */
export function fitsLastLimit(requests: MemoryAccount, bytes: number, isLight: boolean): boolean {
  return bytes <= requests.freeBytes - (isLight ? 0 : requests.bytesMax * SPARED_SHARE);
}

export class Intake {
  /** Whether windows can become small at all. A server without `RequestLimits` never makes clients wait. */
  readonly isLimited: boolean;
  readonly limits: RequestLimits;
  readonly #connections: Set<Sender> = new Set();

  constructor(limits: RequestLimits | undefined, held: MemoryAccount) {
    this.isLimited = limits !== undefined;
    const unlimited = new MemoryAccount(Infinity);
    this.limits = limits ?? {
      requests: held,
      calls: unlimited,
      lockWaiters: unlimited,
      reject: (call) => call.refuse?.(),
    };
  }

  get isMemoryShort(): boolean {
    const { requests, calls } = this.limits;
    return requests.isNeeded || calls.bytes >= calls.bytesMax * SHORT_CALLS_SHARE;
  }

  /**
   * The initial window while there is enough memory. An idle connection can use its window before it learns of a smaller one. So
   * one message on each connection must fit into half of the account `requests`. `leeway` counts more connections than there are.
   */
  usualWindowBytes(leeway: number = 1): number {
    const bytes = this.limits.requests.bytesMax / 2 / (this.#connections.size * leeway);
    return Math.max(
      SMALL_WINDOW_BYTES,
      Math.min(STREAM_WINDOW_BYTES, 2 ** Math.floor(Math.log2(bytes))),
    );
  }

  open(connection: Sender): void {
    const bytesBefore = this.usualWindowBytes();
    this.#connections.add(connection);
    const bytes = this.usualWindowBytes();
    if (bytes < bytesBefore) for (const each of this.#connections) each.lowerWindows(bytes);
    connection.lowerWindows(this.isMemoryShort ? SMALL_WINDOW_BYTES : bytes);
  }

  close(connection: Sender): void {
    this.#connections.delete(connection);
  }

  /**
   * Makes the flow-control windows of all connections small, not only those of heavy senders. Many clients that each send a
   * little need as much memory as one that sends much.
   */
  shrinkWindows(): void {
    for (const connection of this.#connections) connection.lowerWindows(SMALL_WINDOW_BYTES);
  }
}
