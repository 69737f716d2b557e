/**
 * Counts the memory of one request to the gateway in the accounts that gRPC uses too. It counts in `requests` while it arrives
 * and waits. A large unary request is read only once its whole body has room there, so that every upload can finish. It needs
 * room in `calls` only when it is complete, because that account would otherwise be full of slow uploads.
 */
import { API_ERRORS, toError } from "../../../../src/api/api-errors.ts";
import type { Caller } from "../../../../src/base/fair-queue.ts";
import type { Holder } from "../../../../src/base/memory-account.ts";
import { ConnectionShare } from "../../../../src/grpc/connection-share.ts";
import { ASSURED_CALLS_BYTES, CALL_BYTES } from "../../../../src/grpc/limits.ts";
import { fitsLastLimit } from "../../../../src/grpc/receive/intake.ts";
import type { HttpStream } from "../../../../src/grpc/service.ts";
import type { Accounts } from "../../../base/config/memory.ts";

export class RequestMemory implements Holder {
  readonly #stream: HttpStream;
  readonly #onOverdue: () => void;
  /** The room for the whole body in `requests`, and what has arrived beyond that room. */
  readonly #upload: ConnectionShare;
  #excessBytes = 0;
  readonly #call: ConnectionShare;
  #arrivedBytes = 0;
  #hasAskedForRoom = false;
  #isPaused = false;
  #isUnfinished = false;
  #isClosed = false;

  /** `onOverdue` must end the request. It is called if the client leaves it unfinished while other calls wait for its memory. */
  constructor(accounts: Accounts, caller: Caller, stream: HttpStream, onOverdue: () => void) {
    this.#stream = stream;
    this.#onOverdue = onOverdue;
    this.#upload = new ConnectionShare(accounts.requests, caller);
    this.#call = new ConnectionShare(accounts.calls, caller);
  }

  get heldBytes(): number {
    return this.#upload.bytes + this.#excessBytes;
  }

  get progress(): number | null {
    return this.#isPaused ? null : this.#arrivedBytes;
  }

  /** Sets the size of the request's text. Throws at the last limit. */
  hold(textBytes: number, isUnfinished: boolean): void {
    const requests = this.#upload.account;
    const bytes = textBytes === 0 ? 0 : CALL_BYTES + textBytes;
    const change = bytes - this.heldBytes;
    if (change > 0 && !fitsLastLimit(requests, change, /* isLight */ bytes < ASSURED_CALLS_BYTES))
      throw toError(API_ERRORS.tooManyRequests);
    this.#arrivedBytes = bytes;
    this.#countExcess();
    if (isUnfinished === this.#isUnfinished) return;
    this.#isUnfinished = isUnfinished;
    if (isUnfinished) requests.addHolder(this);
    else requests.removeHolder(this);
  }

  /** Takes room for an unfinished body of `bodyBytes` if it is large, and has none yet. The body is not read until then. */
  expect(bodyBytes: number): void {
    if (bodyBytes < ASSURED_CALLS_BYTES || this.#hasAskedForRoom) return;
    this.#hasAskedForRoom = true;
    const upload = this.#upload;
    const bytes = CALL_BYTES + bodyBytes;
    const take = (): void => {
      upload.add(bytes);
      this.#countExcess();
      this.#pause(false);
    };
    if (upload.account.waitingCount === 0 && upload.hasRoomFor(bytes)) return take();
    this.#pause(true);
    upload.awaitRoom(bytes, take);
  }

  /** Calls `begin` once the complete request has room, unless it is lost before. */
  admit(bytes: number, begin: () => void): void {
    if (bytes < ASSURED_CALLS_BYTES) return begin();
    const call = this.#call;
    const take = (): void => {
      if (this.#isClosed) return;
      call.add(bytes);
      this.#leaveRequests();
      begin();
    };
    if (call.account.waitingCount === 0 && call.hasRoomFor(bytes)) take();
    else call.awaitRoom(bytes, take);
  }

  evict(): void {
    this.close();
    this.#onOverdue();
  }

  /** Called once the request is answered or lost. The rest of its body is then read and discarded. */
  close(): void {
    this.#isClosed = true;
    this.#leaveRequests();
    this.#call.close();
  }

  #leaveRequests(): void {
    this.#upload.close();
    this.hold(0, /* isUnfinished */ false);
    this.#pause(false);
  }

  #countExcess(): void {
    const bytes = Math.max(0, this.#arrivedBytes - this.#upload.bytes);
    this.#upload.account.add(bytes - this.#excessBytes);
    this.#excessBytes = bytes;
  }

  #pause(isPaused: boolean): void {
    if (isPaused !== this.#isPaused) this.#stream.pauseBody(isPaused);
    this.#isPaused = isPaused;
  }
}
