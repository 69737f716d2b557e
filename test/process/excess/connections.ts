/** Many connections to one member, with nothing but the greeting of HTTP/2 on them. */
import { connect, type Socket } from "node:net";
import { CLIENT_PREFACE } from "../../../src/grpc/frame.ts";
import { settings } from "../../support/raw-client.ts";

/**
 * The ports that connections begin at. Tests that run at the same time choose theirs from those that the system hands out, which
 * are higher, and listen on 127.0.0.1.
 */
const PORT_MIN = 20_000;
const PORTS = 4_096;
const FIRST_ADDRESS = 2;
const GREETING = Buffer.concat([Buffer.from(CLIENT_PREFACE), settings()]);

export class Connections {
  readonly #port: number;
  readonly #open = new Set<Socket>();
  #next = 0;
  refused = 0;

  constructor(endpoint: string) {
    this.#port = Number(endpoint.split(":").at(-1));
  }

  get size(): number {
    return this.#open.size;
  }

  /** Resolves once the member has greeted the client, or closed the connection. */
  async open(): Promise<void> {
    const at = this.#next++;
    const socket = connect({
      host: "127.0.0.1",
      port: this.#port,
      localAddress: `127.0.0.${FIRST_ADDRESS + Math.floor(at / PORTS)}`,
      localPort: PORT_MIN + (at % PORTS),
    });
    const { promise, resolve } = Promise.withResolvers<void>();
    socket.on("error", () => {});
    socket.once("data", () => {
      this.#open.add(socket);
      resolve();
    });
    socket.once("close", () => {
      if (!this.#open.delete(socket)) this.refused++;
      resolve();
    });
    socket.write(GREETING);
    await promise;
  }

  async close(): Promise<void> {
    const ends = [...this.#open].map(
      (socket) => new Promise<void>((resolve) => socket.once("close", () => resolve())),
    );
    for (const socket of this.#open) socket.resetAndDestroy();
    await Promise.all(ends);
  }
}
