/** Watchers that continue on another member. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { settled } from "./naive-history.ts";
import { end, Setup } from "./watch-fixture.ts";

it("each watcher continues with the first revision that its client has not received, and gets no second confirmation", async () => {
  const [from, to] = [new Setup(), new Setup()];
  for (const setup of [from, to]) setup.turn(["a", "1"]);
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

  for (const value of ["2", "3"]) to.turn(["a", value]);
  to.store.adopt(to.stream, requests, from.stream.nextId);
  await settled();
  to.turn(["a", "4"]);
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
  for (const setup of [from, to]) setup.turn(["a", "1"]);
  from.watch("a");
  to.store.adopt(to.stream, from.store.handOver(from.stream), from.stream.nextId);
  to.store.requestProgress(to.stream);
  assert.match(to.sink.take().join(), /progress 2$/);
});
