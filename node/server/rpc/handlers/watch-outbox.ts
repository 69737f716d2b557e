/**
 * Sends the responses with the events of large revisions on one Watch stream. Such a response is sent part by part, as the client
 * reads it, so all other responses of the stream wait behind it.
 */
import type { MemoryAccount } from "../../../../src/base/memory-account.ts";
import type { Stake } from "../../../../src/base/producer.ts";
import type { MessagePart, StreamCall } from "../../../../src/grpc/service.ts";
import type { PackedEvents } from "../../../../src/mvcc/watch/packed-events.ts";
import { API_ERRORS } from "../../../../src/api/api-errors.ts";
import type { Accounts } from "../../../base/config/memory.ts";
import { fail, failWith } from "../../../replica/consensus/fail.ts";
import { systemScheduler } from "../../../base/runtime/scheduler.ts";
import { WaitingMessages } from "../waiting-messages.ts";
import type { PackedMessage } from "./watch-responses.ts";

interface Response {
  readonly events: PackedEvents;
  /** Divides the response into its messages, when its turn has come. */
  readonly messages: () => readonly PackedMessage[];
}

export class WatchOutbox implements Stake {
  readonly account: MemoryAccount;
  /** The chunks that are in memory are dropped for newer ones, so no call waits for them. */
  readonly heldBytes = 0;
  /** The size of the events that were not sent yet. */
  bytes = 0;
  /** The responses without events that wait. */
  readonly later: WaitingMessages;
  readonly #call: StreamCall;
  readonly #onEmpty: () => void;
  readonly #responses = new Set<Response>();

  /** `onEmpty` is called after everything was passed to `call`. The outbox must not be used after that. */
  constructor(call: StreamCall, memory: Accounts, onEmpty: () => void) {
    this.#call = call;
    this.account = memory.readAhead;
    this.#onEmpty = onEmpty;
    this.later = new WaitingMessages(call, memory.requests);
  }

  /** The responses are in the order of their revisions, unless their watchers began at different ones. */
  get delaysCompaction(): boolean {
    return this.#responses.values().some(({ events }) => events.delaysCompaction);
  }

  add(response: Response): void {
    response.events.retain();
    this.bytes += response.events.bytes;
    if (this.#responses.add(response).size === 1)
      this.#sendAll().catch((error: unknown) => failWith(this.#call, error));
  }

  close(): void {
    for (const { events } of this.#responses) events.release();
    this.#responses.clear();
    this.later.drop();
  }

  async #sendAll(): Promise<void> {
    const call = this.#call;
    for (const response of this.#responses) {
      const { events } = response;
      for (const message of response.messages()) {
        // A snapshot has replaced the history. The client opens the stream again, and continues after its last whole response.
        if (!(await this.#write(events, message))) return fail(call, API_ERRORS.timeout);
      }
      if (call.ended) return;
      this.#responses.delete(response);
      this.bytes -= events.bytes;
      events.release();
    }
    this.later.handOver((message) => call.send(message));
    this.close();
    this.#onEmpty();
  }

  /** Resolves with false if a chunk could not be read. May never settle if the call ends. */
  #write(events: PackedEvents, { head, chunks }: PackedMessage): Promise<boolean> {
    const parts = chunks.map((chunk): MessagePart => {
      const read = async (): Promise<Uint8Array> => {
        await systemScheduler.turn(this.#call);
        return await events.read(chunk);
      };
      return { bytes: chunk.bytes, read };
    });
    parts.unshift({ bytes: head.length, read: () => Promise.resolve(head) });
    const bytes = parts.reduce((sum, part) => sum + part.bytes, 0);
    return new Promise((onDone) => this.#call.write({ bytes, parts, stake: this, onDone }));
  }
}
