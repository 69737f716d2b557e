/** Names and labels that clients choose. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { status } from "@grpc/grpc-js";
import { callRaw } from "./raw-requests.ts";
import { inParallel, withScene } from "./scene.ts";

const GET_K = Buffer.from([0x0a, 1, 0x6b]);
const LABELS_MAX = 32;
const NAME_BYTES_MAX = 32_768;

describe("names", () => {
  it("of ten times as many client versions add no metrics", async () => {
    await withScene({}, async (scene) => {
      const { endpoint, clientUrl } = scene.member;
      await scene.cost("client versions", () =>
        inParallel(LABELS_MAX * 10, 10, async (at) => {
          const version = [["client-api-version", `3.${at}`]] as const;
          const { code } = await callRaw(endpoint, "/etcdserverpb.KV/Range", GET_K, version);
          assert.equal(code, status.OK);
        }),
      );
      const metrics = await (await fetch(`${clientUrl}/metrics`)).text();
      const labels = new Set(metrics.match(/client_api_version="[^"]*"/g));
      assert.ok(labels.size > LABELS_MAX && labels.size <= LABELS_MAX + 2, `${labels.size} labels`);
    });
  });

  it("of users and roles have up to 32 KiB, and are refused beyond", async () => {
    await withScene({}, async (scene) => {
      const { client } = scene;
      const user = (bytes: number): Record<string, unknown> => ({
        name: "u".repeat(bytes),
        options: { noPassword: true },
      });
      await scene.grows("bytes of a name", Math.floor(NAME_BYTES_MAX / 10), async (bytes) => {
        await client.call("Auth/UserAdd", user(bytes));
        await client.call("Auth/RoleAdd", { name: "r".repeat(bytes) });
        await client.call("Auth/UserDelete", user(bytes));
      });
      const tooLong = { code: status.INVALID_ARGUMENT, text: /name has more than 32768 bytes$/ };
      const long = user(NAME_BYTES_MAX * 10);
      await scene.refusesCall("ten times the name", tooLong, "Auth/UserAdd", long);
      const tooLarge = {
        code: status.RESOURCE_EXHAUSTED,
        text: /^grpc: received message larger than max \(\d+ vs\. 2097152\)$/,
      };
      const name = user(15_000_000);
      await scene.refusesCall("ten times a request", tooLarge, "Auth/UserAdd", name);
    });
  });
});
