/** Takes the place of the package `@grpc/grpc-js`: calls go through the simulated network, without connections that last. */
import { EventEmitter } from "node:events";
import { machine } from "simulated:machine";
import { GRPC_STATUS } from "../../../../../src/api/api-errors.ts";
import { openCall, type OutgoingCall } from "../calls.ts";

type Encode<T> = (value: T) => Uint8Array;
type Decode<T> = (bytes: Buffer) => T;
type Done<T> = (error: Error | null, reply?: T) => void;

class RpcError extends Error {
  readonly code: number;
  readonly details: string;

  constructor(code: string, text: string) {
    super(text);
    const known = (GRPC_STATUS as Readonly<Record<string, number>>)[code];
    this.code = known ?? (Number(code) || GRPC_STATUS.unavailable);
    this.details = text;
  }
}

export class Metadata {
  readonly values: Record<string, string> = {};

  set(name: string, value: string): void {
    this.values[name] = value;
  }
}

interface Address {
  readonly address: string;
  readonly port: number;
}

interface InterceptingListener {
  onReceiveMessage(message: unknown, deliver: (message: unknown) => void): void;
}

interface Requester {
  start(
    metadata: null,
    listener: null,
    next: (metadata: null, listener: InterceptingListener) => void,
  ): void;
}

/** Intercepts only the messages that arrive. */
export class InterceptingCall {
  listener: InterceptingListener | null = null;

  constructor(_next: null, requester: Requester) {
    requester.start(null, null, (_, listener) => (this.listener = listener));
  }
}

interface CallOptions {
  readonly interceptors?: readonly ((options: null, next: () => null) => InterceptingCall)[];
}

class Stream<Request, Reply> extends EventEmitter {
  readonly #call: OutgoingCall;
  readonly #encode: Encode<Request>;
  /** What arrives while the stream is paused; null while it is not. */
  #held: (() => void)[] | null = null;

  constructor(
    to: Address,
    path: string,
    encode: Encode<Request>,
    decode: Decode<Reply>,
    settings: (Partial<Metadata> & CallOptions) | undefined,
  ) {
    super();
    this.#encode = encode;
    const interceptor = settings?.interceptors?.[0]?.(null, () => null).listener ?? null;
    const opening = {
      path,
      headers: settings?.values ?? {},
      message: null,
      hasWindow: interceptor !== null,
    };
    this.#call = openCall(machine, to, opening, {
      onMessage: (message) => {
        const onReply = (reply: unknown): void => this.#deliver(() => this.emit("data", reply));
        if (interceptor === null) return onReply(decode(Buffer.from(message)));
        // The library reads no further message until the interceptor has passed this one on.
        this.#call.pause();
        interceptor.onReceiveMessage(decode(Buffer.from(message)), (reply) => {
          onReply(reply);
          this.#call.resume();
        });
      },
      // An error passes what a paused stream holds back.
      onEnd: (code, text) => {
        if (code === "ok") this.#deliver(() => this.emit("end"));
        else this.emit("error", new RpcError(code, text));
        this.#deliver(() => this.emit("close"));
      },
    });
  }

  write(message: Request, onWritten?: () => void): boolean {
    this.#call.write(this.#encode(message));
    onWritten?.();
    return true;
  }

  end(): void {
    this.#call.halfClose();
  }

  pause(): void {
    this.#held ??= [];
  }

  resume(): void {
    const held = this.#held ?? [];
    this.#held = null;
    for (const event of held) this.#deliver(event);
  }

  /** The user of the stream learns of the end, as with the real library. */
  cancel(): void {
    this.#call.cancel();
    machine.after(0, () => {
      this.emit("error", new RpcError("cancelled", "Cancelled on client"));
      this.emit("close");
    });
  }

  #deliver(event: () => void): void {
    if (this.#held === null) event();
    else this.#held.push(event);
  }
}

export class Client {
  readonly #to: Address;

  constructor(target: string) {
    const { hostname, port } = new URL(target.replace(/^\w+:/, "http://"));
    this.#to = { address: hostname, port: Number(port) };
  }

  makeUnaryRequest<Request, Reply>(
    path: string,
    encode: Encode<Request>,
    decode: Decode<Reply>,
    request: Request,
    metadata: Metadata | undefined,
    options: { readonly deadline: number },
    done: Done<Reply>,
  ): { cancel(): void } {
    let reply: Reply | undefined;
    let isOver = false;
    const finish: Done<Reply> = (error, value) => {
      if (isOver) return;
      isOver = true;
      late.isCanceled = true;
      done(error, value);
    };
    const headers = metadata?.values ?? {};
    const opening = { path, headers, message: Uint8Array.from(encode(request)) };
    const call = openCall(machine, this.#to, opening, {
      onMessage: (message) => (reply = decode(Buffer.from(message))),
      onEnd: (code, text) =>
        code === "ok" ? finish(null, reply) : finish(new RpcError(code, text)),
    });
    const abandon = (code: string, text: string): void => {
      call.cancel();
      finish(new RpcError(code, text));
    };
    const late = machine.after(options.deadline - machine.wallMs(), () =>
      abandon("deadlineExceeded", "the deadline has passed"),
    );
    return { cancel: () => abandon("cancelled", "Cancelled on client") };
  }

  makeBidiStreamRequest<Request, Reply>(
    path: string,
    encode: Encode<Request>,
    decode: Decode<Reply>,
    settings?: Metadata | CallOptions,
  ): Stream<Request, Reply> {
    return new Stream(this.#to, path, encode, decode, settings);
  }

  makeServerStreamRequest<Request, Reply>(
    path: string,
    encode: Encode<Request>,
    decode: Decode<Reply>,
    request: Request,
    metadata?: Metadata,
  ): Stream<Request, Reply> {
    const stream = new Stream(this.#to, path, encode, decode, metadata);
    stream.write(request);
    stream.end();
    return stream;
  }

  /** Whether a machine can be reached shows with each call. */
  getChannel(): object {
    return { getConnectivityState: () => connectivityState.READY };
  }

  close(): void {}
}

export const connectivityState = { READY: 2, TRANSIENT_FAILURE: 3 } as const;
export const status = {
  OK: 0,
  CANCELLED: GRPC_STATUS.cancelled,
  DEADLINE_EXCEEDED: GRPC_STATUS.deadlineExceeded,
  UNAVAILABLE: GRPC_STATUS.unavailable,
} as const;
export const credentials: { createInsecure(): null } = { createInsecure: () => null };
export const experimental: object = { registerResolver() {} };

/** The client library extends it. Simulated connections have no TLS. */
export abstract class ChannelCredentials {
  abstract _isSecure(): boolean;
}
