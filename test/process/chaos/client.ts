/** Clients of real members, through @grpc/grpc-js. */
import { setTimeout as sleep } from "node:timers/promises";
import {
  type ClientDuplexStream,
  Client as GrpcClient,
  credentials,
  Metadata,
} from "@grpc/grpc-js";
import type { MethodSpec } from "../../../src/api/method.ts";
import type { Answer, Client, Endpoint, StreamEvents } from "../../support/history/client.ts";

const DEADLINE_EXCEEDED = 4;

export class RealClient implements Client, Disposable {
  readonly #channels = new Map<string, GrpcClient>();

  now(): number {
    return performance.now();
  }

  async sleep(ms: number): Promise<void> {
    await sleep(ms);
  }

  async call<Request, Response>(
    to: Endpoint,
    method: MethodSpec<Request, Response>,
    request: Request,
    timeoutMs: number,
  ): Promise<Answer<Response>> {
    const { promise, resolve } = Promise.withResolvers<Answer<Response>>();
    this.#channel(to).makeUnaryRequest<Request, Response>(
      method.path,
      (message) => Buffer.from(method.encodeRequest(message)),
      (bytes) => method.decodeResponse(bytes),
      request,
      new Metadata(),
      { deadline: Date.now() + timeoutMs },
      (error, response) => {
        if (error === null && response !== undefined) resolve({ kind: "ok", response });
        else {
          const code = error?.code === DEADLINE_EXCEEDED ? "late" : String(error?.code);
          resolve({ kind: "error", code, text: error?.details ?? "" });
        }
      },
    );
    return await promise;
  }

  stream<Request, Response>(
    to: Endpoint,
    method: MethodSpec<Request, Response>,
    first: Request,
    events: StreamEvents<Response>,
  ): { cancel(): void } {
    const stream: ClientDuplexStream<Request, Response> = this.#channel(to).makeBidiStreamRequest(
      method.path,
      (message: Request) => Buffer.from(method.encodeRequest(message)),
      (bytes: Buffer) => method.decodeResponse(bytes),
    );
    let isOver = false;
    const end = (): void => {
      if (!isOver) events.onEnd();
      isOver = true;
    };
    stream.on("data", (response: Response) => {
      if (!isOver) events.onMessage(response);
    });
    stream.on("error", end);
    stream.on("end", end);
    stream.write(first);
    const cancel = (): void => {
      isOver = true;
      stream.cancel();
    };
    return { cancel };
  }

  [Symbol.dispose](): void {
    for (const channel of this.#channels.values()) channel.close();
  }

  #channel({ address, port }: Endpoint): GrpcClient {
    const target = `${address}:${port}`;
    const known = this.#channels.get(target);
    if (known !== undefined) return known;
    const channel = new GrpcClient(target, credentials.createInsecure(), {
      "grpc.initial_reconnect_backoff_ms": 100,
      "grpc.max_reconnect_backoff_ms": 500,
      "grpc.use_local_subchannel_pool": 1,
    });
    this.#channels.set(target, channel);
    return channel;
  }
}
