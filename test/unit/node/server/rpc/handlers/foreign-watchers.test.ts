/** When a watcher that is far ahead is canceled. The test decides when each linearizable read ends. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { setImmediate as nextIteration, setTimeout as sleep } from "node:timers/promises";
import { endForeignWatchers } from "../../../../../../node/server/rpc/handlers/foreign-watchers.ts";
import { Setup } from "../../../../src/mvcc/watch/watch-fixture.ts";
import { fakeContext } from "../../../../../support/fake-context.ts";

const RAISED = 6_000_000_000_000;

function member() {
  const setup = new Setup();
  const reads = [];
  const following = { isActive: false };
  const source = Promise.withResolvers();
  const context = fakeContext({
    watch: setup.store,
    loop: { linearize: (waiter) => reads.push(waiter) },
    machine: { following },
    freshness: { confirm: () => source.promise },
  });
  return {
    following,
    source,
    reads,
    open: () => [...setup.stream.watchers.keys()],
    raise: () => setup.store.onChanges(RAISED, []),
    watch: () => {
      setup.watch("k", { startRevision: RAISED + 1 });
      void endForeignWatchers(context, setup.stream);
    },
    finishRead: async () => {
      reads.shift().onReadable();
      await nextIteration();
    },
  };
}

it("a watcher stays if the member only lacked the raise", async () => {
  const { watch, raise, finishRead, open, reads } = member();
  watch();
  raise();
  await finishRead();
  assert.deepEqual([open(), reads], [[0], []]);
});

it("a watcher is judged by a read that began after it", async () => {
  const { watch, finishRead, open } = member();
  watch();
  watch();
  await finishRead();
  assert.deepEqual(open(), [1]);
  await finishRead();
  assert.deepEqual(open(), []);
});

it("a watcher waits while reads fail", async () => {
  const { watch, finishRead, open, reads } = member();
  watch();
  reads.shift().onReadFailure("timedOut");
  while (reads.length === 0) await sleep(50);
  assert.deepEqual(open(), [0]);
  await finishRead();
  assert.deepEqual(open(), []);
});

it("a replica asks the followed cluster first, also if it learns only from the read that it follows one", async () => {
  const { watch, finishRead, open, reads, following, source } = member();
  watch();
  following.isActive = true;
  await finishRead();
  await sleep(1_100);
  assert.deepEqual([open(), reads], [[0], []]);
  source.resolve();
  while (reads.length === 0) await sleep(50);
  await finishRead();
  assert.deepEqual(open(), []);
});
