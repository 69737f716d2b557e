import assert from "node:assert/strict";
import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { afterEach, beforeEach, describe, it } from "node:test";
import { acceptWebSocket } from "../../../../../../node/server/http/gateway/websocket.ts";
import { defaultLimits } from "../../../../../../src/grpc/limits.ts";
import { GrpcServer } from "../../../../../../src/grpc/server.ts";
import type { HttpHead, HttpStream } from "../../../../../../src/grpc/service.ts";
import { until } from "../../../../../support/tools.ts";

const MESSAGE_BYTES_MAX = 100_000;

/** The requests that arrived, as the gateway sees them. */
interface Served {
  readonly head: HttpHead;
  readonly stream: HttpStream;
  body: string;
  closed: number;
}

let server: GrpcServer;
let port: number;
let served: Served[];
/** Called with each request before its body. */
let onOpen: (stream: HttpStream) => void;

beforeEach(async () => {
  served = [];
  onOpen = () => {};
  server = new GrpcServer({
    router: new Map(),
    http: null,
    streams: {
      open: () => null,
      upgrade: (head, upgrade) => {
        acceptWebSocket(head, upgrade, {
          messageBytesMax: MESSAGE_BYTES_MAX,
          open: (request, stream) => {
            const entry = { head: request, stream, body: "", closed: 0 };
            served.push(entry);
            onOpen(stream);
            return {
              onData: (bytes) => void (entry.body += bytes.toString()),
              onEnd: () => assert.fail("the body of a WebSocket has no end"),
              onClose: () => {
                entry.closed++;
              },
            };
          },
        });
        return true;
      },
    },
    limits: defaultLimits,
    observer: null,
    onError: assert.ifError,
  });
  ({ port } = await server.listen({ host: "127.0.0.1", port: 0 }, null));
});
afterEach(async () => await server.close());

/** A client's frame: masked, with any first byte. `length` may claim more than the payload has. */
function frame(first: number, payload: Uint8Array | string, length = payload.length): Buffer {
  const extended = length < 126 ? 0 : length < 2 ** 16 ? 2 : 8;
  const head = Buffer.alloc(2 + extended);
  head[0] = first;
  head[1] = 0x80 | (extended === 0 ? length : extended === 2 ? 126 : 127);
  if (extended === 2) head.writeUInt16BE(length, 2);
  if (extended === 8) head.writeBigUInt64BE(BigInt(length), 2);
  const key = Buffer.from([0x37, 0xfa, 0x21, 0x3d]);
  const data = Buffer.from(payload).map((byte, at) => byte ^ (key[at & 3] ?? 0));
  return Buffer.concat([head, key, data]);
}

function closeFrame(code: number): Buffer {
  const payload = Buffer.alloc(2);
  payload.writeUInt16BE(code);
  return frame(0x88, payload);
}

interface RawClient {
  readonly socket: Socket;
  /** What the server sent, without the headers of its handshake. */
  readonly received: () => Buffer;
}

async function open(headers: string, first: Uint8Array = Buffer.alloc(0)): Promise<RawClient> {
  const socket = connect(port, "127.0.0.1");
  socket.on("error", () => {});
  const chunks: Buffer[] = [];
  const received = (): Buffer => {
    chunks.splice(0, chunks.length, Buffer.concat(chunks));
    return chunks[0] as Buffer;
  };
  socket.on("data", (chunk: Buffer) => void chunks.push(chunk));
  const head = `GET /v3/watch HTTP/1.1\r\nhost: x\r\nconnection: upgrade\r\nupgrade: websocket\r\n${headers}\r\n`;
  socket.write(Buffer.concat([Buffer.from(head), first]));
  await until("the handshake", 15_000, () => received().includes("\r\n\r\n"));
  const start = received().indexOf("\r\n\r\n") + 4;
  return { socket, received: () => received().subarray(start) };
}

const HANDSHAKE =
  "sec-websocket-version: 13\r\nsec-websocket-key: dGhlIHNhbXBsZSBub25jZQ==\r\n" as const;

describe("acceptWebSocket", () => {
  it("makes each message a line of the request's body, however the bytes are cut", async () => {
    const large = "x".repeat(70_000);
    const bytes = Buffer.concat([
      frame(0x81, "one"),
      frame(0x01, "fr"),
      frame(0x89, "a ping between"),
      frame(0x00, "agm"),
      frame(0x80, "ents"),
      frame(0x82, large),
    ]);
    const whole = await open(HANDSHAKE, bytes);
    const cut = await open(HANDSHAKE);
    for (let at = 0; at < 60; at++) {
      cut.socket.write(bytes.subarray(at, at + 1));
      await new Promise((resolve) => setImmediate(resolve));
    }
    cut.socket.write(bytes.subarray(60));
    const expected = `one\nfragments\n${large}\n`;
    await until("both bodies", 15_000, () => served.every(({ body }) => body === expected));
    const pong = Buffer.concat([Buffer.from([0x8a, 14]), Buffer.from("a ping between")]);
    for (const { received } of [whole, cut]) {
      await until("the pong", 15_000, () => received().equals(pong));
    }
  });

  it("closes with the code of the rule that the client broke, and reads nothing after it", async () => {
    const invalid = Buffer.from([0xc3, 0x28]);
    const cases: readonly (readonly [rule: string, code: number, bytes: Buffer])[] = [
      ["no mask", 1002, Buffer.from([0x81, 1, 0x78])],
      ["a reserved bit", 1002, frame(0xc1, "x")],
      ["an unknown opcode", 1002, frame(0x83, "x")],
      ["a continuation without a beginning", 1002, frame(0x80, "x")],
      ["a fragmented ping", 1002, frame(0x09, "x")],
      ["a close with a reserved code", 1002, closeFrame(1005)],
      ["text that is not UTF-8", 1007, frame(0x81, invalid)],
      ["a header that announces too much", 1009, frame(0x81, "", MESSAGE_BYTES_MAX + 1)],
      [
        "fragments that are too large together",
        1009,
        Buffer.concat([frame(0x01, "x".repeat(60_000)), frame(0x80, "y".repeat(40_001))]),
      ],
    ];
    for (const [rule, code, bytes] of cases) {
      const { socket, received } = await open(HANDSHAKE, bytes);
      socket.write(frame(0x81, "after"));
      await until("the end", 15_000, () => socket.destroyed);
      assert.deepEqual([...received()], [0x88, 2, code >> 8, code & 0xff], rule);
      await until("the end of the request", 15_000, () => served.at(-1)?.closed === 1);
      assert.equal(served.at(-1)?.body, "", rule);
    }
  });

  it("sends each line of the reply as a text message, in fragments as they are written", async () => {
    const { socket, received } = await open(HANDSHAKE);
    const { stream } = served[0] as Served;
    stream.writeHead(200, {});
    for (const part of ["one\n", "t", "w", "o\n", "rest"]) stream.write(Buffer.from(part));
    stream.end();
    stream.write(Buffer.from("after the end"));
    socket.write(closeFrame(1000));
    await until("the end", 15_000, () => socket.destroyed);
    assert.deepEqual(
      received().toString("latin1"),
      "\x81\x03one\x01\x01t\x00\x01w\x80\x01o\x01\x04rest\x80\x00\x88\x02\x03\xe8",
    );
    assert.equal(served[0]?.closed, 1);
  });

  it("takes the token from the protocols or the cookie, and selects Bearer only", async () => {
    const url = `ws://127.0.0.1:${port}/v3/watch`;
    const withToken = new WebSocket(url, ["Bearer", "abc.1"]);
    await once(withToken, "open");
    assert.equal(withToken.protocol, "Bearer");
    const { head } = served[0] as Served;
    assert.deepEqual([head.method, head.headers.get("authorization")], ["POST", "Bearer abc.1"]);
    withToken.close();
    await open(`${HANDSHAKE}sec-websocket-protocol: chat\r\ncookie: a=b; token=def.2\r\n`);
    assert.equal(served[1]?.head.headers.get("authorization"), "Bearer def.2");
  });

  it("reports that the client has taken the reply, and ignores its pings until then", async () => {
    const { socket, received } = await open(HANDSHAKE);
    const { stream } = served[0] as Served;
    socket.pause();
    const line = Buffer.alloc(1_000_000, "x");
    line[line.length - 1] = 0x0a;
    for (let n = 0; n < 20; n++) stream.write(line);
    assert.ok(stream.queuedBytes > 1_000_000);
    let drained = false;
    stream.onDrained(1_000, () => (drained = true));
    socket.write(Buffer.concat([frame(0x89, "ping"), frame(0x81, "read")]));
    await until("the message after the ping", 15_000, () => served[0]?.body === "read\n");
    assert.equal(drained, false);
    socket.resume();
    await until("the drained reply", 15_000, () => drained);
    assert.ok(stream.queuedBytes <= 500);
    stream.end();
    const bytes = 20 * (line.length - 1 + 10) + 4;
    await until("the close frame", 15_000, () => received().length >= bytes);
    assert.equal(received().length, bytes, "no pong among the messages");
    socket.destroy();
  });

  it("ends the request once, whether the client closes, disappears or was answered at once", async () => {
    const polite = await open(HANDSHAKE);
    polite.socket.write(closeFrame(4321));
    await until("the end", 15_000, () => polite.socket.destroyed);
    assert.deepEqual([...polite.received()], [0x88, 2, 4321 >> 8, 4321 & 0xff]);
    (await open(HANDSHAKE)).socket.destroy();
    onOpen = (stream) => stream.respond({ status: 404, headers: {}, body: "no" });
    const answered = await open(HANDSHAKE, frame(0x81, "too late"));
    answered.socket.write(closeFrame(1000));
    await until("the end", 15_000, () => answered.socket.destroyed);
    assert.equal(answered.received().toString("latin1"), "\x01\x02no\x80\x00\x88\x02\x03\xe8");
    await until("the ends", 15_000, () => served.every(({ closed }) => closed === 1));
    assert.equal(served[2]?.body, "");
  });

  it("rejects a handshake without a key", async () => {
    const { received } = await open("sec-websocket-version: 13\r\n");
    assert.match(received().toString(), /Sec-WebSocket-Key/);
    assert.equal(served.length, 0);
  });
});
