/**
 * The interface between the gRPC server and the services that it calls. The server knows frames, headers, flow control and
 * status codes, but nothing of protobuf, etcd or Quorate.
 */
import type { IncomingMessage } from "node:http";
import type { Duplex } from "node:stream";
import type { PeerCertificate } from "node:tls";
import type { Holder, MemoryAccount } from "../base/memory-account.ts";
import type { Producer, Stake } from "../base/producer.ts";
import type { UnsentShare } from "./send/unsent-share.ts";

/** gRPC status codes (grpc/grpc doc/statuscodes.md). */
export const Status = {
  ok: 0,
  cancelled: 1,
  unknown: 2,
  invalidArgument: 3,
  deadlineExceeded: 4,
  notFound: 5,
  alreadyExists: 6,
  permissionDenied: 7,
  resourceExhausted: 8,
  failedPrecondition: 9,
  aborted: 10,
  outOfRange: 11,
  unimplemented: 12,
  internal: 13,
  unavailable: 14,
  dataLoss: 15,
  unauthenticated: 16,
} as const;
export type Status = (typeof Status)[keyof typeof Status];

/** How a call ends if it has no reply, or only a part of one. */
export interface Failure {
  readonly status: Status;
  readonly text: string;
}

/** Counts the messages of streaming calls. Several calls may share one object. */
export interface MessageCounts {
  received: number;
  sent: number;
}

/**
 * A message that is at hand. A single buffer is written or copied before `reply` or `send` returns, so that a service can encode
 * all messages into one shared buffer.
 */
export type Message = Uint8Array | UncopiedMessage;

export interface UncopiedMessage {
  /** The message is their concatenation. They must not change until `onSent`. */
  readonly parts: readonly Uint8Array[];
  /** The memory of the parts may be reused. This can be up to a second late, and never comes for parts that were dropped. */
  readonly onSent?: () => void;
}

/**
 * What unary and streaming calls have in common. A service sends a message that is at hand at once, with `reply` or `send`, and
 * gives a long one to `write`. It does no flow control, but leaves it to `pull` when a response is made.
 *
 * After the call has ended, no method sends anything.
 */
export interface ServerCall {
  /** `/package.Service/Method`. */
  readonly path: string;
  /** Whether the call was answered or canceled, has passed its deadline, or has lost its connection. */
  readonly ended: boolean;
  /** First value of a header, by lower-case name; undefined if absent. `-bin` values are still base64. */
  header(name: string): string | undefined;
  readonly remoteAddress: string;
  /** The client's verified certificate; null if it showed none. */
  readonly certificate: PeerCertificate | null;
  /** The authenticated user, which the service sets. A connection takes its turns as the user of its latest call. */
  user?: string;
  /** For the service's own use. The server does not read it. */
  context: unknown;
  /** Timings that the service records for the `CallObserver`. */
  trace?: unknown;
  /**
   * Where the server counts the messages of a streaming call. The `CallObserver` sets this when the call begins. While it is null
   * or absent, the messages are not counted.
   */
  messages?: MessageCounts | null;
  /** Changes whenever the client reads. Absent if the client is not connected to this process. */
  readonly readProgress?: number;
  /** Has the producer make one response as soon as there is room for it. A call that has ended never waits. */
  pull(producer: Producer): void;
  /** Ends the call with a status, after the queued messages. `text` is sent as grpc-message. */
  end(status: Status, text: string): void;
  /**
   * Ends the call with REFUSED_STREAM, which promises the client that nothing was executed. Only before anything was sent.
   * Absent from calls that have no HTTP/2 stream of their own.
   */
  refuse?(): void;
  /**
   * Asks the client to use a new connection from now on, if this one is at least `ageMsMin` old. Open calls continue. Returns
   * whether it has asked, which it does only once for each connection.
   */
  reconnect?(ageMsMin: number): boolean;
}

/** Produces a large reply one part at a time, and limits the memory of its parts itself. */
export interface ReplySource {
  /**
   * Returns the next part. Called when the client has window for it. The part must not change until `onSent`. Returns null to end
   * the call with `failure` instead.
   */
  next(): Uint8Array | null | Promise<Uint8Array | null>;
  readonly failure: Failure;
  /** The memory of the part may be reused: see `UncopiedMessage.onSent`. */
  onSent(part: Uint8Array): void;
  /** The client has gone before the last part. */
  onDropped(): void;
}

/** The writer makes the reply a holder of its account. The reply removes itself when it has freed its memory. */
export interface LongReply extends ReplySource, Holder {
  readonly size: number;
  readonly account: MemoryAccount;
}

export interface UnaryCall extends ServerCall {
  /** Set if the call is a step of another call that has ended. The step still gets its outcome, but should not begin any more. */
  readonly hasClientLeft?: boolean;
  /** The service sets this once the request has taken effect. It decides the status of a lost reply: see `lostReply`. */
  isApplied?: boolean;
  /** Counts what the service keeps besides the request's bytes in the call's lane, until the reply is sent. */
  countKept?(bytes: number): void;
  /** Sends the headers of the reply at once, with this one among them. Does nothing if they were sent. */
  sendHeader(name: string, value: string): void;
  /** Sends the reply and status OK. */
  reply(message: Message): void;
  /** Like `reply`, but pulls the parts as the client receives them, so that the reply is never in memory as a whole. */
  write(reply: LongReply): void;
}

/** A message of a stream that is read part by part while it is sent, so that it is never in memory as a whole. */
export interface PartedMessage {
  readonly bytes: number;
  readonly parts: readonly MessagePart[];
}

export interface LongMessage extends PartedMessage {
  readonly stake: Stake;
  /** `isWritten` is false if a part could not be read. May never be called if the call ends. */
  onDone(isWritten: boolean): void;
}

export interface MessagePart {
  readonly bytes: number;
  /** Resolves with bytes that never change. May be called more than once. */
  read(): Promise<Uint8Array>;
}

export interface StreamCall extends ServerCall {
  /** Queues one message. Never blocks, so a service that may send without bound does so from a `Producer`. */
  send(message: Message): void;
  /** Sends one message as fast as the client reads it. Until it is done, the service must not send another. */
  write(message: LongMessage): void;
  /** The bytes that were sent, and that the transport has not taken yet. For reports, and not for flow control. */
  readonly unreadBytes: number;
  /**
   * Gives this stream's writer to a call whose responses travel on the stream. The stream itself must neither pull nor write.
   */
  carry(call: Framing): Pick<UnaryCall & StreamCall, "pull" | "write">;
}

/** How a kind of call puts long messages on its transport. Only its writer uses this. */
export interface Framing extends Pick<StreamCall, "remoteAddress" | "ended" | "send" | "end"> {
  /** How often a proxy has reported that its client reads, which the transport may not show for a long time. */
  readonly reportedReads?: number;
  /** Answers a unary call, and takes each part when the client can receive it. */
  replyInParts(reply: LongReply): void;
  /** Sends a message of a stream, and reads its parts in order. Absent, or returns null, if it can only send whole messages. */
  sendInParts?(message: PartedMessage): Promise<void> | null;
}

/** Receives what the client sends on a streaming call. Nothing is called after `onClose`. */
export interface StreamReceiver {
  /** A whole message, decompressed. The bytes are valid until this returns. */
  onMessage(message: Uint8Array): void;
  /** The client will send no more. */
  onHalfClose(): void;
  /** Called exactly once, for every way in which a call ends. */
  onClose(): void;
}

export type Method =
  | {
      readonly kind: "unary";
      /** `message` is valid until this returns. If this throws, the call ends with INTERNAL and the error is reported. */
      readonly handle: (call: UnaryCall, message: Uint8Array) => void;
      /** Called if the client cancels or the deadline passes before the reply; null if the service ignores that. */
      readonly onCancel: ((call: ServerCall) => void) | null;
      /**
       * Set if a call may wait for another client for any time. Such calls have their own account, and none waits behind them.
       */
      readonly awaitsOthers?: boolean;
    }
  | {
      readonly kind: "serverStream" | "bidiStream";
      readonly open: (call: StreamCall) => StreamReceiver;
    };

/** Methods by full path. */
export type Router = ReadonlyMap<string, Method>;

/** Sees the beginning and the end of each call, for metrics. On the path of every request, so it should not allocate. */
export interface CallObserver {
  onStart(method: Method, path: string, call?: ServerCall): void;
  /** `elapsedMs` is measured from the request's headers to the status. Aborted calls end with CANCELLED. */
  onEnd(method: Method, path: string, status: Status, elapsedMs: number, call?: ServerCall): void;
  /** Called before `onEnd` for any status but OK. `text` is empty for an aborted call. */
  onFailed?(
    method: Method,
    call: ServerCall,
    status: Status,
    text: string,
    elapsedMs: number,
  ): void;
}

/**
 * Reports a request or a connection that has reached no method. `path` is that of the method that the client wanted, or empty.
 * `reason` must not contain a key or a value.
 */
export type OnTurnedAway = (
  caller: Pick<ServerCall, "remoteAddress" | "header" | "path">,
  reason: string,
) => void;

/** Limits of one server. `limits.ts` has the defaults. */
export interface Limits {
  /** Uncompressed size of one request's headers (RFC 9113 section 6.5.2). */
  readonly headerListBytesMax: number;
  readonly continuationFramesMax: number;
  /** Size of one gRPC message after decompression. A larger one fails with RESOURCE_EXHAUSTED. */
  readonly messageBytesMax: number;
  readonly concurrentStreamsMax: number;
  /** Per connection, the limit for each kind of frame that costs the server work without asking for any (`abuse.ts`). */
  readonly abusiveFramesPerSecondMax: number;
  /** The last limit for the bytes that are queued for one connection, which is closed beyond it. */
  readonly connectionQueueBytesMax: number;
  /** Once this much is queued for a connection, it is congested (`Room.isCongested`). */
  readonly backpressureBytes: number;
  /** The last limit for unfinished messages and headers, in a server without `EngineOptions.requestLimits`. */
  readonly heldBytesMax: number;
  /** For the first bytes of a connection, for its HTTP/2 handshake, and for the headers of an HTTP/1 request. */
  readonly handshakeTimeoutMs: number;
  /** For a TLS handshake, and on a port without plaintext also for its first bytes. A pause of the server does not count. */
  readonly tlsHandshakeTimeoutMs: number;
  readonly connectionsMax: number;
  /**
   * When the server is near `connectionsMax`, it closes connections that have been idle for this long. That applies to
   * connections that have not finished their handshake, and to HTTP/1 connections without a request.
   */
  readonly crowdedIdleMs: number;
  /** A client that sends PING more often is disconnected with too_many_pings (gRPC proposal A8). */
  readonly keepaliveMinTimeMs: number;
  /** The same for a client without calls. */
  readonly keepaliveIdleMinTimeMs: number;
  /** How long a connection may be silent before the server sends a PING, and how long the server waits for the answer. */
  readonly keepaliveIntervalMs: number;
  readonly keepaliveTimeoutMs: number;
}

/** Answers requests that are not gRPC, over HTTP/1.1 and HTTP/2, once their body is complete. */
export type HttpHandler = (request: HttpRequest, respond: HttpRespond) => void;
/** A request without its body. */
export interface HttpHead {
  readonly method: string;
  /** Path and query. */
  readonly target: string;
  /** By lower-case name. Over HTTP/2, `host` is taken from `:authority`. */
  readonly headers: ReadonlyMap<string, string>;
  readonly remoteAddress: string;
  readonly certificate: PeerCertificate | null;
  /** Whether the connection uses TLS. */
  readonly secure: boolean;
}
export interface HttpRequest extends HttpHead {
  /** At most `messageBytesMax` bytes. */
  readonly body: Uint8Array;
}
export type HttpRespond = (response: HttpResponse) => void;
export interface HttpResponse {
  readonly status: number;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string | Uint8Array;
}

/** Answers requests whose body is read as it arrives, and WebSockets. */
export interface HttpStreams {
  /** Returns the receiver of the request's body, or null to leave the request to the `HttpHandler`. */
  open(head: HttpHead, stream: HttpStream): HttpReceiver | null;
  /** Takes over an HTTP/1.1 connection whose client asks for a WebSocket. If this returns false, the connection is closed. */
  upgrade(head: HttpHead, upgrade: HttpUpgrade): boolean;
}
/** The arguments of node:http's event `upgrade`, and the share of the connection. */
export interface HttpUpgrade {
  readonly request: IncomingMessage;
  readonly socket: Duplex;
  /** Bytes that the client sent after the request. */
  readonly first: Buffer;
  /** See `HttpStream.unsent`. */
  readonly unsent: UnsentShare;
}
/** The reply to a request of `HttpStreams`. After its end, every method does nothing. */
export interface HttpStream {
  /** Counts the unsent bytes of the connection. A service adds those that it has not written yet. */
  readonly unsent: UnsentShare;
  /** While it is paused, the client can send only a little more of the body. */
  pauseBody(isPaused: boolean): void;
  /** Sends a complete reply. */
  respond(response: HttpResponse): void;
  /** Begins a reply whose length is not known yet. */
  writeHead(status: number, headers: Readonly<Record<string, string>>): void;
  /** Queues a part of the body, after `writeHead`. The bytes must not change afterwards. Never blocks; see `queuedBytes`. */
  write(bytes: Uint8Array): void;
  /**
   * Sends the next writes, which must total `bytes` bytes, as one chunk of HTTP/1's chunked encoding. Without this call, each
   * write is a chunk. Absent for HTTP/2.
   */
  beginChunk?(bytes: number): void;
  /** See `ServerCall.reconnect`. */
  reconnect(ageMsMin: number): boolean;
  /** Bytes that the socket has not taken yet. */
  readonly queuedBytes: number;
  /** Changes whenever the client reads. */
  readonly readProgress: number;
  /** Calls back once, as soon as `queuedBytes` is at most half of `limitBytes`, the caller's own limit for the queue. */
  onDrained(limitBytes: number, callback: () => void): void;
  end(): void;
  /** Cuts off a reply that has begun, so that the client knows that it is incomplete. */
  abort(): void;
}
/** Receives the body of a request. Nothing is called after `onClose`. */
export interface HttpReceiver {
  /** `bytes` is valid until this returns. */
  onData(bytes: Buffer): void;
  onEnd(): void;
  /** Called exactly once, after the reply or when the connection is lost. */
  onClose(): void;
}
