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
 * After large requests were read for this long in one event-loop iteration, their connections wait for the next iteration.
 * Otherwise a single iteration could read up to 2 MiB from each connection, and pause everything else.
 */
const SLICE_MS = 4;
const sharedBuffer: Buffer = Buffer.allocUnsafeSlow(READ_BYTES);
/** Node decrypts one TLS record at a time, which has at most 16 KiB. From this size on, a record counts as a large read. */
const LARGE_RECORD_BYTES = 4 * 1024;
/**
 * The time of the first large read in this iteration; 0 if there was none. Without TLS, a large read is one that fills the
 * buffer.
 */
let largeSinceMs = 0;
/** The version of Node whose private symbols `decryptInPlace` was tested with. A later version may give them another meaning. */
const KNOWN_NODE = "26.";

/**
 * Passes on a read of `size` bytes. Returns false, which makes Node stop reading `socket`, if large reads have used up this
 * iteration's slice. The socket then resumes in the next iteration.
 */
function deliver(
  socket: Socket,
  size: number,
  isLarge: boolean,
  onBytes: (chunk: Buffer) => void,
): boolean {
  if (isLarge && largeSinceMs === 0) {
    largeSinceMs = performance.now();
    setImmediate(() => (largeSinceMs = 0));
  }
  onBytes(sharedBuffer.subarray(0, size));
  if (!isLarge || performance.now() - largeSinceMs < SLICE_MS) return true;
  setImmediate(() => socket.isPaused() || socket.resume());
  return false;
}

/** Takes all bytes that the socket has buffered, or returns null if it has none. Without a size, `read` takes only one chunk. */
export function takeBuffered(socket: Duplex): Buffer | null {
  return socket.read(socket.readableLength) as Buffer | null;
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
export function readInPlace(socket: Duplex, onBytes: (chunk: Buffer) => void): Socket | null {
  if (socket instanceof TLSSocket || !("_server" in socket)) return null;
  const old = socket as unknown as Accepted;
  const handle = old._handle;
  if (handle === null || typeof handle !== "object" || !("useUserBuffer" in handle)) return null;
  socket.pause();
  socket.removeAllListeners();
  old._handle = null;
  const options = {
    handle,
    onread: {
      buffer: sharedBuffer,
      callback: (size: number): boolean => deliver(replacement, size, size === READ_BYTES, onBytes),
    },
  };
  const replacement: Socket = new PlainSocket(options);
  (replacement as unknown as Accepted)._server = old._server;
  old._server = null;
  return replacement;
}

/**
 * Like `readInPlace`, but for a TLS socket, which is not replaced. The caller must also listen for "data". Bytes that the socket
 * has already buffered arrive that way, and so do all bytes if this version of Node is not supported. Without
 * `mayPause`, the socket never waits for the next iteration.
 */
export function decryptInPlace(
  socket: TLSSocket,
  onBytes: (chunk: Buffer) => void,
  mayPause: boolean,
): void {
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
  Reflect.set(socket, callbackKey, (size: number) =>
    deliver(socket, size, mayPause && size >= LARGE_RECORD_BYTES, onBytes),
  );
  handle.useUserBuffer(sharedBuffer);
}
