/**
 * A gRPC connection that obeys flow control as RFC 9113 and grpc-go do. Unlike a library, it can stop halfway through a request,
 * send a cancellation together with its request, and tell why a stream is silent.
 */
import { connect, type Socket } from "node:net";
import { gzipSync } from "node:zlib";
import { status } from "@grpc/grpc-js";
import type { AnyMethod } from "../../../src/api/method.ts";
import {
  CLIENT_PREFACE,
  DEFAULT_WINDOW_BYTES,
  FRAME_HEADER_BYTES,
  FRAME_PAYLOAD_BYTES_MAX,
  FrameType,
  MESSAGE_PREFIX_BYTES,
} from "../../../src/grpc/frame.ts";
import { HpackDecoder } from "../../../src/grpc/hpack.ts";
import {
  frame,
  message,
  requestBlock,
  settings,
  uint32,
  windowUpdate,
} from "../../support/raw-client.ts";
import { type Ending, type Exchange, type Halt, LEFT, type Line, type Route } from "./line.ts";
import { Throttle } from "./throttle.ts";

const END_STREAM = 1;
const ACK = 1;
const END_HEADERS = 4;
const INITIAL_WINDOW_SIZE = 4;
const COMPRESSED = 1;
const NO_ERROR = 0;
const CANCEL = 8;
const CONNECTION_WINDOW_BYTES = 16 * 1024 * 1024;
/** From gRPC's specification of HTTP/2. Any other reset is INTERNAL. */
const STATUS_OF_RESET: Readonly<Record<number, number>> = {
  7: status.UNAVAILABLE,
  8: status.CANCELLED,
  11: status.RESOURCE_EXHAUSTED,
};

interface Stream {
  readonly id: number;
  readonly onMessage: (bytes: Buffer) => void;
  readonly onEnd: (ending: Ending) => void;
  /** What the client may still send. It is negative after the server has made the windows smaller. */
  window: number;
  unsent: Buffer;
  /** The end of `unsent` that a halt holds back. */
  withheldBytes: number;
  hasLast: boolean;
  /** The parts of the responses that are not complete yet. */
  parts: Buffer[];
  partsBytes: number;
  /** Received, but not yet returned as window. */
  owedBytes: number;
}

export class GrpcLine implements Line {
  isLost = false;
  readonly #socket: Socket;
  readonly #receiveWindow: number;
  readonly #usesGzip: boolean;
  readonly #up: Throttle;
  readonly #down: Throttle;
  readonly #decoder = new HpackDecoder(1 << 20);
  readonly #streams = new Map<number, Stream>();
  /** Streams that may have something to send, in the order of their turns. */
  readonly #sending = new Set<Stream>();
  #nextId = 1;
  #window = DEFAULT_WINDOW_BYTES;
  #initialWindow = DEFAULT_WINDOW_BYTES;
  #owedBytes = 0;
  #input: Buffer = Buffer.alloc(0);
  #output: Buffer[] = [];
  #halt: Halt | null = null;
  #goaway = "";
  #hasLeft = false;

  constructor({ host, port, speeds }: Route, receiveWindow: number, usesGzip: boolean) {
    this.#usesGzip = usesGzip;
    this.#up = new Throttle(speeds.sending, () => this.#pump());
    this.#down = new Throttle(speeds.reading, () => this.#socket.resume());
    this.#receiveWindow = receiveWindow;
    this.#socket = connect({ host: "127.0.0.1", port, localAddress: host, noDelay: true });
    this.#socket.on("data", (chunk: Buffer) => this.#onBytes(chunk));
    this.#socket.on("drain", () => this.#pump());
    this.#socket.on("error", () => {});
    this.#socket.on("close", () => this.#endAll(this.#lose()));
    this.#write(Buffer.from(CLIENT_PREFACE));
    this.#write(settings([[INITIAL_WINDOW_SIZE, receiveWindow]]));
    this.#write(windowUpdate(0, CONNECTION_WINDOW_BYTES - DEFAULT_WINDOW_BYTES));
  }

  open(method: AnyMethod, onResponse: (response: object) => void): Exchange {
    const { promise: ended, resolve: onEnd } = Promise.withResolvers<Ending>();
    const stream: Stream = {
      id: this.#nextId,
      onMessage: (bytes) => onResponse(method.decodeResponse(bytes) as object),
      onEnd,
      window: this.#initialWindow,
      unsent: Buffer.alloc(0),
      withheldBytes: 0,
      hasLast: false,
      parts: [],
      partsBytes: 0,
      owedBytes: 0,
    };
    this.#nextId += 2;
    this.#streams.set(stream.id, stream);
    const block = requestBlock(method.path, this.#usesGzip ? [["grpc-encoding", "gzip"]] : []);
    if (this.isLost) this.#end(stream, this.#hasLeft ? LEFT : this.#lose());
    else this.#write(frame(FrameType.headers, END_HEADERS, stream.id, block));
    return {
      ended,
      send: (request, isLast) =>
        this.#send(stream, this.#toMessage(method.encodeRequest(request as never)), isLast),
      cancel: () => this.#cancel(stream),
      describe: () =>
        stream.unsent.length > 0
          ? `it has a window of ${stream.window} for ${stream.unsent.length} unsent bytes`
          : `all is sent, and ${stream.partsBytes} bytes of a response have come`,
    };
  }

  halt(halt: Halt | null): void {
    this.#halt = halt;
    if (halt === "process") this.#socket.pause();
    if (halt !== null) return;
    this.#socket.resume();
    for (const stream of this.#streams.values()) {
      stream.withheldBytes = 0;
      this.#sending.add(stream);
      this.#maybeReturnWindow(stream);
    }
    this.#pump();
    this.#flush();
  }

  speedUp(): void {
    this.#up.lift();
    this.#down.lift();
  }

  cancelAll(): void {
    for (const stream of this.#streams.values()) this.#cancel(stream);
  }

  close(): void {
    this.isLost = true;
    this.#endAll(LEFT);
    this.#socket.destroy();
  }

  #lose(): Ending {
    this.isLost = true;
    return { code: status.UNAVAILABLE, text: `the connection is closed${this.#goaway}` };
  }

  #endAll(ending: Ending): void {
    for (const stream of this.#streams.values()) this.#end(stream, ending);
  }

  #end(stream: Stream, ending: Ending): void {
    this.#streams.delete(stream.id);
    this.#sending.delete(stream);
    stream.onEnd(ending);
  }

  #cancel(stream: Stream): void {
    if (!this.#streams.has(stream.id)) return;
    this.#write(frame(FrameType.rstStream, 0, stream.id, uint32(CANCEL)));
    this.#end(stream, LEFT);
  }

  #toMessage(body: Uint8Array): Buffer {
    return this.#usesGzip ? message(gzipSync(body, { level: 1 }), COMPRESSED) : message(body);
  }

  #send(stream: Stream, bytes: Buffer, isLast: boolean): void {
    if (!this.#streams.has(stream.id)) return;
    stream.unsent = stream.unsent.length === 0 ? bytes : Buffer.concat([stream.unsent, bytes]);
    stream.hasLast = isLast;
    if (this.#halt === "sending") stream.withheldBytes += bytes.length >> 1;
    this.#sending.add(stream);
    this.#pump();
  }

  /** Gives each stream one frame in turn, for as long as the windows allow. */
  #pump(): void {
    for (const stream of this.#sending) {
      if (this.#window <= 0 || this.#socket.writableNeedDrain || !this.#up.isOpen) return;
      this.#sending.delete(stream);
      const ready = stream.unsent.length - stream.withheldBytes;
      const frameBytes = Math.min(FRAME_PAYLOAD_BYTES_MAX, this.#up.stepBytes);
      const bytes = Math.min(ready, stream.window, this.#window, frameBytes);
      if (bytes <= 0) continue;
      this.#up.pass(bytes);
      const flags = stream.hasLast && bytes === stream.unsent.length ? END_STREAM : 0;
      this.#write(frame(FrameType.data, flags, stream.id, stream.unsent.subarray(0, bytes)));
      stream.unsent = stream.unsent.subarray(bytes);
      stream.window -= bytes;
      this.#window -= bytes;
      if (bytes < ready) this.#sending.add(stream);
    }
  }

  /** All frames of one iteration of the event loop go out together. */
  #write(bytes: Buffer): void {
    if (this.#output.push(bytes) === 1) setImmediate(() => this.#flush());
  }

  #flush(): void {
    if (this.#halt === "process" || this.#output.length === 0) return;
    if (!this.#socket.destroyed) this.#socket.write(Buffer.concat(this.#output));
    this.#output = [];
  }

  #onBytes(chunk: Buffer): void {
    this.#down.pass(chunk.length);
    if (!this.#down.isOpen) this.#socket.pause();
    let input = this.#input.length === 0 ? chunk : Buffer.concat([this.#input, chunk]);
    while (input.length >= FRAME_HEADER_BYTES) {
      const end = FRAME_HEADER_BYTES + input.readUIntBE(0, 3);
      if (input.length < end) break;
      const payload = input.subarray(FRAME_HEADER_BYTES, end);
      this.#onFrame(input.readUInt8(3), input.readUInt8(4), input.readUInt32BE(5), payload);
      input = input.subarray(end);
    }
    this.#input = input;
    this.#pump();
  }

  #onFrame(type: number, flags: number, id: number, payload: Buffer): void {
    const stream = this.#streams.get(id);
    if (type === FrameType.data) this.#onData(stream, payload);
    else if (type === FrameType.headers) this.#onHeaders(stream, flags, payload);
    else if (type === FrameType.settings && flags !== ACK) this.#onSettings(payload);
    else if (type === FrameType.ping && flags !== ACK) this.#write(frame(type, ACK, 0, payload));
    else if (type === FrameType.goaway) this.#onGoaway(payload);
    else if (type === FrameType.windowUpdate && id === 0) this.#window += payload.readUInt32BE(0);
    else if (type === FrameType.windowUpdate && stream !== undefined) {
      stream.window += payload.readUInt32BE(0);
      this.#sending.add(stream);
    } else if (type === FrameType.rstStream && stream !== undefined) {
      const reset = payload.readUInt32BE(0);
      const code = STATUS_OF_RESET[reset] ?? status.INTERNAL;
      this.#end(stream, { code, text: `RST_STREAM ${reset}` });
    }
  }

  /** A member whose links seem slow asks its clients to leave. A library would repeat the unprocessed calls elsewhere. */
  #onGoaway(payload: Buffer): void {
    const [lastId, code] = [payload.readUInt32BE(0), payload.readUInt32BE(4)];
    this.#goaway = ` after GOAWAY ${code} ${payload.toString("utf8", 8)}`;
    if (code !== NO_ERROR) return;
    this.#hasLeft = this.isLost = true;
    for (const stream of this.#streams.values()) if (stream.id > lastId) this.#end(stream, LEFT);
  }

  #onSettings(payload: Buffer): void {
    for (let at = 0; at < payload.length; at += 6) {
      if (payload.readUInt16BE(at) !== INITIAL_WINDOW_SIZE) continue;
      const change = payload.readUInt32BE(at + 2) - this.#initialWindow;
      this.#initialWindow += change;
      for (const stream of this.#streams.values()) {
        stream.window += change;
        if (stream.unsent.length > 0) this.#sending.add(stream);
      }
    }
    this.#write(frame(FrameType.settings, ACK, 0));
  }

  #onHeaders(stream: Stream | undefined, flags: number, block: Buffer): void {
    this.#decoder.decode(block, 0, block.length);
    if (stream === undefined || (flags & END_STREAM) === 0) return;
    const { names, values, count } = this.#decoder;
    const fields = new Map(names.slice(0, count).map((name, at) => [name, values[at]]));
    if (!stream.hasLast || stream.unsent.length > 0)
      this.#write(frame(FrameType.rstStream, 0, stream.id, uint32(CANCEL)));
    const text = decodeURIComponent(fields.get("grpc-message") ?? "");
    this.#end(stream, { code: Number(fields.get("grpc-status") ?? status.INTERNAL), text });
  }

  #onData(stream: Stream | undefined, payload: Buffer): void {
    this.#owedBytes += payload.length;
    if (this.#owedBytes >= CONNECTION_WINDOW_BYTES / 4) {
      this.#write(windowUpdate(0, this.#owedBytes));
      this.#owedBytes = 0;
    }
    if (stream === undefined) return;
    stream.owedBytes += payload.length;
    this.#maybeReturnWindow(stream);
    stream.parts.push(payload);
    stream.partsBytes += payload.length;
    while (stream.partsBytes >= MESSAGE_PREFIX_BYTES) {
      const prefix = Buffer.concat(stream.parts.slice(0, 5), MESSAGE_PREFIX_BYTES);
      const end = MESSAGE_PREFIX_BYTES + prefix.readUInt32BE(1);
      if (stream.partsBytes < end) return;
      const [first = payload] = stream.parts;
      const bytes = stream.parts.length === 1 ? first : Buffer.concat(stream.parts);
      stream.partsBytes -= end;
      stream.parts = stream.partsBytes > 0 ? [bytes.subarray(end)] : [];
      stream.onMessage(bytes.subarray(MESSAGE_PREFIX_BYTES, end));
    }
  }

  #maybeReturnWindow(stream: Stream): void {
    if (this.#halt === "reading" || stream.owedBytes < this.#receiveWindow / 4) return;
    this.#write(windowUpdate(stream.id, stream.owedBytes));
    stream.owedBytes = 0;
  }
}
