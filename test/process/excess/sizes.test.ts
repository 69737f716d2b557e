/** Requests, keys and values up to --max-request-bytes, and ten times as much. */
import { describe, it } from "node:test";
import { status } from "@grpc/grpc-js";
import { inParallel, withScene } from "./scene.ts";

const MIB = 1024 * 1024;
const REQUEST_BYTES_MAX = 1.5 * MIB;
/** What a request may have besides its key and value. */
const OVERHEAD_BYTES = 1_024;
const REQUEST_TOO_LARGE = {
  code: status.INVALID_ARGUMENT,
  text: "etcdserver: request is too large",
};
const MESSAGE_TOO_LARGE = {
  code: status.RESOURCE_EXHAUSTED,
  text: /^grpc: received message larger than max \(157\d+ vs\. 2097152\)$/,
};

describe("sizes", () => {
  it("of values and keys grow to the limit, and are refused beyond it", async () => {
    await withScene({}, async (scene) => {
      const { client } = scene;
      const key = Buffer.from("k");
      await scene.grows("bytes a value", 150_000, async (bytes) => {
        const value = Buffer.alloc(bytes, 1);
        await inParallel(60, 4, () => client.call("KV/Put", { key, value }));
      });
      await scene.grows("bytes a key", 150_000, async (bytes) => {
        const long = Buffer.alloc(bytes, 1);
        await inParallel(20, 4, () => client.call("KV/Put", { key: long }));
        await client.call("KV/DeleteRange", { key: long });
      });
      const most = REQUEST_BYTES_MAX - OVERHEAD_BYTES;
      await client.call("KV/Put", { key, value: Buffer.alloc(most) });
      for (const field of ["key", "value"]) {
        const request = (bytes: number): Record<string, unknown> => ({
          key,
          [field]: Buffer.alloc(bytes, 1),
        });
        await scene.refusesCall(
          `a ${field} just over the limit`,
          REQUEST_TOO_LARGE,
          "KV/Put",
          request(REQUEST_BYTES_MAX),
        );
        await scene.refusesCall(
          `a ${field} of ten times the limit`,
          MESSAGE_TOO_LARGE,
          "KV/Put",
          request(REQUEST_BYTES_MAX * 10),
        );
      }
    });
  });
});
