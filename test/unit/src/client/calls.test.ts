/** How the client treats what grpc-js reports, with servers that say what the test tells them. */
import assert from "node:assert/strict";
import { createServer, type AddressInfo } from "node:net";
import { it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { Client } from "../../../../src/client/client.ts";
import { FrameType } from "../../../../src/grpc/frame.ts";
import { frame, settings } from "../../../support/raw-client.ts";

it("repeats a read if the member is lost after it has asked clients to leave", async () => {
  let requests = 0;
  const repeated = new AbortController();
  const server = createServer((socket) => {
    socket.on("error", () => {});
    socket.write(settings());
    socket.on("data", async (bytes) => {
      if (!bytes.includes("wanted-key")) return;
      if (++requests === 3) repeated.abort();
      const lastStream = Buffer.from([0x7f, 0xff, 0xff, 0xff, 0, 0, 0, 0]);
      socket.write(frame(FrameType.goaway, 0, 0, lastStream));
      await sleep(20); // so that the client has read it before the reset
      socket.resetAndDestroy();
    });
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const { port } = server.address() as AddressInfo;
  const client = new Client({ endpoints: [`127.0.0.1:${port}`] });
  try {
    const read = client.kv.get("wanted-key", { timeoutMs: 60_000, signal: repeated.signal });
    await assert.rejects(read, { name: "ClientError", code: "cancelled" });
    assert.ok(requests >= 3, `${requests} requests`);
  } finally {
    client.close();
    server.close();
  }
});
