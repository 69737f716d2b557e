/** The parts of `node:net` that a member uses, over the simulated network. */
import { EventEmitter } from "node:events";
import { isIP } from "node:net";
import { Duplex } from "node:stream";
import { Machine } from "./machine.ts";
import type { PipeEnd, PipeUser } from "./network.ts";

type Callback = (error?: Error | null) => void;

class SocketFailure extends Error {
  readonly code: string;
  constructor(code: string) {
    super(code);
    this.code = code;
  }
}

/** Bytes that a socket takes before its writer has to wait for the other side. */
const SEND_BYTES_MAX = 256 * 1024;
/** Less than that, so that a writer which waits is always told to go on. */
const CONFIRMED_BYTES_LEAST = 64 * 1024;

export class Socket extends Duplex implements PipeUser {
  remoteAddress = "";
  remotePort = 0;
  connecting = true;
  #end: PipeEnd | null = null;
  #sentBytes = 0;
  /** Received, and not yet confirmed to the other side. */
  #receivedBytes = 0;
  #waiting: Callback | null = null;
  #closed = false;

  constructor() {
    super({ allowHalfOpen: false, highWaterMark: 64 * 1024 });
  }

  attach(end: PipeEnd): this {
    this.#end = end;
    this.remoteAddress = end.remote;
    this.connecting = false;
    return this;
  }

  /** Called once the other side has taken the connection. */
  onConnected(): void {
    this.emit("connect");
    this.emit("ready");
    const waiting = this.#waiting;
    this.#waiting = null;
    waiting?.();
  }

  onReceive(payload: unknown): void {
    if (typeof payload === "number") {
      this.#sentBytes -= payload;
      const waiting = this.#waiting;
      if (waiting === null || this.#sentBytes > SEND_BYTES_MAX) return;
      this.#waiting = null;
      waiting();
      return;
    }
    const bytes = payload as Buffer;
    this.push(bytes);
    this.#receivedBytes += bytes.length;
    if (this.#receivedBytes < CONFIRMED_BYTES_LEAST) return;
    this.#end?.send(this.#receivedBytes);
    this.#receivedBytes = 0;
  }

  onClose(): void {
    this.#closed = true;
    this.push(null);
    if (this.#waiting !== null || this.writableLength > 0) {
      this.destroy(new SocketFailure("ECONNRESET"));
    }
  }

  override _read(): void {}

  override _write(chunk: Buffer, _encoding: BufferEncoding, callback: Callback): void {
    const end = this.#end;
    if (end === null) {
      this.#waiting = () => this._write(chunk, _encoding, callback);
      return;
    }
    // The owner may reuse the memory after the callback.
    end.send(Buffer.from(chunk));
    this.#sentBytes += chunk.length;
    if (this.#sentBytes > SEND_BYTES_MAX) this.#waiting = callback;
    else callback();
  }

  override _writev(chunks: { chunk: Buffer }[], callback: Callback): void {
    this._write(Buffer.concat(chunks.map(({ chunk }) => chunk)), "binary", callback);
  }

  override _final(callback: Callback): void {
    this.#end?.close();
    callback();
  }

  override _destroy(error: Error | null, callback: Callback): void {
    if (!this.#closed) this.#end?.close();
    this.#waiting = null;
    callback(error);
  }

  destroySoon(): void {
    if (this.writable) this.end();
    if (this.writableFinished) this.destroy();
    else this.once("finish", () => this.destroy());
  }

  setNoDelay(): this {
    return this;
  }
  setKeepAlive(): this {
    return this;
  }
  setTimeout(): this {
    return this;
  }
  ref(): this {
    return this;
  }
  unref(): this {
    return this;
  }
}

class Server extends EventEmitter {
  readonly #machine: Machine = Machine.running;
  #port = 0;

  /** Of several listeners that share a port, the first gets all connections. */
  listen(
    { port = 0, reusePort = false }: { readonly port?: number; readonly reusePort?: boolean },
    onListening?: () => void,
  ): this {
    this.#port = port;
    const machine = this.#machine;
    const isFree = machine.world.network.listen(machine, port, (end) => {
      const socket = new Socket().attach(end);
      this.emit("connection", socket);
      return socket;
    });
    machine.after(0, () => {
      if (!isFree && !reusePort) {
        this.emit("error", new SocketFailure("EADDRINUSE"));
        return;
      }
      onListening?.();
      this.emit("listening");
    });
    return this;
  }

  address(): { port: number; address: string; family: string } {
    return { port: this.#port, address: this.#machine.address, family: "IPv4" };
  }

  close(callback?: () => void): this {
    this.#machine.world.network.unlisten(this.#machine, this.#port);
    if (callback !== undefined) this.#machine.after(0, callback);
    return this;
  }

  ref(): this {
    return this;
  }
  unref(): this {
    return this;
  }
}

/** `node:net`. */
export const NET: object = {
  Socket,
  Server,
  isIP,
  createServer: (_options?: object, onConnection: (socket: Socket) => void = () => {}): Server =>
    new Server().on("connection", onConnection),
  connect: ({ host, port }: { readonly host: string; readonly port: number }): Socket => {
    const socket = new Socket();
    const machine = Machine.running;
    machine.world.network.connect(machine, host, port, (end) => {
      if (end === null) {
        socket.destroy(new SocketFailure("ECONNREFUSED"));
        return null;
      }
      if (socket.destroyed) return null;
      socket.attach(end).onConnected();
      return socket;
    });
    return socket;
  },
};
