// @slow
/** The client is nghttp2, which ends a connection if the first header block after a smaller table size has no size update. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { type ClientHttp2Session, type ClientHttp2Stream, connect } from "node:http2";
import { afterEach, beforeEach, describe, it } from "node:test";
import { type EchoServer, startEcho } from "./support/echo-server.ts";
import { message } from "../../../support/raw-client.ts";

let echo: EchoServer;
let session: ClientHttp2Session;

beforeEach(async () => {
  echo = await startEcho({ headerListBytesMax: 4_096 });
});
afterEach(async () => {
  session.destroy();
  await echo.server.close();
});

function open(headerTableSize: number): void {
  session = connect(`http://127.0.0.1:${echo.port}`, { settings: { headerTableSize } });
  // Each stream gets the error too.
  session.on("error", () => {});
}

/** Waits until the server has acknowledged the size. */
function resize(headerTableSize: number): Promise<unknown> {
  return new Promise((resolve) => session.settings({ headerTableSize }, resolve));
}

function call(method: string): ClientHttp2Stream {
  const headers = { ":method": "POST", "content-type": "application/grpc" };
  return session.request({ ...headers, ":path": `/t.T/${method}` });
}

/** Returns the gRPC status, or the HTTP status if there is none. */
async function statusOf(stream: ClientHttp2Stream): Promise<string> {
  const fields: Record<string, unknown> = {};
  for (const event of ["response", "trailers"])
    stream.on(event, (block: object) => Object.assign(fields, block));
  await once(stream.resume(), "close");
  return String(fields["grpc-status"] ?? fields[":status"]);
}

const ONE = message(Buffer.of(1));
const REQUESTS: readonly (readonly [what: string, status: string, () => ClientHttp2Stream])[] = [
  ["a reply", "0", () => call("Echo").end(ONE)],
  ["a streamed reply", "0", () => call("Count").end(ONE)],
  ["an error without a message", "9", () => call("Fail").end(ONE)],
  ["a plain HTTP response", "404", () => session.request({ ":path": "/missing" })],
  ["the rejection of its headers", "431", () => session.request({ x: "x".repeat(5_000) })],
];

describe("a client with a small header table", () => {
  for (const [what, status, request] of REQUESTS)
    it(`gets ${what}, also each time that it has shrunk the table`, async () => {
      open(1_024);
      assert.equal(await statusOf(request()), status);
      for (const sizes of [[512], [8_192], [100, 4_096], [0]]) {
        for (const size of sizes) await resize(size);
        assert.equal(await statusOf(request()), status, `after ${sizes.join()}`);
      }
    });

  it("gets the trailers of a call during which it has shrunk the table", async () => {
    open(4_096);
    const stream = call("Chat");
    const status = statusOf(stream);
    stream.write(ONE);
    await once(stream, "response");
    await resize(0);
    stream.end();
    assert.equal(await status, "0");
  });
});
