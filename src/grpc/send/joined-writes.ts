/**
 * Joins the pieces of a large TLS write in a reused buffer. Node.js would copy them into new memory before it encrypts them, and
 * the page faults of that memory cost several times as much as the encryption.
 */
import type { Writable } from "node:stream";
import { giveBuffer, takeBuffer } from "../../base/buffer-pool.ts";

/** Smaller writes are not joined, because malloc reuses small allocations itself (`MALLOC` in node/main.ts). */
const JOINED_BYTES_MIN = 32 * 1024;

export function joinLargeWrites(socket: Writable): void {
  const writeApart = socket._writev?.bind(socket);
  if (writeApart === undefined) return;
  socket._writev = (pieces: { chunk: unknown; encoding: BufferEncoding }[], done): void => {
    let size = 0;
    // node:http also writes strings. A string turns the size into NaN, and such a write is not joined.
    for (const { chunk } of pieces) size += chunk instanceof Uint8Array ? chunk.length : Number.NaN;
    if (Number.isNaN(size) || size < JOINED_BYTES_MIN) {
      writeApart(pieces, done);
      return;
    }
    const joined = takeBuffer(size).subarray(0, size);
    let at = 0;
    for (const { chunk } of pieces) {
      joined.set(chunk as Uint8Array, at);
      at += (chunk as Uint8Array).length;
    }
    socket._write(joined, "buffer" as BufferEncoding, (error) => {
      // After an error the socket may not be done with the memory.
      if (error === undefined || error === null) giveBuffer(joined);
      done(error);
    });
  };
}
