/**
 * The parts of Kubernetes that stand between `kubectl quorate ctl` and the members: an API server on loopback that returns given
 * objects, and forwards ports of pods to members as a kubelet does.
 */
import { writeFileSync } from "node:fs";
import type { IncomingMessage } from "node:http";
import { type Server, createServer } from "node:https";
import { createRequire } from "node:module";
import { type AddressInfo, type Socket, connect } from "node:net";
import type { Pki } from "../support/tls.ts";

/** The part of the package `ws` that is used here. */
interface WebSocketPackage {
  readonly WebSocketServer: new (options: {
    readonly noServer: true;
    readonly handleProtocols: (offered: ReadonlySet<string>) => string | false;
  }) => {
    readonly clients: ReadonlySet<WebSocket>;
    handleUpgrade(
      request: IncomingMessage,
      socket: Socket,
      head: Buffer,
      onOpen: (webSocket: WebSocket) => void,
    ): void;
  };
}

interface WebSocket {
  on(event: "message", listener: (payload: Buffer) => void): void;
  on(event: "close", listener: () => void): void;
  send(payload: Uint8Array): void;
  close(): void;
  terminate(): void;
}

const { WebSocketServer } = createRequire(import.meta.url)("ws") as WebSocketPackage;
const PROTOCOL = "v4.channel.k8s.io";
const DATA = 0;
const FAILURE = 1;

export function secret(entries: Readonly<Record<string, string>>): object {
  const data = Object.entries(entries).map(([key, text]) => [
    key,
    Buffer.from(text).toString("base64"),
  ]);
  return { kind: "Secret", metadata: {}, data: Object.fromEntries(data) };
}

export class KubernetesStub {
  readonly #pki: Pki;
  readonly #server: Server;
  readonly #sockets = new WebSocketServer({
    noServer: true,
    handleProtocols: (offered) => offered.has(PROTOCOL) && PROTOCOL,
  });
  /** Bodies of responses, by path. */
  readonly objects: Map<string, object> = new Map();
  /** Local ports of the members, by the name of their pod. */
  readonly ports: Map<string, number> = new Map();
  /** The pods whose ports were forwarded, in order. */
  readonly forwarded: string[] = [];
  mayForward = true;

  constructor(pki: Pki) {
    this.#pki = pki;
    const { certificate: cert, key } = pki.server;
    this.#server = createServer({ cert, key }, (request, response) => {
      const { pathname } = new URL(request.url ?? "", "https://stub");
      const isForward = pathname.endsWith("/portforward");
      const object = this.objects.get(pathname);
      const code = isForward ? (this.mayForward ? 400 : 403) : object === undefined ? 404 : 200;
      const message = `${pathname}: ${code}`;
      const name = pathname.slice(pathname.lastIndexOf("/") + 1);
      response.writeHead(code, { "content-type": "application/json" });
      response.end(JSON.stringify(object ?? { kind: "Status", code, message, details: { name } }));
    });
    this.#server.on("upgrade", (request: IncomingMessage, socket: Socket, head: Buffer) => {
      const pod = /\/pods\/([^/]+)\/portforward\?ports=2379$/.exec(request.url ?? "")?.[1];
      if (pod === undefined || !this.mayForward) {
        socket.end("HTTP/1.1 403 Forbidden\r\ncontent-length: 0\r\n\r\n");
        return;
      }
      this.forwarded.push(pod);
      this.#sockets.handleUpgrade(request, socket, head, (client) => this.#forward(client, pod));
    });
  }

  /** Listens, and returns the path of a kubeconfig with the namespace `data`. */
  async start(): Promise<string> {
    await new Promise<void>((resolve) => this.#server.listen(0, "127.0.0.1", resolve));
    const { port } = this.#server.address() as AddressInfo;
    const cluster = { server: `https://127.0.0.1:${port}`, "certificate-authority": "ca.pem" };
    const config = {
      apiVersion: "v1",
      kind: "Config",
      clusters: [{ name: "c", cluster }],
      users: [{ name: "u", user: { token: "t" } }],
      contexts: [{ name: "x", context: { cluster: "c", user: "u", namespace: "data" } }],
      "current-context": "x",
    };
    writeFileSync(this.#pki.path("kubeconfig"), JSON.stringify(config));
    return this.#pki.path("kubeconfig");
  }

  /** As a load balancer does with idle connections. */
  cutConnections(): void {
    for (const client of this.#sockets.clients) client.terminate();
  }

  close(): void {
    this.cutConnections();
    this.#server.close();
    this.#server.closeAllConnections();
  }

  #forward(client: WebSocket, pod: string): void {
    const port = Buffer.alloc(2);
    port.writeUInt16LE(2379);
    for (const channel of [DATA, FAILURE]) client.send(Buffer.of(channel, ...port));
    const member = connect(this.ports.get(pod) ?? 0, "127.0.0.1");
    member.on("data", (chunk) => client.send(Buffer.concat([Buffer.of(DATA), chunk])));
    member.on("error", ({ message }) => {
      client.send(Buffer.concat([Buffer.of(FAILURE), Buffer.from(message)]));
    });
    member.on("close", () => client.close());
    client.on("message", (frame: Buffer) => member.write(frame.subarray(1)));
    client.on("close", () => member.destroy());
  }
}
