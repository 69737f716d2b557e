/**
 * Implements Election.Observe, which streams the leader of an election among clients (not Raft's leader), and every value that
 * it proclaims. Each candidate has a key under the election's prefix, and the key that was created first leads. The call reads
 * and watches these keys through the member's own KV and Watch services, with the client's permissions.
 */
import { decodeLeaderRequest, encodeLeaderResponse } from "../../../../../src/api/gen/election.ts";
import type { LeaderResponse } from "../../../../../src/api/gen/election.ts";
import { KV } from "../../../../../src/api/gen/methods.ts";
import { EventType } from "../../../../../src/api/gen/mvcc.ts";
import { copyBytes } from "../../../../../src/base/bytes.ts";
import { QuorateError } from "../../../../../src/base/errors.ts";
import type { Pace, Producer } from "../../../../../src/base/producer.ts";
import { Status, type StreamCall, type StreamReceiver } from "../../../../../src/grpc/service.ts";
import { failWith } from "../../../../replica/consensus/fail.ts";
import {
  queuePrefix,
  firstInQueue,
  sessionOf,
  watchPrefix,
  watchUntil,
  type Session,
} from "./lock-queue.ts";
import type { LocalCalls } from "../../local-call.ts";

/** What may wait for a slow client before the watch pauses. */
const PACE: Pace = { queuedBytesMax: 128 * 1024, resumeBytes: 128 * 1024 };

export function openObserve(local: LocalCalls, call: StreamCall): StreamReceiver {
  return new ObserveCall(sessionOf(local, call), call);
}

class ObserveCall implements StreamReceiver, Producer {
  readonly pace: Pace = PACE;
  readonly #session: Session;
  readonly #call: StreamCall;
  readonly #abort = new AbortController();
  #started = false;
  /** The `consumed` callbacks of watch responses that wait for `produce`. */
  readonly #unconsumed: (() => void)[] = [];

  constructor(session: Session, call: StreamCall) {
    this.#session = session;
    this.#call = call;
  }

  onMessage(message: Uint8Array): void {
    if (this.#started) return;
    this.#started = true;
    try {
      const { name } = decodeLeaderRequest(copyBytes(message));
      this.#run(queuePrefix(name)).catch((error: unknown) => {
        // End with the error. etcd hides it, and ends the stream with OK.
        this.#call.end(Status.unknown, QuorateError.from(error).message);
      });
    } catch (error) {
      failWith(this.#call, error);
    }
  }

  onHalfClose(): void {
    // The only request has arrived already.
  }

  onClose(): void {
    this.#abort.abort();
  }

  async #run(prefix: Uint8Array): Promise<never> {
    const { local, caller } = this.#session;
    for (;;) {
      const { header, kvs } = await local.unary(
        caller,
        KV.range,
        firstInQueue(prefix),
        this.#abort.signal,
      );
      const [kv = null] = kvs;
      const leader =
        kv === null ? await this.#awaitLeader(prefix, header?.revision ?? 0) : { header, kv };
      this.#call.send(encodeLeaderResponse(leader));
      await this.#sendProclaimedValues(leader);
    }
  }

  /** Waits for the first candidate of an election that has none, which is the first put at or after `revision`. */
  async #awaitLeader(prefix: Uint8Array, revision: number): Promise<LeaderResponse> {
    let found: LeaderResponse = { header: null, kv: null };
    const watch = watchPrefix(prefix, revision);
    await watchUntil(this.#session, watch, this.#abort.signal, ({ header, events }, consumed) => {
      consumed();
      const put = events.find(({ type }) => type === EventType.put);
      if (header === null || put?.kv === undefined || put.kv === null) return false;
      // The next watch begins after the header's revision. The response may contain changes after the put, so the header gets
      // the put's revision, and the next watch sees those changes again.
      found = { header: { ...header, revision: put.kv.modRevision }, kv: put.kv };
      return true;
    });
    return found;
  }

  /** Sends every value that the leader proclaims, until its key is deleted. */
  async #sendProclaimedValues({ header, kv }: LeaderResponse): Promise<void> {
    if (kv === null) return;
    const watch = { key: kv.key, startRevision: (header?.revision ?? 0) + 1 };
    await watchUntil(this.#session, watch, this.#abort.signal, (response, consumed) => {
      if (this.#unconsumed.push(consumed) === 1) this.#call.pull(this);
      for (const event of response.events) {
        if (event.type === EventType.delete) return true;
        this.#call.send(encodeLeaderResponse({ header: response.header, kv: event.kv }));
      }
      return false;
    });
  }

  /**
   * Marks the watch responses as consumed. The watch pauses while too many are unconsumed, so a slow client cannot fill this
   * member's memory.
   */
  produce(): void {
    for (const consumed of this.#unconsumed.splice(0)) consumed();
  }
}
