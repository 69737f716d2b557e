/** Helpers for tests of the client library: a proxy that can break connections, and a member with scripted responses. */
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Server, type Socket } from "node:net";
import { Server as GrpcServer, ServerCredentials, type StatusObject } from "@grpc/grpc-js";
import { METHODS } from "../../src/api/gen/methods.ts";
import { REDIRECT_HEADER } from "../../src/api/impairments.ts";
import { Client, type ClientOptions } from "../../src/client/client.ts";

/** Closes the client after `body`. */
export async function withLibrary<T>(
  options: ClientOptions,
  body: (client: Client) => Promise<T>,
): Promise<T> {
  const client = new Client(options);
  try {
    return await body(client);
  } finally {
    client.close();
  }
}

/** Resolves with the duration of `body` in milliseconds. */
export async function timed(body: () => Promise<unknown>): Promise<number> {
  const from = performance.now();
  await body();
  return performance.now() - from;
}

/** A TCP proxy in front of a member. It forwards, stays silent on open connections, or closes them. */
export class TcpProxy {
  readonly #server: Server;
  #target: string;
  readonly #sockets = new Set<Socket>();
  /** The open connections, each with its socket to the client and its socket to the member. */
  readonly #links = new Set<{ readonly near: Socket; readonly far: Socket }>();
  #isSilent = false;
  #held: Socket[] | null = null;

  private constructor(target: string) {
    this.#target = target;
    this.#server = createServer((socket) => this.#carry(socket));
  }

  static async open(target: string): Promise<TcpProxy> {
    const proxy = new TcpProxy(target);
    // A test that fails before it closes the proxy must still end.
    proxy.#server.listen(0, "127.0.0.1").unref();
    await once(proxy.#server, "listening");
    return proxy;
  }

  get endpoint(): string {
    return `127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  /** Stops forwarding in both directions, for old and new connections. They stay open. */
  silence(): void {
    this.#isSilent = true;
    for (const socket of this.#sockets) socket.unpipe();
  }

  /** Stops forwarding to the member on the open connections. */
  holdRequests(): void {
    for (const { near } of this.#links) near.unpipe();
  }

  /** Stops forwarding to the client on the open connections, until the returned function is called. */
  holdResponses(): () => void {
    const links = [...this.#links];
    for (const { far } of links) far.unpipe();
    return () => links.forEach(({ near, far }) => far.pipe(near));
  }

  /** Lets new connections wait until the returned function is called. */
  hold(): () => void {
    const held: Socket[] = [];
    this.#held = held;
    return () => {
      this.#held = null;
      for (const socket of held.splice(0)) this.#carry(socket);
    };
  }

  /** Forwards new connections again. */
  restore(): void {
    this.#isSilent = false;
    this.disconnect();
  }

  /** Closes all connections. New ones lead to another address, as after a change of DNS. */
  moveTo(target: string): void {
    this.#target = target;
    this.disconnect();
  }

  /** Closes all connections. */
  disconnect(): void {
    for (const socket of this.#sockets) socket.destroy();
    this.#sockets.clear();
  }

  close(): void {
    this.disconnect();
    this.#server.close();
  }

  #carry(near: Socket): void {
    this.#keep(near);
    this.#held?.push(near);
    if (this.#isSilent || this.#held !== null) return;
    const [host, port] = this.#target.split(":");
    const far = connect(Number(port), host ?? "");
    this.#keep(far);
    const link = { near, far };
    this.#links.add(link);
    near.on("close", () => this.#links.delete(link));
    near.pipe(far);
    far.pipe(near);
    near.on("close", () => far.destroy());
    far.on("close", () => near.destroy());
  }

  #keep(socket: Socket): void {
    this.#sockets.add(socket);
    // Nagle's algorithm can hold a small frame for 40 ms, in which seconds pass on a virtual clock.
    socket.setNoDelay(true);
    // Connections may break at any moment.
    socket.on("error", () => {});
    socket.on("close", () => this.#sockets.delete(socket));
  }
}

export type Answer = Partial<StatusObject> | object;

/** Answers unary calls with the responses or errors of a script, and records the calls. */
export class ScriptedMember {
  readonly calls: string[] = [];
  readonly tokens: string[] = [];
  readonly consents: string[] = [];
  readonly #server = new GrpcServer();
  #port = 0;

  private constructor(script: (method: string, member: ScriptedMember) => Answer | null) {
    for (const method of METHODS) {
      if (method.kind !== "unary") continue;
      const { path, decodeRequest, encodeResponse } = method;
      const definition = {
        path,
        requestStream: false as const,
        responseStream: false as const,
        requestSerialize: (): Buffer => Buffer.alloc(0),
        requestDeserialize: (bytes: Buffer): unknown => decodeRequest(bytes),
        responseSerialize: (value: unknown): Buffer => Buffer.from(encodeResponse(value as never)),
        responseDeserialize: (): unknown => null,
      };
      this.#server.addService(
        { [method.name]: definition },
        {
          [method.name]: (
            call: { metadata: { get(name: string): (string | Buffer)[] } },
            answer: (error: object | null, value?: object) => void,
          ) => {
            if (method.name !== "Check") {
              this.calls.push(method.name);
              this.tokens.push((call.metadata.get("token")[0] ?? "").toString());
              this.consents.push((call.metadata.get(REDIRECT_HEADER)[0] ?? "").toString());
            }
            const response = method.name === "Check" ? { status: 1 } : script(method.name, this);
            // Null leaves the call without an answer.
            if (response === null) return;
            if ("code" in response && response.code !== undefined) answer(response);
            else answer(null, response);
          },
        },
      );
    }
  }

  static async start(
    script: (method: string, member: ScriptedMember) => Answer | null,
  ): Promise<ScriptedMember> {
    const member = new ScriptedMember(script);
    member.#port = await new Promise<number>((resolve, reject) => {
      const secure = ServerCredentials.createInsecure();
      member.#server.bindAsync("127.0.0.1:0", secure, (error, port) =>
        error === null ? resolve(port) : reject(error),
      );
    });
    return member;
  }

  get endpoint(): string {
    return `127.0.0.1:${this.#port}`;
  }

  stop(): void {
    this.#server.forceShutdown();
  }
}
