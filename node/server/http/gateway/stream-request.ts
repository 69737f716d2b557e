/**
 * Serves one request of the JSON gateway (the HTTP API) for a streaming gRPC method, such as Watch.
 *
 * The request body has one JSON message, or any number of them if the method takes a stream. In the response, each reply is a
 * line `{"result":…}`, and an error after the replies is a line `{"error":…}`.
 */
import { API_ERRORS, GRPC_STATUS } from "../../../../src/api/api-errors.ts";
import { MESSAGES } from "../../../../src/api/gen/registry.ts";
import type { AnyMethod } from "../../../../src/api/method.ts";
import { assertDefined } from "../../../../src/base/assert.ts";
import { QuorateError } from "../../../../src/base/errors.ts";
import type { Timer } from "../../../../src/base/timer.ts";
import { Status, type HttpReceiver, type PartedMessage } from "../../../../src/grpc/service.ts";
import { UNFINISHED } from "../../../../src/grpc/send/lost-reply.ts";
import { type LocalStream, SHORT_BYTES_MAX } from "../../rpc/local-call.ts";
import { startDeadline } from "./deadline.ts";
import { type Exchange, reportUnreadable } from "./exchange.ts";
import { JsonSplitter } from "./json-splitter.ts";
import { failureJson, OK_HEADERS, QUEUED_BYTES_MAX, respondWith, toFailure } from "./reply.ts";
import type { Failure } from "./reply.ts";
import { shortLine, toLongJson, writeLongLine } from "./rendering.ts";
import { RequestMemory } from "./request-memory.ts";
import { encodeRequest, textSizeMax } from "./request-message.ts";

/** A reply that is read while it is written. `resolve` tells the call that it may send again. */
interface LongReply {
  readonly message: PartedMessage;
  resolve(): void;
}

export class StreamRequest implements HttpReceiver {
  readonly #exchange: Exchange;
  readonly #method: AnyMethod;
  readonly #body: JsonSplitter;
  readonly #memory: RequestMemory;
  readonly #timer: Timer | null;
  #call: LocalStream | null = null;
  /** A queue of replies. Those from the index `#nextReply` on are not written yet. */
  #replies: (Uint8Array | LongReply)[] = [];
  #nextReply = 0;
  /** Whether `#pump` is running, or is waiting for the client to read. */
  #writing = false;
  /** The status to send after the last reply, which may also be OK; null while the call is running. */
  #finalStatus: Failure | null = null;
  #headSent = false;
  /** Whether the rest of the request body is ignored. */
  #ignoresBody = false;
  #closed = false;

  constructor(exchange: Exchange, method: AnyMethod) {
    this.#exchange = exchange;
    this.#method = method;
    this.#body = new JsonSplitter(textSizeMax(exchange.options.messageBytesMax));
    this.#timer = startDeadline(exchange.timeoutMs, () => {
      const { code, text } = API_ERRORS.deadlineExceeded;
      this.#fail({ code: GRPC_STATUS[code], text });
    });
    this.#memory = new RequestMemory(
      exchange.options.memory,
      exchange.caller,
      exchange.stream,
      () => this.#fail({ code: UNFINISHED.status, text: UNFINISHED.text }),
    );
    if (method.kind === "bidiStream") this.#openCall();
  }

  onData(bytes: Buffer): void {
    if (this.#ignoresBody) return;
    this.#body.push(bytes);
    this.#readBody(/* hasBodyEnded */ false);
  }

  onEnd(): void {
    if (this.#ignoresBody) return;
    this.#body.finish();
    this.#readBody(/* hasBodyEnded */ true);
    this.#ignoresBody = true;
  }

  onClose(): void {
    this.#memory.close();
    this.#closed = true;
    this.#ignoresBody = true;
    this.#replies = [];
    this.#timer?.cancel();
    this.#call?.cancel(Status.cancelled);
  }

  /** The call of a method that takes a stream is open from the start. Any other call waits for its only message. */
  #readBody(hasBodyEnded: boolean): void {
    if (this.#call !== null) this.#passMessages(this.#call, hasBodyEnded);
    else this.#callWithOnlyMessage(hasBodyEnded);
  }

  #openCall(): LocalStream {
    const { options, caller } = this.#exchange;
    this.#call = options.local.openStream(caller, this.#method.path, {
      onMessage: (message) => {
        this.#replies.push(message);
        this.#pump();
      },
      onLongMessage: (message) =>
        new Promise((resolve) => {
          this.#replies.push({ message, resolve });
          this.#pump();
        }),
      onEnd: (status, text) => {
        this.#finalStatus ??= { code: status, text };
        this.#pump();
      },
    });
    return this.#call;
  }

  /**
   * Passes the complete messages of the body to a method that takes a stream. As in grpc-gateway, a malformed message ends the
   * input of the call, and causes no error.
   */
  #passMessages(call: LocalStream, hasBodyEnded: boolean): void {
    const { messageBytesMax } = this.#exchange.options;
    try {
      for (;;) {
        const text = this.#body.next(hasBodyEnded);
        if (text === null) break;
        call.write(encodeRequest(this.#method, text, messageBytesMax));
      }
      this.#holdIncomplete(this.#body.size);
      if (hasBodyEnded) call.halfClose();
    } catch (error) {
      reportUnreadable(this.#exchange, this.#method.path);
      this.#ignoresBody = true;
      this.#memory.close();
      const failure = QuorateError.from(error);
      if (failure.code === "invalidArgument") call.halfClose();
      else this.#fail(toFailure(failure));
    }
  }

  /** Calls a method that takes a single message, as soon as that message is complete. */
  #callWithOnlyMessage(hasBodyEnded: boolean): void {
    try {
      const text = this.#body.next(hasBodyEnded);
      this.#holdIncomplete(text === null ? this.#body.size : 0);
      if (text === null && !hasBodyEnded) return;
      this.#ignoresBody = true;
      const { messageBytesMax } = this.#exchange.options;
      const request = encodeRequest(this.#method, text, messageBytesMax);
      const call = this.#openCall();
      call.write(request);
      call.halfClose();
    } catch (error) {
      reportUnreadable(this.#exchange, this.#method.path);
      this.#fail(toFailure(error));
    }
  }

  #holdIncomplete(bytes: number): void {
    this.#memory.hold(bytes, /* isUnfinished */ bytes > 0);
  }

  /** Ends the stream with an error, after the replies that are waiting. */
  #fail(failure: Failure): void {
    this.#ignoresBody = true;
    this.#call?.cancel(Status.cancelled);
    this.#finalStatus ??= failure;
    this.#pump();
  }

  /** Writes the waiting replies as fast as the client reads them, and then the final status if there is one. */
  #pump(): void {
    if (this.#writing) return;
    this.#writing = true;
    while (!this.#closed) {
      const message = this.#replies[this.#nextReply];
      if (message === undefined) {
        this.#replies = [];
        this.#nextReply = 0;
        if (this.#finalStatus !== null) this.#finish(this.#finalStatus);
        break;
      }
      this.#nextReply++;
      // `#writing` stays true until the client has read.
      if (!this.#write(message)) return;
    }
    this.#writing = false;
  }

  /** Writes one reply. Returns false if the client must read first. In that case, `#pump` is called once the client has read. */
  #write(reply: Uint8Array | LongReply): boolean {
    const { stream } = this.#exchange;
    const type = assertDefined(MESSAGES[this.#method.responseType], "a message");
    const isWhole = reply instanceof Uint8Array;
    // This is the call's flow control: it lets the method send further replies.
    const consume = (): void => (isWhole ? this.#call?.consumed(reply.length) : reply.resolve());
    const onDrained = (): void => {
      consume();
      this.#writing = false;
      this.#pump();
    };
    this.#sendHead(OK_HEADERS);
    if (!isWhole || reply.length > SHORT_BYTES_MAX) {
      const json = toLongJson(type, isWhole ? reply : reply.message);
      writeLongLine(this.#exchange, json).then(onDrained, () => stream.abort());
      return false;
    }
    stream.write(Buffer.from(shortLine(type, reply)));
    if (stream.queuedBytes > QUEUED_BYTES_MAX) {
      stream.onDrained(QUEUED_BYTES_MAX, onDrained);
      return false;
    }
    consume();
    return true;
  }

  #sendHead(headers: Readonly<Record<string, string>>): void {
    if (this.#headSent) return;
    this.#headSent = true;
    this.#exchange.stream.writeHead(200, { ...this.#exchange.headers, ...headers });
  }

  /** Ends the response. An error becomes the HTTP status if nothing was sent yet, and otherwise the last line. */
  #finish(status: Failure): void {
    const { stream, headers } = this.#exchange;
    this.#closed = true;
    if (status.code !== Status.ok && !this.#headSent) {
      respondWith(stream, status, headers);
      return;
    }
    this.#sendHead({});
    if (status.code !== Status.ok) {
      stream.write(Buffer.from(`{"error":${failureJson(status, "escapeHtml")}}\n`));
    }
    stream.end();
  }
}
