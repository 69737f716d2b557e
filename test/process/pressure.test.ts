/** One connection with more queued data than a member keeps for a client. */
import assert from "node:assert/strict";
import { type ClientHttp2Session, type ClientHttp2Stream, connect } from "node:http2";
import { describe, it } from "node:test";

import type { Member } from "../support/cluster.ts";
import { until } from "../support/tools.ts";
import { withClient, withMembers } from "../support/members.ts";

const KEY = Buffer.from("a");
/** A WatchCreateRequest for KEY, as a gRPC message. */
const WATCH_KEY = Buffer.from([0, 0, 0, 0, 5, 0x0a, 3, 0x0a, 1, 0x61]);

function openWatch(session: ClientHttp2Session): ClientHttp2Stream {
  const stream = session.request({
    ":method": "POST",
    ":path": "/etcdserverpb.Watch/Watch",
    "content-type": "application/grpc",
    te: "trailers",
  });
  stream.on("error", () => {});
  stream.write(WATCH_KEY);
  return stream;
}

async function withSession(
  { endpoint }: Member,
  body: (session: ClientHttp2Session) => Promise<void>,
): Promise<void> {
  // Node's client counts unread data toward this limit, in megabytes. At the default of 10, it stops receiving from etcd too.
  const session = connect(`http://${endpoint.replace("http://", "")}`, { maxSessionMemory: 100 });
  try {
    await body(session);
  } finally {
    session.destroy();
  }
}

describe("a connection with hundreds of streams that the client does not read", () => {
  it("still delivers every event to a watcher that reads", async () => {
    await withMembers(1, [], async ({ members: [member] }) => {
      assert.ok(member !== undefined);
      await withSession(member, async (session) => {
        for (let at = 0; at < 380; at++) openWatch(session).pause();
        let received = 0;
        const reading = openWatch(session);
        reading.on("data", (chunk: Buffer) => {
          received += chunk.length;
        });
        await until("the watcher", 30_000, () => received > 0);
        const value = Buffer.alloc(100_000, 1);
        await withClient(member, async (client) => {
          // Exceeds the limits for one stream and for the connection.
          for (let put = 1; put <= 20; put++) {
            await client.call("KV/Put", { key: KEY, value });
            await until(`event ${put}`, 20_000, () => received > put * value.length);
          }
        });
      });
    });
  });
});
