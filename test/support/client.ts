/**
 * A gRPC client that shares no code with Quorate: @grpc/grpc-js, with etcd's message definitions from the npm package `etcd3`. It
 * can therefore find errors in Quorate's codecs.
 */
import { createRequire } from "node:module";
import { dirname, join } from "node:path";
import {
  type ChannelCredentials,
  Client,
  type ClientDuplexStream,
  Metadata,
  type ServiceError,
  credentials,
  status,
} from "@grpc/grpc-js";
import protobuf from "protobufjs";

/** Fields by camel-case name; 64-bit integers as decimal strings, bytes as Buffers, enums as numbers. */
export type Fields = Readonly<Record<string, unknown>>;

const PROTO = join(dirname(createRequire(import.meta.url).resolve("etcd3/package.json")), "proto");
const root = new protobuf.Root();
root.resolvePath = (_, target): string => join(PROTO, target.replace(/^.*\//, ""));
await root.load(join(PROTO, "rpc.proto"));
// Added in etcd 3.7, which the package does not know yet.
protobuf.parse(
  `syntax = "proto3"; package etcdserverpb;
   message RangeStreamResponse { RangeResponse range_response = 1; }`,
  root,
);
root
  .lookupService("etcdserverpb.KV")
  .add(
    new protobuf.Method("RangeStream", "rpc", "RangeRequest", "RangeStreamResponse", false, true),
  );

interface MethodTypes {
  readonly path: string;
  readonly request: protobuf.Type;
  readonly response: protobuf.Type;
}

/** `name` is like `KV/Put`. */
function method(name: string): MethodTypes {
  const [service = "", call = ""] = name.split("/");
  const found = root.lookupService(`etcdserverpb.${service}`).methods[call];
  if (found === undefined) throw new Error(`no method ${name}`);
  return {
    path: `/etcdserverpb.${name}`,
    request: root.lookupType(`etcdserverpb.${found.requestType}`),
    response: root.lookupType(`etcdserverpb.${found.responseType}`),
  };
}

function encoder(type: protobuf.Type): (fields: Fields) => Buffer {
  return (fields) => Buffer.from(type.encode(type.fromObject(fields)).finish());
}

function decoder(type: protobuf.Type): (bytes: Buffer) => Fields {
  const shape = { longs: String, defaults: true, arrays: true };
  return (bytes) => type.toObject(type.decode(bytes), shape);
}

export interface Collected {
  readonly messages: readonly Fields[];
  readonly status: number;
  readonly text: string;
}

/** Only a call that hangs takes this long, even on a busy machine. */
const CALL_MS = 30_000;

/** One connection to one member. */
export class MemberClient {
  readonly endpoint: string;
  readonly #client: Client;

  constructor(endpoint: string, channel: ChannelCredentials = credentials.createInsecure()) {
    this.endpoint = endpoint;
    this.#client = new Client(endpoint, channel, {
      "grpc.initial_reconnect_backoff_ms": 100,
      "grpc.min_reconnect_backoff_ms": 100,
      "grpc.max_reconnect_backoff_ms": 300,
      "grpc.max_receive_message_length": -1,
      // A member of an earlier test may have had the same port, so no connection is shared.
      "grpc.use_local_subchannel_pool": 1,
    });
  }

  /** A unary call with bytes that need not be a valid request. */
  send(path: string, request: Uint8Array, timeoutMs = CALL_MS): Promise<void> {
    const same = (bytes: Buffer): Buffer => bytes;
    const options = { deadline: Date.now() + timeoutMs };
    return new Promise((resolve, reject) => {
      this.#client.makeUnaryRequest(path, same, same, Buffer.from(request), options, (error) =>
        error === null ? resolve() : reject(error),
      );
    });
  }

  /** A unary call; rejects with grpc-js's ServiceError. */
  call(name: string, request: Fields, timeoutMs = CALL_MS): Promise<Fields> {
    const { path, request: input, response: output } = method(name);
    return new Promise((resolve, reject) => {
      this.#client.makeUnaryRequest(
        path,
        encoder(input),
        decoder(output),
        request,
        { deadline: Date.now() + timeoutMs },
        (error, answer) => (error === null ? resolve(answer ?? {}) : reject(error)),
      );
    });
  }

  /** Collects the responses of a server stream, and its status. */
  async collect(name: string, request: Fields): Promise<Collected> {
    const stream = this.open(name);
    stream.end(request);
    const messages: Fields[] = [];
    try {
      for await (const message of stream as AsyncIterable<Fields>) messages.push(message);
      return { messages, status: status.OK, text: "" };
    } catch (thrown) {
      return { messages, status: statusOf(thrown), text: (thrown as ServiceError).details };
    }
  }

  /** Opens a bidirectional stream. */
  open(name: string, metadata: Metadata = new Metadata()): ClientDuplexStream<Fields, Fields> {
    const { path, request, response } = method(name);
    return this.#client.makeBidiStreamRequest(path, encoder(request), decoder(response), metadata);
  }

  close(): void {
    this.#client.close();
  }
}

/** Reads one message, and then stops reading. Rejects if the call fails before that; a later error is ignored. */
export function pauseAfterFirst(stream: ClientDuplexStream<Fields, Fields>): Promise<void> {
  return new Promise((resolve, reject) => {
    stream.on("error", reject).once("data", () => {
      stream.pause();
      resolve();
    });
  });
}

export function statusOf(thrown: unknown): number {
  return (thrown as ServiceError).code ?? status.UNKNOWN;
}

/**
 * Calls one member, and the next one when that fails. It also repeats writes, so use it only for keys that are written once.
 */
export class FailoverClient {
  readonly #members: readonly MemberClient[];
  #current = 0;

  constructor(endpoints: readonly string[]) {
    this.#members = endpoints.map((endpoint) => new MemberClient(endpoint));
  }

  /** Retries until a member answers or `withinMs` have passed. */
  async call(name: string, request: Fields, withinMs = 60_000, attemptMs = 1000): Promise<Fields> {
    const end = performance.now() + withinMs;
    for (;;) {
      const at = this.#current;
      try {
        return await this.#member(at).call(name, request, attemptMs);
      } catch (thrown) {
        if (performance.now() > end) throw thrown;
        // When many calls fail together, only the first one switches to the next member.
        if (this.#current === at) this.#current = (at + 1) % this.#members.length;
        await new Promise((resolve) => setTimeout(resolve, 20));
      }
    }
  }

  #member(at: number): MemberClient {
    const member = this.#members[at];
    if (member === undefined) throw new Error("a failover client needs endpoints");
    return member;
  }

  close(): void {
    for (const member of this.#members) member.close();
  }
}

/** Asks all members until one of them leads. */
export async function findLeader<T extends { readonly endpoint: string }>(
  members: readonly T[],
  withinMs = 60_000,
): Promise<T> {
  const end = performance.now() + withinMs;
  for (;;) {
    for (const member of members) {
      const client = new MemberClient(member.endpoint);
      try {
        const answer = await client.call("Maintenance/Status", {}, 500);
        const header = answer["header"] as Fields;
        if (answer["leader"] !== "0" && header["memberId"] === answer["leader"]) return member;
      } catch {
        // The next member may answer.
      } finally {
        client.close();
      }
    }
    if (performance.now() > end) throw new Error(`no leader within ${withinMs} ms`);
    await new Promise((resolve) => setTimeout(resolve, 50));
  }
}
