/** Connections up to the limit, and ten times as many. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { commandOf } from "../../support/cluster.ts";
import { Connections } from "./connections.ts";
import { inParallel, withScene } from "./scene.ts";

const CONNECTIONS_MAX = 16_384;
const DESCRIPTORS = 512;

describe("connections", () => {
  it("cost the same each, up to the limit", async () => {
    await withScene({}, async (scene) => {
      const connections = new Connections(scene.member.endpoint);
      await scene.grows("connections", 1_600, async (count) => {
        await inParallel(count, 100, () => connections.open());
        assert.equal(connections.size, count);
        return () => (count < 16_000 ? connections.close() : undefined);
      });
      await scene.cost("connections over the limit", () =>
        inParallel(2_000, 100, () => connections.open()),
      );
      assert.ok(connections.size < CONNECTIONS_MAX && connections.size > CONNECTIONS_MAX - 10);
      await connections.close();
    });
  });

  it("leave a member the files that it needs, if it may open few", async () => {
    const limited = ["sh", "-c", `ulimit -n ${DESCRIPTORS}; exec "$0" "$@"`];
    await withScene({ command: [...limited, ...commandOf("quorate")] }, async (scene) => {
      const connections = new Connections(scene.member.endpoint);
      await scene.cost("ten times as many connections as descriptors", () =>
        inParallel(DESCRIPTORS * 10, 100, () => connections.open()),
      );
      const { size, refused } = connections;
      assert.ok(size > DESCRIPTORS / 2 && size < DESCRIPTORS, `${size} connections`);
      assert.equal(size + refused, DESCRIPTORS * 10);
      const value = Buffer.alloc(300_000, 1);
      await scene.cost("writes that need new files", () =>
        inParallel(50, 2, (at) =>
          scene.client.call("KV/Put", { key: Buffer.from(`f${at % 10}`), value }, 10_000),
        ),
      );
      await connections.close();
    });
  });
});
