/**
 * Protects the process from the responses of a store that is not trusted. The libraries of the cloud providers read each response
 * into memory, whatever its size. They all use `node:http`, so the guard works on their requests, which `Attempt` passes to it.
 */
import type { ClientRequest } from "node:http";
import type { Socket } from "node:net";
import { StoreError } from "./store.ts";

export class ResponseGuard {
  readonly #bytesMax: number;
  readonly #onExcess: (error: StoreError) => void;
  readonly #sockets = new Set<Socket>();
  #bytes = 0;

  /** Calls `onExcess` when all responses together have more than `bytesMax`, including their headers. */
  constructor(bytesMax: number, onExcess: (error: StoreError) => void) {
    this.#bytesMax = bytesMax;
    this.#onExcess = onExcess;
  }

  /** Must be called before the request is sent. */
  watch(request: ClientRequest): void {
    // Azure's library would keep the connection in a pool that the whole process shares, for as long as the server likes.
    request.shouldKeepAlive = false;
    request.once("socket", (socket) => {
      this.#sockets.add(socket);
      const count = (chunk: Buffer): void => this.#count(chunk.length);
      socket.on("data", count);
      // Google's library takes a listener that remains after the response for a sign that the response was cut short.
      request.prependOnceListener("response", (response) => {
        response.prependOnceListener("end", () => socket.off("data", count));
      });
    });
  }

  close(): void {
    for (const socket of this.#sockets) socket.destroy();
  }

  #count(bytes: number): void {
    this.#bytes += bytes;
    if (this.#bytes <= this.#bytesMax) return;
    const message = `the store's response is longer than ${this.#bytesMax} bytes: check the endpoint`;
    this.#onExcess(new StoreError("failed", message));
  }
}
