import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { Writable } from "node:stream";
import { describe, it } from "node:test";
import { joinLargeWrites } from "../../../../src/grpc/send/joined-writes.ts";

/** Writes each group corked. Returns what a socket gets that reads its memory only at the end of a write, one array for each. */
async function written(groups: readonly (readonly (Buffer | string)[])[]): Promise<Buffer[][]> {
  const writes: Buffer[][] = [];
  const later = (chunks: readonly (Buffer | string)[], done: () => void): void => {
    setImmediate(() => {
      writes.push(chunks.map((chunk) => Buffer.from(chunk)));
      done();
    });
  };
  const socket = new Writable({
    decodeStrings: false,
    write: (chunk: Buffer, _encoding, done) => later([chunk], done),
    writev: (pieces: { chunk: Buffer }[], done) =>
      later(
        pieces.map(({ chunk }) => chunk),
        done,
      ),
  });
  joinLargeWrites(socket);
  for (const group of groups) {
    socket.cork();
    const writing = group.map((piece) => new Promise((resolve) => socket.write(piece, resolve)));
    socket.uncork();
    await Promise.all(writing);
  }
  return writes;
}

describe("a socket that joins its writes", () => {
  it("gets the pieces of a large write as one", async () => {
    const groups = [60_000, 40_000].map((size) => [
      randomBytes(9),
      randomBytes(size),
      randomBytes(9),
    ]);
    assert.deepEqual(
      await written(groups),
      groups.map((group) => [Buffer.concat(group)]),
    );
  });

  it("gets small writes, and those with text, as they were made", async () => {
    const groups = [
      [randomBytes(9), randomBytes(100)],
      ["text", randomBytes(60_000)],
    ];
    assert.deepEqual(
      await written(groups),
      groups.map((group) => group.map((piece) => Buffer.from(piece))),
    );
  });
});
