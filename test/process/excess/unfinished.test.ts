/** Requests that clients begin and do not finish, and replies that they do not read. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { status } from "@grpc/grpc-js";
import { FRAME_PAYLOAD_BYTES_MAX, FrameType } from "../../../src/grpc/frame.ts";
import { frame, type RawClient } from "../../support/raw-client.ts";
import { until } from "../../support/tools.ts";
import { connectRaw, data, headers, rawOutcome } from "./raw-requests.ts";
import { withScene } from "./scene.ts";

const MIB = 1024 * 1024;
const PUT = "/etcdserverpb.KV/Put";
const RANGE = "/etcdserverpb.KV/Range";
const GET_K = Buffer.from([0x0a, 1, 0x6b]);
const CLIENTS = 10;
const TIMEOUT_S = 2;
const SETTING_INITIAL_WINDOW = 4;

/** The member's limits for unfinished requests of all clients, and for the unread replies of one. */
const HELD_BYTES_MAX = 256 * MIB;
const UNREAD_BYTES_MAX = 64 * MIB;

async function connectMany(
  endpoint: string,
  settings: readonly (readonly [number, number])[] = [],
): Promise<readonly RawClient[]> {
  return await Promise.all(Array.from({ length: CLIENTS }, () => connectRaw(endpoint, settings)));
}

/**
 * Begins 200 requests of 1.4 MiB and sends as much of them as the member allows: nearly all of the first ones, until it makes the
 * windows small.
 */
async function beginRequests(client: RawClient): Promise<void> {
  const whole = data(1, Buffer.alloc(1.4 * MIB), false);
  const most = whole.subarray(0, 85 * (FRAME_PAYLOAD_BYTES_MAX + 9));
  const acknowledge = (): void => client.write(frame(FrameType.settings, 1, 0));
  await client.next(FrameType.settings, 0);
  acknowledge();
  for (let call = 0; call < 200; call++) {
    const streamId = call * 2 + 1;
    if (call >= 7) {
      const start = whole.subarray(9, 4_009);
      client.write(headers(streamId, PUT), frame(FrameType.data, 0, streamId, start));
      continue;
    }
    const own = Buffer.from(most);
    for (let at = 0; at < own.length; at += FRAME_PAYLOAD_BYTES_MAX + 9)
      own.writeUInt32BE(streamId, at + 5);
    const updates = client.of(FrameType.windowUpdate, 0).length;
    client.write(headers(streamId, PUT), own);
    // The connection's window is returned after each quarter of it, and a request has less than that.
    if (call % 2 === 1)
      await client.until(
        () => client.of(FrameType.windowUpdate, 0).length > updates,
        "more window",
      );
    if (call === 6) acknowledge();
  }
}

describe("memory for clients", () => {
  const flags = [`--grpc-keepalive-timeout=${TIMEOUT_S}s`];

  it("that do not finish ten times the requests is limited, and returned", async () => {
    await withScene({ flags }, async (scene) => {
      const before = await scene.usedBytes();
      const clients = await connectMany(scene.member.endpoint);
      const { bytes } = await scene.cost("2,800 MiB of unfinished requests", async () => {
        await Promise.all(clients.map(beginRequests));
        const [first] = clients;
        assert.ok(first !== undefined);
        const refusal = {
          code: status.UNAVAILABLE,
          text: "the client has stopped sending this request, and other calls wait for its memory",
        };
        assert.deepEqual(await rawOutcome(first, 1), refusal);
      });
      assert.ok(bytes <= HELD_BYTES_MAX, `${bytes} bytes are held`);
      for (const client of clients) client.close();
      await until("the memory is returned", 10_000, async () => {
        return (await scene.usedBytes()) - before < 16 * MIB;
      });
    });
  });

  it("that do not read ten times the replies is limited, and returned", async () => {
    await withScene({ flags }, async (scene) => {
      const value = Buffer.alloc(MIB, 1);
      await scene.client.call("KV/Put", { key: Buffer.from("k"), value });
      const before = await scene.usedBytes();
      const clients = await connectMany(scene.member.endpoint, [[SETTING_INITIAL_WINDOW, 0]]);
      const { bytes } = await scene.cost("6,400 MiB of replies that nobody reads", async () => {
        for (const client of clients) {
          for (let streamId = 1; streamId < 1_280; streamId += 2)
            client.write(headers(streamId, RANGE), data(streamId, GET_K, true));
        }
        await new Promise((resolve) => setTimeout(resolve, 1_000));
      });
      assert.ok(bytes <= CLIENTS * UNREAD_BYTES_MAX, `${bytes} bytes are held`);
      for (const client of clients) client.close();
      await until("the memory is returned", 10_000, async () => {
        return (await scene.usedBytes()) - before < 16 * MIB;
      });
    });
  });
});
