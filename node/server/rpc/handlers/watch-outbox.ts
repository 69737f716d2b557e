/**
 * Sends the responses with the events of large revisions on one Watch stream. Such a response is sent part by part, as the client
 * reads it, so all other responses of the stream wait behind it.
 */
import type { Holder } from "../../../../src/base/memory-account.ts";
import { UNREAD } from "../../../../src/grpc/send/lost-reply.ts";
import type { PartedMessage, MessagePart, StreamCall } from "../../../../src/grpc/service.ts";
import type { PackedEvents } from "../../../../src/mvcc/watch/packed-events.ts";
import { API_ERRORS } from "../../../../src/api/api-errors.ts";
import type { Accounts } from "../../../base/config/memory.ts";
import { fail } from "../../../replica/consensus/fail.ts";
import { systemScheduler } from "../../../base/runtime/scheduler.ts";
import { WaitingMessages } from "../waiting-messages.ts";
import type { PackedMessage } from "./watch-responses.ts";

interface Response {
  readonly events: PackedEvents;
  /** Divides the response into its messages, when its turn has come. */
  readonly messages: () => readonly PackedMessage[];
}

export class WatchOutbox implements Holder {
  /** The chunks that are in memory are dropped for newer ones, so no call waits for them. */
  readonly heldBytes = 0;
  /** The size of the events that were not sent yet. */
  bytes = 0;
  /** The responses without events that wait. */
  readonly later: WaitingMessages;
  readonly #call: StreamCall;
  readonly #memory: Accounts;
  readonly #onEmpty: () => void;
  readonly #responses = new Set<Response>();
  #readCount = 0;

  /** `onEmpty` is called after everything was passed to `call`. The outbox must not be used after that. */
  constructor(call: StreamCall, memory: Accounts, onEmpty: () => void) {
    this.#call = call;
    this.#memory = memory;
    this.#onEmpty = onEmpty;
    this.later = new WaitingMessages(call, memory.requests);
    memory.readAhead.addHolder(this);
  }

  get progress(): number | null {
    return this.#call.awaitsClient ? this.#readCount : null;
  }

  get readProgress(): number {
    return this.#call.readProgress ?? 0;
  }

  /** The responses are in the order of their revisions, unless their watchers began at different ones. */
  get delaysCompaction(): boolean {
    return this.#responses.values().some(({ events }) => events.delaysCompaction);
  }

  add(response: Response): void {
    response.events.retain();
    this.bytes += response.events.bytes;
    if (this.#responses.add(response).size === 1) void this.#sendAll();
  }

  evict(): void {
    this.#call.end(UNREAD.status, UNREAD.text);
  }

  close(): void {
    this.#memory.readAhead.removeHolder(this);
    for (const { events } of this.#responses) events.release();
    this.#responses.clear();
    this.later.drop();
  }

  async #sendAll(): Promise<void> {
    const call = this.#call;
    try {
      for (const response of this.#responses) {
        const { events } = response;
        for (const message of response.messages())
          await call.sendLong(this.#toLong(events, message));
        if (call.ended) return;
        this.#responses.delete(response);
        this.bytes -= events.bytes;
        events.release();
      }
    } catch {
      // A snapshot has replaced the history. The client opens the stream again, and continues after its last whole response.
      return fail(call, API_ERRORS.timeout);
    }
    this.later.handOver((message) => call.send(message));
    this.close();
    this.#onEmpty();
  }

  #toLong(events: PackedEvents, { head, chunks }: PackedMessage): PartedMessage {
    const parts = chunks.map((chunk): MessagePart => {
      const read = async (): Promise<Uint8Array> => {
        await systemScheduler.turn(this.#call);
        this.#readCount++;
        return await events.read(chunk);
      };
      return { bytes: chunk.bytes, read };
    });
    parts.unshift({ bytes: head.length, read: () => Promise.resolve(head) });
    return { bytes: parts.reduce((sum, { bytes }) => sum + bytes, 0), parts };
  }
}
