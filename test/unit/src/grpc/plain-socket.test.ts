import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { Duplex } from "node:stream";
import { buffer } from "node:stream/consumers";
import { describe, it } from "node:test";
import { PlainSocket } from "../../../../src/grpc/plain-socket.ts";
import { readInPlace } from "../../../../src/grpc/receive/in-place.ts";
import { dropFreeSegments, OutputBuffer } from "../../../../src/grpc/send/output.ts";

/** Both ends of a connection. The client does not read yet. */
async function pair(): Promise<{ readonly plain: PlainSocket; readonly client: Socket }> {
  const server = createServer().listen(0, "127.0.0.1");
  await once(server, "listening");
  const client = connect((server.address() as AddressInfo).port, "127.0.0.1");
  const [accepted] = (await once(server, "connection")) as [Socket];
  server.close();
  const plain = readInPlace(accepted, () => {});
  assert.ok(plain instanceof PlainSocket);
  return { plain, client };
}

describe("a plain socket", () => {
  it("delivers every byte once and in order, also while the kernel takes only a part", async () => {
    const { plain, client } = await pair();
    const output = new OutputBuffer();
    const sent: Buffer[] = [];
    while (plain.writableLength < 100_000) {
      const part = randomBytes(30_001);
      sent.push(part);
      const at = output.reserve(part.length);
      output.bytes.set(part, at);
      output.flushTo(plain);
    }
    plain.end();
    assert.ok((await buffer(client)).equals(Buffer.concat(sent)));
  });

  it("writes nothing once it is closed, although its descriptor is in use again", async () => {
    const closed = await pair();
    assert.equal(closed.plain.writeNow(Buffer.from("abc"), 2), 2);
    closed.plain.destroy();
    const next = await pair();
    assert.equal(closed.plain.writeNow(Buffer.from("abc"), 2), 0);
    for (const socket of [closed.client, next.client, next.plain]) socket.destroy();
  });
});

describe("a socket that completes its writes later, as one with TLS does", () => {
  /** Returns the segment that the output has used, and a function that completes the write. */
  function flushOnce() {
    const completions: ((error?: Error) => void)[] = [];
    const socket = new Duplex({ write: (_chunk, _encoding, done) => completions.push(done) });
    socket.on("error", () => {});
    const output = new OutputBuffer();
    output.reserve(100);
    const segment = output.bytes;
    output.flushTo(socket as PlainSocket);
    return { segment, complete: completions[0] };
  }

  it("gives its segment back after the write, although the connection then stays silent", () => {
    dropFreeSegments();
    const { segment, complete } = flushOnce();
    assert.ok(flushOnce().segment !== segment);
    complete();
    assert.ok(flushOnce().segment === segment);
  });

  it("keeps its segment out of the pool if the write has failed", async () => {
    dropFreeSegments();
    const { segment, complete } = flushOnce();
    complete(new Error("reset"));
    await new Promise(setImmediate);
    assert.ok(flushOnce().segment !== segment);
  });
});
