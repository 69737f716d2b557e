/**
 * Reads the sockets of gRPC connections into one buffer that they all share. By default, node:net allocates 64 KiB of native
 * memory for each read, which fragments the heap. Its option `onread` avoids that, but cannot be set on a socket that a server
 * has accepted. So a plain socket is replaced by a new one over the same handle, which has the option. A TLS socket instead gets
 * the private fields that the option would set.
 */
import type { Server, Socket } from "node:net";
import type { Duplex } from "node:stream";
import { TLSSocket } from "node:tls";
import { PlainSocket } from "../plain-socket.ts";

/** Size of one read from the kernel. */
const READ_BYTES = 64 * 1024;
/**
 * After large requests were read for this long in one event-loop turn, their connections wait for the next turn. Otherwise a
 * single turn could read up to 2 MiB from each connection, and pause everything else.
 */
const SLICE_MS = 4;
const sharedBuffer: Buffer = Buffer.allocUnsafeSlow(READ_BYTES);
/** The time of the first read in this turn that filled the buffer, which is the sign of a large request; 0 if there was none. */
let fullSinceMs = 0;
/** The version of Node whose private symbols `decryptInPlace` was tested with. A later version may give them another meaning. */
const KNOWN_NODE = "24.";

function noteFullRead(): void {
  if (fullSinceMs !== 0) return;
  fullSinceMs = performance.now();
  setImmediate(() => (fullSinceMs = 0));
}

/** Private fields of node:net's sockets. */
interface Accepted {
  _handle: { readonly fd?: number; useUserBuffer?(buffer: Buffer): void } | null;
  /** The server that counts this connection. */
  _server: Server | null;
}

/**
 * Returns a socket that replaces `socket`, which loses its listeners and must not be used any more. `onBytes` is called with
 * what arrives, which is valid until it returns; the event "data" is not emitted. Returns null, and changes nothing, if the
 * socket is closed or uses TLS, or if Node lacks the private fields.
 */
export function readInPlace(
  socket: Duplex,
  onBytes: (chunk: Buffer) => void,
  allowHalfOpen: boolean = false,
): Socket | null {
  if (socket instanceof TLSSocket || !("_server" in socket)) return null;
  const old = socket as unknown as Accepted;
  const handle = old._handle;
  if (handle === null || typeof handle !== "object" || !("useUserBuffer" in handle)) return null;
  socket.pause();
  socket.removeAllListeners();
  old._handle = null;
  const options = {
    handle,
    allowHalfOpen,
    onread: {
      buffer: sharedBuffer,
      callback: (size: number, buffer: Uint8Array): boolean => {
        const isFull = size === READ_BYTES;
        if (isFull) noteFullRead();
        onBytes((buffer as Buffer).subarray(0, size));
        if (!isFull || performance.now() - fullSinceMs < SLICE_MS) return true;
        // Resume in the next turn, unless the socket was paused meanwhile. A network thread, which reads sockets for the main
        // thread, pauses all its sockets until it has passed on its backlog. If this socket kept reading, it could keep that
        // backlog from ending, and the others would stay paused.
        setImmediate(() => replacement.isPaused() || replacement.resume());
        return false; // Stops reading.
      },
    },
  };
  const replacement = new PlainSocket(options);
  (replacement as unknown as Accepted)._server = old._server;
  old._server = null;
  return replacement;
}

/**
 * Like `readInPlace`, but for a TLS socket, which is not replaced. The caller must also listen for "data". Bytes that the socket
 * has already buffered arrive that way, and so do all bytes if this version of Node is not supported.
 */
export function decryptInPlace(socket: TLSSocket, onBytes: (chunk: Buffer) => void): void {
  if (!process.versions.node.startsWith(KNOWN_NODE)) return;
  // Emits the buffered bytes, which would otherwise arrive after later ones.
  while (socket.read() !== null);
  const symbols = Object.getOwnPropertySymbols(socket);
  const [bufferKey, callbackKey] = ["kBuffer", "kBufferCb"].map((name) =>
    symbols.find(({ description }) => description === name),
  );
  const handle = (socket as unknown as Accepted)._handle;
  if (bufferKey === undefined || callbackKey === undefined || handle?.useUserBuffer === undefined)
    return;
  Reflect.set(socket, bufferKey, sharedBuffer);
  Reflect.set(socket, callbackKey, (size: number) => onBytes(sharedBuffer.subarray(0, size)));
  handle.useUserBuffer(sharedBuffer);
}
