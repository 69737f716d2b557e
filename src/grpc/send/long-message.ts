/** Reads the parts of a `PartedMessage` only when its call has room for them. */
import type { PartedMessage, StreamCall } from "../service.ts";

/** The next part is read once at most half of this is still queued, so that the socket stays busy meanwhile. */
const QUEUED_BYTES_MAX = 128 * 1024;

/** Passes each part to `write`, as fast as the client reads. May never settle if the call ends. */
export async function writeParts(
  call: StreamCall,
  { parts }: PartedMessage,
  write: (part: Uint8Array) => void,
): Promise<void> {
  for (const part of parts) {
    await new Promise<void>((resolve) => call.onDrained(QUEUED_BYTES_MAX, resolve));
    const bytes = await withRoom(call, part.bytes, () => part.read());
    if (call.ended) return;
    write(bytes);
  }
}

/** Resolves with all parts, for a call that can only send whole messages. May never settle if the call ends. */
export function readParts(
  call: StreamCall,
  { bytes, parts }: PartedMessage,
): Promise<Uint8Array[]> {
  return withRoom(call, bytes, async () => {
    const all: Uint8Array[] = [];
    for (const part of parts) all.push(await part.read());
    return all;
  });
}

async function withRoom<Result>(
  call: StreamCall,
  bytes: number,
  read: () => Promise<Result>,
): Promise<Result> {
  await takeRoom(call, bytes);
  try {
    return await read();
  } finally {
    call.expectReply(-bytes);
  }
}

/** Resolves once `bytes` count as an expected reply of the call. Never settles if the call ends while it waits. */
export function takeRoom(call: StreamCall, bytes: number): Promise<void> {
  // The room is taken in the callback itself, because all waiting calls would otherwise see the same room.
  return new Promise((resolve) => {
    const take = (): void => {
      if (call.roomBytes < bytes) return call.onRoom(bytes, take);
      call.expectReply(bytes);
      resolve();
    };
    take();
  });
}
