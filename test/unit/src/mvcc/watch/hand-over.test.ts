/** Watchers that continue on another member. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { encodeKeyValue, keyValue } from "../../../../../src/api/gen/mvcc.ts";
import { Shadow } from "../../../../../src/mvcc/watch/shadow.ts";
import { settled } from "./naive-history.ts";
import { end, request, Setup } from "./watch-fixture.ts";

it("each watcher continues with the first revision that its client has not received, and gets no second confirmation", async () => {
  const [from, to] = [new Setup(), new Setup()];
  for (const setup of [from, to]) setup.cycle(["a", "1"]);
  from.watch("a", end("b"));
  from.watch("a", { startRevision: 5 });
  from.write(["a", "2"]);
  from.watch("a", { startRevision: 2 });
  from.watch("canceled");
  from.store.cancel(from.stream, 3);
  const requests = from.store.handOver(from.stream);
  from.store.close(from.stream);
  assert.deepEqual(
    [0, 1, 2].map((id) => from.sink.eventsOf(id)),
    [["a=2@3"], [], []],
  );

  for (const value of ["2", "3"]) to.cycle(["a", value]);
  to.store.adopt(to.stream, requests, from.stream.nextId);
  await settled();
  to.cycle(["a", "4"]);
  assert.deepEqual(
    [0, 1, 2].map((id) => to.sink.eventsOf(id)),
    [["a=3@4", "a=4@5"], ["a=4@5"], ["a=1@2", "a=2@3", "a=3@4", "a=4@5"]],
  );
  to.watch("b");
  assert.deepEqual(
    to.sink.take().filter((line) => line.includes("created")),
    ["4 created 5"],
  );
});

it("a stream that has moved answers a request for progress before the next write", () => {
  const [from, to] = [new Setup(), new Setup()];
  for (const setup of [from, to]) setup.cycle(["a", "1"]);
  from.watch("a");
  to.store.adopt(to.stream, from.store.handOver(from.stream), from.stream.nextId);
  to.store.requestProgress(to.stream);
  assert.match(to.sink.take().join(), /progress 2$/);
});

it("a shadow advances a watcher only over revisions without an event that its client lacks", () => {
  const setup = new Setup();
  setup.cycle(["a", "1"]);
  const shadow = new Shadow(setup.store);
  shadow.add(request("a"));
  const advanced = (...revisions) => revisions.map((next) => shadow.advance(0, next));
  setup.cycle(["other", "1"]);
  assert.deepEqual(advanced(2, 3, 9), [2, 4, 9]);
  // The shadow decodes the record, which is only a text in this history.
  const record = Buffer.from(
    encodeKeyValue(
      keyValue({ key: Buffer.from("a"), createRevision: 2, modRevision: 4, version: 2 }),
    ),
  );
  setup.store.onChanges(4, [{ ...setup.history.write(["a", "2"])[0], record }]);
  assert.deepEqual(advanced(3), [4], "the event of revision 4 is still pending");
  setup.cycle(["other", "2"]);
  assert.deepEqual(advanced(4, 5), [4, 6]);
  assert.deepEqual([...setup.store.streams], [setup.stream]);
  shadow.close();
  assert.equal(setup.store.watcherCount, 0);
});

it("a watcher without a start revision gets nothing that its client may have seen through a peer", () => {
  const setup = new Setup();
  setup.store.create(setup.stream, request("a"), 3);
  setup.store.requestProgress(setup.stream);
  assert.deepEqual(setup.sink.take(), ["0 created 3"]);
  for (const value of ["1", "2", "3"]) setup.cycle(["a", value]);
  assert.deepEqual(setup.sink.eventsOf(0), ["a=3@4"]);
});
