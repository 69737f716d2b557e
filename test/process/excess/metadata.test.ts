/** Metadata of requests: their bytes, up to grpc-go's limit of 16 MiB, and their number. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { status } from "@grpc/grpc-js";
import { encodeFields } from "../../../src/grpc/hpack.ts";
import { type RawClient, requestBlock } from "../../support/raw-client.ts";
import { connectRaw, data, headerFrames, headers, rawOutcome } from "./raw-requests.ts";
import { type Refusal, withScene } from "./scene.ts";

const MIB = 1024 * 1024;
const RANGE = "/etcdserverpb.KV/Range";
/** A RangeRequest for the key `k`. */
const GET_K = Buffer.from([0x0a, 1, 0x6b]);
const FRAME_SIZE_ERROR = { code: status.UNAVAILABLE, text: "reset 6" };
const CALM = { code: status.UNAVAILABLE, text: /^closed 11/ };

type Fields = readonly (readonly [string, string])[];

/** Sends the frames of a header block, and a request after them. */
async function request(endpoint: string, frames: Buffer): Promise<Refusal> {
  const client = await connectRaw(endpoint);
  try {
    client.socket.write(frames);
    client.write(data(1, GET_K, true));
    return await rawOutcome(client, 1);
  } finally {
    client.close();
  }
}

const large = (bytes: number): Fields => [["large", "v".repeat(bytes)]];
const many = (count: number): Fields =>
  Array.from({ length: count }, (_, at) => [`name-${at}`, "value"] as const);

describe("metadata", () => {
  it("are accepted up to the limit, and refused beyond it", async () => {
    await withScene({}, async (scene) => {
      const { endpoint } = scene.member;
      const succeed = async (fields: Fields): Promise<void> => {
        const frames = headers(1, RANGE, fields);
        for (let time = 0; time < 5; time++)
          assert.deepEqual(await request(endpoint, frames), { code: status.OK, text: "" });
      };
      await scene.grows("bytes of metadata", 1.5 * MIB, (bytes) => succeed(large(bytes)));
      await scene.grows("fields of metadata", 20_000, (count) => succeed(many(count)));
      const refuses = async (what: string, expected: Refusal, frames: Buffer): Promise<void> =>
        await scene.refuses(what, expected, () => request(endpoint, frames));
      await refuses("17 MiB of metadata", FRAME_SIZE_ERROR, headers(1, RANGE, large(17 * MIB)));
      await refuses("160 MiB of metadata", CALM, headers(1, RANGE, large(160 * MIB)));
      // Only the start of a block may have the first byte, which sets the size of the table.
      const some = encodeFields(many(100_000)).subarray(1);
      const block = Buffer.concat([requestBlock(RANGE), ...Array<Buffer>(35).fill(some)]);
      await refuses("3,500,000 fields of metadata", CALM, headerFrames(1, block));
    });
  });

  it("are not kept by idle connections", async () => {
    await withScene({}, async (scene) => {
      const frames = headers(1, RANGE, large(15 * MIB));
      const clients: RawClient[] = [];
      const { bytes } = await scene.cost("ten idle connections", async () => {
        for (let at = 0; at < 10; at++) {
          const client = await connectRaw(scene.member.endpoint);
          clients.push(client);
          client.socket.write(frames);
          client.write(data(1, GET_K, true));
          assert.equal((await rawOutcome(client, 1)).code, status.OK);
        }
      });
      for (const client of clients) client.close();
      assert.ok(bytes < 15 * MIB, `${bytes} bytes stay in use`);
    });
  });
});
