import assert from "node:assert/strict";
import { it } from "node:test";
import { repeatedWatchers } from "../../../../node/recorder/client-shares.ts";
import type { Key } from "../../../../src/base/bytes.ts";
import type { Watcher, WatchStream } from "../../../../src/mvcc/watch/watcher.ts";

/** Of 12,000 watchers in streams of 100. */
function found(keyOf: (at: number) => string, portOf: (stream: number) => number): unknown {
  const streams = Array.from({ length: 120 }, (_, stream) => {
    const own = Array.from({ length: 100 }, (__, at) => {
      return [at, { id: stream, key: keyOf(100 * stream + at) as Key }] as const;
    });
    return { watchers: new Map(own) } as unknown as WatchStream;
  });
  const clientOf = ({ id }: Watcher) => ({ address: `h:${portOf(Number(id))}`, user: "" });
  return repeatedWatchers({ watcherCount: 12_000, streams }, clientOf);
}

const sameKey = (): string => "config";
const onePort = (): number => 1;

it("adds up the repeated watchers of a connection's streams", () => {
  assert.deepEqual(found(sameKey, onePort), { address: "h:1", user: "", count: 12_000 });
});

it("blames neither a client that watches many keys nor many clients that watch one", () => {
  assert.equal(found(String, onePort), null);
  assert.equal(found(sameKey, Number), null);
});
