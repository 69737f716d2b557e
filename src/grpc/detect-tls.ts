/** Distinguishes TLS from plaintext on a port that accepts both. */
import type { Socket } from "node:net";
import type { Duplex } from "node:stream";
import type { Crowding } from "./crowding.ts";

/** First byte of a TLS handshake. No HTTP method begins with it. */
export const TLS_HANDSHAKE = 0x16;

/** Calls `onDetected` when the first byte has arrived. The socket is paused then, with all its data unread. */
export function detectTls(socket: Socket, onDetected: (isTls: boolean) => void): void {
  socket.once("data", (chunk: Buffer) => {
    socket.pause();
    socket.unshift(chunk);
    onDetected(chunk[0] === TLS_HANDSHAKE);
  });
  socket.resume();
}

/** Closes `socket` after `timeoutMs`, or sooner if the server is crowded, unless the returned function is called before. */
export function closeAfter(socket: Duplex, timeoutMs: number, crowding: Crowding): () => void {
  const stopWatching = crowding.watch(socket);
  const timer = setTimeout(() => socket.destroy(), timeoutMs);
  const clear = (): void => {
    clearTimeout(timer);
    stopWatching();
    socket.off("close", clear);
  };
  socket.once("close", clear);
  return clear;
}
