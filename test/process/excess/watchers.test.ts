/** Watchers of one stream, which only memory limits, and watchers of a long history. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { until } from "../../support/tools.ts";
import { inParallel, withScene } from "./scene.ts";

const MIB = 1024 * 1024;

interface KeyValue {
  readonly key: Buffer;
  readonly value: Buffer;
  readonly version: unknown;
}

interface WatchResponse {
  readonly events: readonly { readonly kv: KeyValue; readonly prevKv: KeyValue | null }[];
}

describe("watchers of a stream", () => {
  it("cost the same each, however many there are", async () => {
    await withScene({}, async (scene) => {
      await scene.grows("watchers", 1_000, async (count) => {
        const stream = scene.client.open("Watch/Watch");
        let created = 0;
        let events = 0;
        stream.on("data", (response: { created: boolean; events: unknown[] }) => {
          if (response.created) created++;
          events += response.events.length;
        });
        stream.on("error", () => {});
        for (let at = 0; at < count; at++) {
          const key = Buffer.from(at % 2 === 0 ? "shared" : `own${at}`);
          stream.write({ createRequest: { key } });
        }
        await until("the watchers", 30_000, () => created === count);
        await scene.client.call("KV/Put", { key: Buffer.from("shared") });
        await until("an event for each", 30_000, () => events === count / 2);
        return () => stream.cancel();
      });
    });
  });
});

describe("watchers of a long history in value files", () => {
  it("cost little memory while their clients do not read, and get every value afterwards", async () => {
    const [keys, versions] = [4, 60];
    const valueOf = (key: Buffer, version: number): Buffer =>
      Buffer.alloc(100_000, `${key.toString()}:${version},`);
    const isRight = ({ key, value, version }: KeyValue): boolean =>
      value.equals(valueOf(key, Number(version)));
    await withScene({}, async (scene) => {
      await inParallel(keys, keys, async (at) => {
        const key = Buffer.from(`pods/${at}`);
        for (let version = 1; version <= versions; version++)
          await scene.client.call("KV/Put", { key, value: valueOf(key, version) });
      });
      const streams = [0, 1].map(() => scene.client.open("Watch/Watch"));
      const { bytes } = await scene.cost("watchers that do not read", async () => {
        for (const stream of streams) {
          stream.on("error", () => {});
          const range = { key: Buffer.from("pods/"), rangeEnd: Buffer.from("pods0") };
          stream.write({ createRequest: { ...range, startRevision: 1, prevKv: true } });
          stream.read(0); // Reads until its own buffer is full.
        }
        await until("full streams", 30_000, () =>
          streams.every((stream) => stream.readableLength >= stream.readableHighWaterMark),
        );
      });
      assert.ok(bytes < 24 * MIB, `${bytes} bytes for 96 MB of events`);
      const got = { events: 0, right: 0, previous: 0 };
      await scene.cost("watchers that catch up", async () => {
        for (const stream of streams) {
          stream.on("data", ({ events }: WatchResponse) => {
            got.events += events.length;
            got.right += events.filter(({ kv }) => isRight(kv)).length;
            got.previous += events.filter(
              ({ prevKv }) => prevKv !== null && isRight(prevKv),
            ).length;
          });
        }
        await until("all events", 60_000, () => got.events >= 2 * keys * versions);
      });
      const events = 2 * keys * versions;
      assert.deepEqual(got, { events, right: events, previous: events - 2 * keys });
      for (const stream of streams) stream.cancel();
    });
  });
});
