/**
 * Connects to a port of a pod through the API server and the kubelet, as `kubectl port-forward` does. The kubectl plugin reaches
 * members and archivers this way. One WebSocket carries one connection, with the subprotocol that every supported Kubernetes
 * knows: channel 0 has the data, channel 1 the kubelet's error.
 */
import { Duplex } from "node:stream";
import { WebSocket } from "undici";
import { KubeError } from "./api.ts";
import type { Access } from "./credentials.ts";

const PROTOCOL = "v4.channel.k8s.io";
const DATA_CHANNEL = 0;
const ERROR_CHANNEL = 1;
/** The kubelet starts each channel with a header of this length, which has the number of the port. */
const PORT_BYTES = 2;

/** Resolves when the kubelet has accepted the connection. Rejects with the WebSocket's error, which does not name the reason. */
export async function openPort(access: Access, path: string, userAgent: string): Promise<Duplex> {
  const url = `${access.server.replace(/^http/, "ws")}${path}`;
  const socket = new WebSocket(url, {
    protocols: [PROTOCOL],
    headers: { ...access.headers, "user-agent": userAgent },
    dispatcher: access.dispatcher,
  });
  socket.binaryType = "arraybuffer";
  const connection = new PodConnection(socket);
  await new Promise<void>((resolve, reject) => {
    socket.addEventListener("open", () => resolve());
    socket.addEventListener("error", ({ message, error }) =>
      reject(new Error(message, { cause: error })),
    );
  });
  return connection;
}

/**
 * The stream of one forwarded connection. It buffers without a limit, because a WebSocket cannot be paused. Little data is ever
 * in flight, since the gRPC connections that use it have their own flow control.
 */
class PodConnection extends Duplex {
  readonly #socket: WebSocket;
  /** For each channel, the bytes of its header that are still to be skipped. */
  readonly #headerBytesLeft = new Map([
    [DATA_CHANNEL, PORT_BYTES],
    [ERROR_CHANNEL, PORT_BYTES],
  ]);
  #failure = "";

  constructor(socket: WebSocket) {
    super();
    this.#socket = socket;
    socket.addEventListener("message", ({ data }) =>
      this.#receive(Buffer.from(data as ArrayBuffer)),
    );
    socket.addEventListener("close", () => this.#end());
  }

  override _read(): void {}

  override _write(chunk: Buffer, _encoding: string, done: (error?: Error) => void): void {
    this.#socket.send(Buffer.concat([Buffer.of(DATA_CHANNEL), chunk]));
    done();
  }

  /** The protocol cannot close one direction alone. */
  override _final(done: () => void): void {
    this.#socket.close();
    done();
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    this.#socket.close();
    done(error);
  }

  /** Handles one WebSocket message, whose first byte is the number of its channel. */
  #receive(frame: Buffer): void {
    const [channel = DATA_CHANNEL] = frame;
    const headerBytes = this.#headerBytesLeft.get(channel) ?? 0;
    const body = frame.subarray(1 + headerBytes);
    this.#headerBytesLeft.set(channel, Math.max(0, headerBytes - (frame.length - 1)));
    if (body.length === 0) return;
    if (channel === ERROR_CHANNEL) this.#failure += body.toString();
    else this.push(body);
  }

  #end(): void {
    if (this.#failure === "") this.push(null);
    else this.destroy(new KubeError("unavailable", this.#failure));
  }
}
