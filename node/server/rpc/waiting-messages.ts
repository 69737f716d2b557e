/** Queues the messages of a stream that cannot handle them yet, for example until this member has caught up with the cluster. */
import type { ApiError } from "../../../src/api/api-errors.ts";
import { copyBytes } from "../../../src/base/bytes.ts";
import type { MemoryAccount } from "../../../src/base/memory-account.ts";
import type { ServerCall, StreamReceiver } from "../../../src/grpc/service.ts";
import { fail, failWith } from "../../replica/consensus/fail.ts";

/** The memory of a queued message, apart from its bytes. */
const MESSAGE_BYTES = 256;
/** A stream may always have this much, and never more than this share of the account. */
const ASSURED_BYTES = 64 * 1024;
const ACCOUNT_SHARE = 1 / 8;

/** etcd's Go client would give up its watchers after "too many requests". After UNAVAILABLE, it opens them again. */
export const STREAM_OVERFLOW: ApiError = {
  code: "unavailable",
  text: "quorate: too many messages of this stream wait for the member",
};

/** The last limit for a stream whose waiting messages have `bytes` in the account `requests`. */
export function isOverflowing(account: MemoryAccount, bytes: number): boolean {
  if (bytes <= ASSURED_BYTES) return false;
  return account.freeBytes <= 0 || bytes > account.bytesMax * ACCOUNT_SHARE;
}

export class WaitingMessages {
  readonly #call: ServerCall;
  readonly #account: MemoryAccount;
  #messages: Uint8Array[] = [];
  #bytes = 0;

  /** The owner must call `handOver` or `drop`, at the latest when the stream closes. */
  constructor(call: ServerCall, account: MemoryAccount) {
    this.#call = call;
    this.#account = account;
  }

  add(message: Uint8Array): void {
    if (isOverflowing(this.#account, this.#bytes)) return fail(this.#call, STREAM_OVERFLOW);
    this.#bytes += MESSAGE_BYTES + message.length;
    this.#account.add(MESSAGE_BYTES + message.length);
    this.#messages.push(copyBytes(message));
  }

  /** Passes the queued messages to `receive` in order, and stops if the call ends. */
  handOver(receive: (message: Uint8Array) => void): void {
    const messages = this.#messages;
    this.drop();
    for (const message of messages) if (!this.#call.ended) receive(message);
  }

  drop(): void {
    this.#account.add(-this.#bytes);
    this.#messages = [];
    this.#bytes = 0;
  }
}

/** A stream whose service opens it later. What the client does until then is replayed in order. */
export class DeferredStream implements StreamReceiver {
  readonly #call: ServerCall;
  readonly #waiting: WaitingMessages;
  #receiver: StreamReceiver | null = null;
  #isHalfClosed = false;

  constructor(call: ServerCall, account: MemoryAccount) {
    this.#call = call;
    this.#waiting = new WaitingMessages(call, account);
  }

  /** Does nothing if the call has ended. */
  open(open: () => StreamReceiver): void {
    const call = this.#call;
    try {
      const receiver = call.ended ? null : open();
      this.#receiver = receiver;
      this.#waiting.handOver((message) => receiver?.onMessage(message));
      if (this.#isHalfClosed && !call.ended) receiver?.onHalfClose();
    } catch (error) {
      failWith(call, error);
    }
  }

  onMessage(message: Uint8Array): void {
    if (this.#receiver === null) this.#waiting.add(message);
    else this.#receiver.onMessage(message);
  }

  onHalfClose(): void {
    this.#isHalfClosed = true;
    this.#receiver?.onHalfClose();
  }

  onClose(): void {
    this.#waiting.drop();
    this.#receiver?.onClose();
  }
}
