// @slow
/** The timeouts and limits of HTTP/1, which are those of Go's server rather than Node's. */
import assert from "node:assert/strict";
import { connect, type Socket } from "node:net";
import { afterEach, describe, it } from "node:test";
import { until } from "../../../support/tools.ts";
import { startEcho, type EchoServer } from "./support/echo-server.ts";

const WAIT_MS = 20_000;
const GET = "GET /a HTTP/1.1\r\nhost: x\r\n\r\n";

let echo: EchoServer;
afterEach(async () => {
  await echo.server.close();
  assert.deepEqual(echo.errors, []);
});

class Client {
  readonly socket: Socket = connect(echo.port, "127.0.0.1");
  text = "";
  error: unknown = null;

  constructor(request: string) {
    this.socket.setEncoding("latin1").on("data", (text: string) => (this.text += text));
    this.socket.on("error", (error) => (this.error = error));
    this.socket.write(request);
  }

  async receives(pattern: RegExp): Promise<void> {
    await until(String(pattern), WAIT_MS, () => pattern.test(this.text) || this.socket.closed);
    assert.match(this.text, pattern);
  }

  async isClosed(): Promise<void> {
    await until("the end of the connection", WAIT_MS, () => this.socket.closed);
  }
}

describe("an HTTP/1 connection", () => {
  it("has no idle timeout, also not that for headers", async () => {
    echo = await startEcho({ handshakeTimeoutMs: 1_000 });
    const idle = new Client(GET);
    await idle.receives(/GET \/a 0$/);
    assert.doesNotMatch(idle.text, /timeout/i);
    const slow = new Client("GET /b HTTP/1.1\r\nhost");
    await slow.isClosed();
    assert.match(slow.text, /^HTTP\/1.1 408 /);
    idle.socket.write(GET.replace("/a", "/c"));
    await idle.receives(/GET \/c 0$/);
  });

  it("is closed by a drain at once if it is idle, and otherwise after its reply", async () => {
    echo = await startEcho();
    const idle = new Client(GET);
    const busy = new Client(
      "POST /b HTTP/1.1\r\nhost: x\r\nexpect: 100-continue\r\ncontent-length: 1\r\n\r\n",
    );
    await idle.receives(/GET \/a 0$/);
    await busy.receives(/100 Continue/);
    const drained = echo.server.drain(10 * WAIT_MS);
    await idle.isClosed();
    busy.socket.write("1");
    await busy.isClosed();
    assert.match(busy.text, /POST \/b 1$/);
    await drained;
  });

  for (const version of ["1.0", "1.1"]) {
    it(`lets an HTTP/${version} client send all of a body that was rejected, and read why`, async () => {
      echo = await startEcho({ messageBytesMax: 1_000 });
      const rest = Buffer.alloc(16_000_000);
      const length = 2_000 + rest.length;
      const client = new Client(
        `POST /b HTTP/${version}\r\nhost: x\r\ncontent-length: ${length}\r\n\r\n${"x".repeat(2_000)}`,
      );
      await client.receives(/ 413 [^]*too large\n$/);
      assert.ifError(await new Promise((resolve) => client.socket.write(rest, resolve)));
      if (version === "1.0") await client.isClosed();
      else {
        client.socket.write(GET);
        await client.receives(/GET \/a 0$/);
      }
      assert.equal(client.error, null);
    });
  }

  it("may have as many bytes of headers as in Go", async () => {
    echo = await startEcho();
    const withHeader = (bytes: number): Client =>
      new Client(`GET /a HTTP/1.1\r\nhost: x\r\nlong: ${"x".repeat(bytes)}\r\n\r\n`);
    await withHeader(1_050_000).receives(/GET \/a 0$/);
    const over = withHeader(1_060_000);
    await over.isClosed();
    assert.doesNotMatch(over.text, / 200 /);
  });

  for (const [what, start] of Object.entries({
    headers: "GET /a HTTP/1.1\r\nhost: x\r\nlong: ",
    bodies: "POST /a HTTP/1.1\r\nhost: x\r\ncontent-length: 900000\r\n\r\n",
  })) {
    it(`shares a limit for unfinished ${what} with the others, which small requests ignore`, async () => {
      echo = await startEcho({ heldBytesMax: 1_100_000 });
      const clients = Array.from({ length: 5 }, () => new Client(start + "x".repeat(800_000)));
      const isRejected = ({ socket, text }: Client): boolean =>
        socket.closed || text.includes(" 413 ");
      await until("four rejections", WAIT_MS, () => clients.filter(isRejected).length >= 4);
      await new Client(GET).receives(/GET \/a 0$/);
      for (const { socket } of clients) socket.destroy();
      await until("one connection", WAIT_MS, () => echo.server.counters.connections === 1);
      // The memory is returned after a close, and after each reply.
      const next = new Client("");
      for (const path of ["/first", "/second"]) {
        next.socket.write(`${start.replace("/a", path)}${"x".repeat(900_000)}\r\n\r\n`);
        await next.receives(new RegExp(`${path} \\d+$`));
      }
    });
  }

  it("may name the server in its target, as clients do for proxies", async () => {
    echo = await startEcho();
    await new Client(GET.replace("/a", "http://x:1/a?b")).receives(/GET \/a\?b 0$/);
  });
});
