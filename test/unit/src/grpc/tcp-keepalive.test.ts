// @slow
import assert from "node:assert/strict";
import { once } from "node:events";
import { connect, createServer, type Socket } from "node:net";
import { it } from "node:test";
import { listenOn } from "../../../../src/grpc/accept.ts";
import { keepAlive } from "../../../../src/grpc/tcp-keepalive.ts";
import { openLibc } from "../../../../src/process/libc.ts";

/** TCP_KEEPIDLE, TCP_KEEPINTVL, and TCP_KEEPCNT, as the kernel has them. */
function probesOf(socket: Socket): unknown[] {
  const { getsockopt: get } = openLibc({
    getsockopt: { arguments: ["i32", "i32", "i32", "pointer", "pointer"], return: "i32" },
  }).functions;
  const { fd } = Reflect.get(socket, "_handle") as { fd: number };
  return [4, 5, 6].map((option) => {
    const value = Int32Array.of(0);
    assert.equal(get(fd, 6, option, value, Int32Array.of(4)), 0);
    return value[0];
  });
}

it("a connection gets etcd's TCP probes", async (context) => {
  const server = createServer();
  const client = connect(
    await listenOn(server, { host: "127.0.0.1", port: 0 }, "asGiven"),
    "127.0.0.1",
  );
  const [socket] = (await once(server, "connection")) as [Socket];
  context.after(() => {
    for (const end of [client, socket]) end.destroy();
    server.close();
  });
  keepAlive(socket);
  assert.deepEqual(probesOf(socket), [30, 15, 9]);
});
