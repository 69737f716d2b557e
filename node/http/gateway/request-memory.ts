/**
 * Counts the memory of one request to the gateway in the accounts that gRPC uses too. Its text counts in `requests`. A large
 * unary request also needs room in `calls`, and its body is not read until it is the client's turn there.
 */
import { API_ERRORS, toError } from "../../../src/api/api-errors.ts";
import type { Caller } from "../../../src/base/fair-queue.ts";
import type { Holder } from "../../../src/base/memory-account.ts";
import { ConnectionShare } from "../../../src/grpc/connection-share.ts";
import { ASSURED_CALLS_BYTES, CALL_BYTES } from "../../../src/grpc/limits.ts";
import { fitsLastLimit } from "../../../src/grpc/receive/intake.ts";
import type { HttpStream } from "../../../src/grpc/service.ts";
import type { Accounts } from "../../config/memory.ts";

export interface RequestListener {
  /** The request has its room, after it has waited. */
  onTurn?(): void;
  /** The client has left its request unfinished, and other calls wait for its memory. Must end the request. */
  onOverdue(): void;
}

export class RequestMemory implements Holder {
  /** The bytes in `requests`. */
  heldBytes = 0;
  isWaiting = false;
  readonly #accounts: Accounts;
  readonly #stream: HttpStream;
  readonly #listener: RequestListener;
  readonly #share: ConnectionShare;
  #hasAskedForRoom = false;
  #isUnfinished = false;
  #isClosed = false;

  constructor(accounts: Accounts, caller: Caller, stream: HttpStream, listener: RequestListener) {
    this.#accounts = accounts;
    this.#stream = stream;
    this.#listener = listener;
    this.#share = new ConnectionShare(accounts.calls, caller);
  }

  get progress(): number | null {
    return this.isWaiting ? null : this.heldBytes;
  }

  /** Sets the size of the request's text. Throws at the last limit. */
  hold(textBytes: number, isUnfinished: boolean): void {
    const { requests } = this.#accounts;
    const bytes = textBytes === 0 ? 0 : CALL_BYTES + textBytes;
    const change = bytes - this.heldBytes;
    if (change > 0 && !fitsLastLimit(requests, change, /* isLight */ bytes < ASSURED_CALLS_BYTES))
      throw toError(API_ERRORS.tooManyRequests);
    requests.add(change);
    this.heldBytes = bytes;
    if (isUnfinished === this.#isUnfinished) return;
    this.#isUnfinished = isUnfinished;
    for (const account of [requests, this.#accounts.calls]) account.removeHolder(this);
    if (isUnfinished) this.#addHolder();
  }

  /** Takes room for a request of `bytes` if it is large, and has none yet. `isWaiting` then tells whether that takes time. */
  reserve(bytes: number): void {
    if (bytes < ASSURED_CALLS_BYTES || this.#hasAskedForRoom) return;
    this.#hasAskedForRoom = true;
    const share = this.#share;
    if (this.#isUnfinished) this.#addHolder();
    if (share.account.waitingCount === 0 && share.hasRoom) return share.add(bytes);
    this.isWaiting = true;
    this.#stream.pauseBody(true);
    share.account.wait({
      caller: share.caller,
      hasRoom: () => this.#isClosed || share.hasRoom,
      resume: () => {
        if (this.#isClosed) return;
        share.add(bytes);
        this.isWaiting = false;
        this.#stream.pauseBody(false);
        this.#listener.onTurn?.();
      },
    });
  }

  giveWay(): void {
    this.close();
    this.#listener.onOverdue();
  }

  /** Called once the request is answered or lost. The rest of its body is then read and discarded. */
  close(): void {
    this.#isClosed = true;
    this.hold(0, /* isUnfinished */ false);
    this.#share.close();
    if (this.isWaiting) this.#stream.pauseBody(false);
    this.isWaiting = false;
  }

  #addHolder(): void {
    this.#accounts.requests.addHolder(this);
    if (this.#hasAskedForRoom) this.#accounts.calls.addHolder(this);
  }
}
