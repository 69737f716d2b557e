/** Reads the body of an object that is being fetched from a store. */
import type { Readable } from "node:stream";

type Chunk = IteratorResult<Uint8Array, undefined>;

/** Yields the chunks of `body`. Each read goes through `read`, which turns its errors into those of the store. */
export async function* chunksOf(
  body: Readable,
  read: (next: () => Promise<Chunk>) => Promise<Chunk>,
): AsyncGenerator<Uint8Array, void, undefined> {
  // The iterator listens for errors only from its first read on. An error without a listener would end the process.
  body.on("error", () => {});
  const chunks: AsyncIterator<Uint8Array, undefined> = body[Symbol.asyncIterator]();
  try {
    for (;;) {
      const next = await read(() => chunks.next());
      if (next.done === true) return;
      yield next.value;
    }
  } finally {
    body.destroy();
  }
}
