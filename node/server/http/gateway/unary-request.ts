/**
 * Serves one request of the JSON gateway (`gateway.ts`) for a unary method: collects the JSON body, calls the gRPC method in this
 * process, and responds with its reply as JSON.
 */
import { assertDefined } from "../../../../src/base/assert.ts";
import { MESSAGES } from "../../../../src/api/gen/registry.ts";
import type { AnyMethod } from "../../../../src/api/method.ts";
import { API_ERRORS, toError } from "../../../../src/api/api-errors.ts";
import type { Timer } from "../../../../src/base/timer.ts";
import type { HttpReceiver } from "../../../../src/grpc/service.ts";
import { ASSURED_CALLS_BYTES } from "../../../../src/grpc/limits.ts";
import { UNFINISHED } from "../../../../src/grpc/send/lost-reply.ts";
import { type PartedReply, toCallError } from "../../rpc/local-parts.ts";
import { startDeadline } from "./deadline.ts";
import { type Exchange, reportUnreadable } from "./exchange.ts";
import { JsonSplitter } from "./json-splitter.ts";
import { RequestMemory } from "./request-memory.ts";
import { encodeRequest, textSizeMax } from "./request-message.ts";
import { encodeJson } from "./json-encode.ts";
import { writeLongBody } from "./rendering.ts";
import { OK_HEADERS, respondWith, toFailure } from "./reply.ts";

export class UnaryRequest implements HttpReceiver {
  readonly #exchange: Exchange;
  readonly #method: AnyMethod;
  readonly #splitter: JsonSplitter;
  readonly #memory: RequestMemory;
  readonly #abort = new AbortController();
  readonly #timer: Timer | null;
  /** The message is complete, and the rest of the body is ignored. */
  #ignoresBody = false;
  #answered = false;
  #parted: PartedReply | null = null;

  constructor(exchange: Exchange, method: AnyMethod) {
    this.#exchange = exchange;
    this.#method = method;
    this.#splitter = new JsonSplitter(textSizeMax(exchange.options.messageBytesMax));
    this.#timer = startDeadline(exchange.timeoutMs, () => {
      this.#fail(toError(API_ERRORS.deadlineExceeded));
      this.#abort.abort();
    });
    this.#memory = new RequestMemory(
      exchange.options.memory,
      exchange.caller,
      exchange.stream,
      () => this.#fail(toCallError(UNFINISHED.status, UNFINISHED.text)),
    );
  }

  /** Calls the method as soon as the JSON value is complete, because the body of a WebSocket has no end. */
  onData(bytes: Buffer): void {
    if (this.#ignoresBody) return;
    this.#splitter.push(bytes);
    this.#maybeCall(/* hasBodyEnded */ false);
  }

  onEnd(): void {
    if (this.#ignoresBody) return;
    this.#splitter.finish();
    this.#maybeCall(/* hasBodyEnded */ true);
  }

  onClose(): void {
    this.#memory.close();
    this.#parted?.drop();
    this.#ignoresBody = true;
    this.#timer?.cancel();
    // Abort only an unanswered call: an abort creates an error with a stack trace, which is too slow to do for every request.
    if (!this.#answered) this.#abort.abort();
    this.#answered = true;
  }

  /** Calls the method if the JSON value is complete. An empty body is an empty message. */
  #maybeCall(hasBodyEnded: boolean): void {
    this.#guard(() => {
      const text = this.#splitter.next(hasBodyEnded);
      const isComplete = text !== null || hasBodyEnded;
      const bytes = text?.length ?? this.#splitter.size;
      this.#memory.hold(bytes, !isComplete);
      if (!isComplete) return this.#memory.expect(this.#expectedBytes(bytes));
      this.#ignoresBody = true;
      this.#memory.admit(bytes, () => this.#guard(() => this.#call(text)));
    });
  }

  /** A body of unknown size counts as the largest one once it is known not to be small. */
  #expectedBytes(receivedBytes: number): number {
    const { bodyBytes, options } = this.#exchange;
    const bytes = bodyBytes ?? (receivedBytes < ASSURED_CALLS_BYTES ? 0 : Infinity);
    return Math.min(bytes, options.messageBytesMax);
  }

  #call(text: string | null): void {
    const { options, caller } = this.#exchange;
    const request = encodeRequest(this.#method, text, options.messageBytesMax);
    options.local.unaryReply(caller, this.#method.path, request, this.#abort.signal).then(
      (reply) => this.#reply(reply),
      (error: unknown) => this.#fail(error),
    );
  }

  #guard(run: () => void): void {
    try {
      run();
    } catch (error) {
      reportUnreadable(this.#exchange, this.#method.path);
      this.#fail(error);
    }
  }

  #reply(reply: Uint8Array | PartedReply): void {
    const isWhole = reply instanceof Uint8Array;
    if (this.#answered) return isWhole ? undefined : reply.drop();
    this.#answered = true;
    this.#memory.close();
    const { stream } = this.#exchange;
    const type = assertDefined(MESSAGES[this.#method.responseType], "a message");
    const headers = { ...this.#exchange.headers, ...OK_HEADERS };
    if (isWhole) {
      const body = encodeJson(type, reply, /* escapeHtml */ false);
      return stream.respond({ status: 200, headers, body });
    }
    this.#parted = reply;
    const message = { type, size: reply.size, parts: () => reply.parts() };
    stream.writeHead(200, headers);
    writeLongBody(this.#exchange, message).then(
      () => stream.end(),
      () => stream.abort(),
    );
  }

  #fail(error: unknown): void {
    this.#ignoresBody = true;
    this.#memory.close();
    if (this.#answered) return;
    this.#answered = true;
    respondWith(this.#exchange.stream, toFailure(error), this.#exchange.headers);
  }
}
