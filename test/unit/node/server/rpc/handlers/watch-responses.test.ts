import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { sendEvents } from "../../../../../../node/server/rpc/handlers/watch-responses.ts";
import { HeaderIds } from "../../../../../../src/api/fast-encoders.ts";
import { decodeWatchResponse } from "../../../../../../src/api/gen/watch.ts";
import { encodeDeleteEvent, encodeRecord } from "../../../../../../src/mvcc/record.ts";
import { EventMemory } from "../../../../../../src/mvcc/watch/event-memory.ts";
import { WatchEvent } from "../../../../../../src/mvcc/watch/watch-event.ts";

const NOW = 1000;
const ids = new HeaderIds(1n, 2n);
const context = {
  header: (revision: number) => ({ ids, revision, raftTerm: 1 }),
  config: { maxRequestBytes: 1_500_000 },
};

/** Sends puts of these sizes, or deletes for 0. Returns the revisions of the header and the events of each response. */
function responsesOf(
  changes: readonly (readonly [revision: number, bytes: number])[],
  isLive = true,
): number[][] {
  const memory = new EventMemory();
  const events = changes.map(([mod, bytes]) => {
    const fields = { key: "key", create: 1, mod, version: 1, lease: 0n };
    const record =
      bytes === 0 ? encodeDeleteEvent("key", mod) : encodeRecord(fields, Buffer.alloc(bytes));
    return new WatchEvent({ record, tombstone: bytes === 0 }).plain(memory);
  });
  const messages: Buffer[] = [];
  const call = {
    send: (message) => messages.push(Buffer.concat(message.parts ?? [message])),
  };
  sendEvents(context, call, { watchId: 7, revision: NOW, events, fragment: false, isLive });
  return messages.map((message) => {
    assert.ok(messages.length === 1 || message.length <= 32 * 1024);
    const response = decodeWatchResponse(message);
    assert.deepEqual([response.watchId, response.fragment], [7n, false]);
    return [response.header.revision, ...response.events.map(({ kv }) => kv.modRevision)];
  });
}

const ofSize = (count: number, bytes: number) =>
  Array.from({ length: count }, (_, at) => [200 + at, bytes] as const);

describe("the events of a watcher", () => {
  it("are divided into messages of 32 KiB, whose headers promise no later events", () => {
    assert.deepEqual(responsesOf([...ofSize(3, 10_000), [203, 0], [204, 9000], [204, 9000]]), [
      [203, 200, 201, 202, 203],
      [NOW, 204, 204],
    ]);
  });

  it("stay together if a revision would be divided", () => {
    assert.deepEqual(responsesOf([...ofSize(3, 10_000), [202, 9000]]), [[NOW, 200, 201, 202, 202]]);
  });

  it("stay together during a catch-up, in which the header must not go back", () => {
    assert.deepEqual(responsesOf(ofSize(4, 10_000), false), [[NOW, 200, 201, 202, 203]]);
  });

  it("stay together if they are few, or many, or one is large", () => {
    for (const changes of [ofSize(3, 10_000), ofSize(30, 10_000), ofSize(3, 40_000)])
      assert.equal(responsesOf(changes).length, 1);
  });
});
