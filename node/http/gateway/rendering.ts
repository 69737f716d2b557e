/**
 * Converts a protobuf reply to JSON while the HTTP gateway sends it. The reply to a unary call is the whole body. In a stream,
 * each reply is one line of the form `{"result":…}`.
 */
import type { AnyMessage } from "../../../src/api/method.ts";
import type { HttpStream } from "../../../src/grpc/service.ts";
import { systemScheduler } from "../../runtime/scheduler.ts";
import type { Exchange } from "./exchange.ts";
import { encodeJson } from "./json-encode.ts";
import { QUEUED_BYTES_MAX } from "./reply.ts";

const LINE_PREFIX = '{"result":';
const LINE_SUFFIX = "}\n";

interface Message {
  readonly type: AnyMessage;
  readonly bytes: Uint8Array;
  /** Whether it is a line of a stream, rather than the whole body. */
  readonly line: boolean;
}

/** Writes a message in parts, as fast as the client reads them, so that a large one does not block the event loop. */
export class Rendering {
  readonly #stream: HttpStream;
  readonly #caller: Exchange["caller"];
  readonly #message: Message;
  /** The whole text if it fits into one part, as is usual. Otherwise null, and `writeParts` must send the text. */
  readonly whole: string | null;
  readonly #parts: Generator<string, void>;
  /**
   * The start of the text, which the constructor has taken from `#parts`. Empty if `whole` has the text, or once writing begins.
   */
  #unwrittenText: string;

  constructor({ stream, caller }: Pick<Exchange, "stream" | "caller">, message: Message) {
    this.#caller = caller;
    this.#stream = stream;
    this.#message = message;
    this.#parts = encodeParts(message);
    const first = (message.line ? LINE_PREFIX : "") + (nextPart(this.#parts) ?? "");
    // Taking a second part shows whether the first one was the whole text.
    const second = nextPart(this.#parts);
    this.whole = second === null ? first + this.#suffix : null;
    this.#unwrittenText = second === null ? "" : first + second;
  }

  get #suffix(): string {
    return this.#message.line ? LINE_SUFFIX : "";
  }

  /**
   * Writes all parts, and then calls `onDone`.
   *
   * As in etcd, a line of a stream must be a single HTTP chunk, because etcd3gw and other clients parse each chunk by itself. A
   * chunk begins with its size. To avoid keeping the whole line in memory, the message is converted twice: first to measure it,
   * and then to send it.
   */
  writeParts(onDone: () => void): void {
    const { line } = this.#message;
    const firstParts = this.#unwrittenText;
    this.#unwrittenText = "";
    // Only a line that is sent as a chunk has to be measured.
    if (!line || this.#stream.beginChunk === undefined) {
      this.#write(this.#parts, firstParts, onDone);
      return;
    }
    this.#measure(Buffer.byteLength(firstParts) + LINE_SUFFIX.length, (size) => {
      this.#stream.beginChunk?.(size);
      this.#write(encodeParts(this.#message), LINE_PREFIX, onDone);
    });
  }

  /** Adds the sizes of the remaining parts to `size`, one part in each turn, and passes on the sum. */
  #measure(size: number, onMeasured: (size: number) => void): void {
    const part = nextPart(this.#parts);
    if (part === null) onMeasured(size);
    else {
      const sum = size + Buffer.byteLength(part);
      this.#afterDrain(() => this.#measure(sum, onMeasured));
    }
  }

  /** Writes `leadingText`, the remaining `parts`, and the suffix. */
  #write(parts: Generator<string, void>, leadingText: string, onDone: () => void): void {
    const part = nextPart(parts);
    this.#stream.write(Buffer.from(leadingText + (part ?? this.#suffix)));
    if (part === null) onDone();
    else this.#afterDrain(() => this.#write(parts, "", onDone));
  }

  /** Calls `next` in the client's turn, once the client has read enough. Never calls it if the client has gone. */
  #afterDrain(next: () => void): void {
    this.#stream.onDrained(QUEUED_BYTES_MAX, () => systemScheduler.onTurn(this.#caller, next));
  }
}

/** As in etcd, HTML characters are escaped only in the lines of a stream. */
function encodeParts({ type, bytes, line: escapeHtml }: Message): Generator<string, void> {
  return encodeJson(type, bytes, escapeHtml);
}

function nextPart(parts: Generator<string, void>): string | null {
  const next = parts.next();
  return next.done === true ? null : next.value;
}
