/** Streams of one connection, up to the limit and beyond it. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { status } from "@grpc/grpc-js";
import { FrameType } from "../../../src/grpc/frame.ts";
import { frame, type RawClient } from "../../support/raw-client.ts";
import { connectRaw, data, headers, rawOutcome } from "./raw-requests.ts";
import { inParallel, withScene } from "./scene.ts";

const STREAMS_MAX = 65_536;
const WATCH = "/etcdserverpb.Watch/Watch";
/** A WatchRequest that creates a watcher of the key `w`. */
const WATCH_W = Buffer.from([0x0a, 3, 0x0a, 1, 0x77]);

/** One watch on stream 1. */
const ONE = Buffer.concat([headers(1, WATCH), data(1, WATCH_W, false)]);
const SECOND_FRAME = headers(1, WATCH).length;
/** Where the stream id is in the header of a frame. */
const ID_AT = 5;

/** The frames that open `count` watches, each on a stream of its own. */
function watches(from: number, count: number): Buffer {
  const all = Buffer.alloc(count * ONE.length);
  for (let at = 0; at < count; at++) {
    const start = at * ONE.length;
    const streamId = (from + at) * 2 + 1;
    ONE.copy(all, start);
    all.writeUInt32BE(streamId, start + ID_AT);
    all.writeUInt32BE(streamId, start + SECOND_FRAME + ID_AT);
  }
  return all;
}

/** Resolves once the member has handled all of them. */
async function openWatches(client: RawClient, from: number, count: number): Promise<void> {
  const pongs = client.of(FrameType.ping, 0).length;
  client.write(watches(from, count), frame(FrameType.ping, 0, 0, Buffer.alloc(8)));
  await client.until(() => client.of(FrameType.ping, 0).length > pongs, "the answer to a ping");
}

describe("streams of a connection", () => {
  it("cost the same each, up to the limit, and are refused beyond it", async () => {
    await withScene({}, async (scene) => {
      const { endpoint } = scene.member;
      let client = await connectRaw(endpoint);
      await scene.grows("streams", 6_000, async (count) => {
        client = await connectRaw(endpoint);
        await openWatches(client, 0, count);
        assert.equal(client.of(FrameType.goaway, 0).length, 0);
        return () => (count < 60_000 ? client.close() : undefined);
      });
      const excess = 3_000;
      await scene.cost("streams over the limit", () =>
        openWatches(client, 60_000, STREAMS_MAX - 60_000 + excess),
      );
      const refused = client.frames.filter(({ type }) => type === FrameType.rstStream);
      assert.equal(refused.length, excess);
      assert.ok(
        refused.every(({ payload }) => payload.readUInt32BE(0) === 7),
        "REFUSED_STREAM",
      );
      client.close();
    });
  });

  it("beyond --max-concurrent-streams are refused at once", async () => {
    const max = 1_000;
    await withScene({ flags: [`--max-concurrent-streams=${max}`] }, async (scene) => {
      const client = await connectRaw(scene.member.endpoint);
      const all = watches(0, max * 10);
      const refused = { code: status.UNAVAILABLE, text: "reset 7" };
      await scene.refuses("ten times the streams", refused, async () => {
        client.socket.write(all);
        return await rawOutcome(client, max * 20 - 1);
      });
      assert.equal(client.of(FrameType.goaway, 0).length, 0, "the other streams stay open");
      client.close();
    });
  });

  it("wait in clients that know the limit", async () => {
    await withScene({ flags: ["--max-concurrent-streams=100"] }, async (scene) => {
      await scene.grows("calls at a time", 200, (count) =>
        inParallel(count, count, () =>
          scene.client.call("KV/Range", { key: Buffer.from("k") }, 20_000),
        ),
      );
    });
  });
});
