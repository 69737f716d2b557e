/**
 * A socket for connections without TLS. It can write straight to its file descriptor, bypassing Node's streams. For a small
 * write, the streams take about as long as the kernel.
 */
import { writeSync, writevSync } from "node:fs";
import { Socket, type SocketConstructorOpts } from "node:net";

export class PlainSocket extends Socket {
  /** The socket's file descriptor; negative on systems whose sockets have none. */
  readonly #descriptor: number;

  /** `options` has the handle of a connected socket. */
  constructor(options: { readonly handle: { readonly fd?: number } }) {
    super(options as unknown as SocketConstructorOpts);
    this.#descriptor = options.handle.fd ?? -1;
  }

  /** Gives the kernel as much of `bytes[0, size)` as it takes now, and returns how much that is. `write` must send the rest. */
  writeNow(bytes: Uint8Array, size: number): number {
    if (!this.#canWriteDirectly) return 0;
    try {
      return writeSync(this.#descriptor, bytes, 0, size);
    } catch {
      return 0; // The caller falls back to `write`, which waits if the socket is full, and reports if it is broken.
    }
  }

  /** Like `writeNow`, for several pieces. */
  writePiecesNow(pieces: readonly Uint8Array[]): number {
    if (!this.#canWriteDirectly) return 0;
    try {
      return writevSync(this.#descriptor, pieces);
    } catch {
      return 0;
    }
  }

  /** Whether a direct write is safe: nothing is queued, and the socket is open. A closed socket's descriptor may be reused. */
  get #canWriteDirectly(): boolean {
    return this.#descriptor >= 0 && this.writable && this.writableLength === 0;
  }
}
