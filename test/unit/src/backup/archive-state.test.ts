/** What an archiver reports about itself. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { folderAfter } from "../../../../src/backup/archiver/place.ts";
import { ArchiveState } from "../../../../src/backup/archiver/state.ts";
import { StoreError } from "../../../../src/backup/store.ts";

const NOON = Date.UTC(2026, 11, 19, 12);

/** A state with a clock that a test moves. */
function stateAt() {
  const clock = { ms: 0 };
  const time = { now: () => clock.ms, wall: () => NOON + clock.ms };
  const seen = (index) => ({ index, atMs: clock.ms, unixMs: NOON + clock.ms });
  return { clock, seen, state: new ArchiveState(time) };
}

describe("the lag of an archive", () => {
  it("is the age of the last moment of which everything is stored", () => {
    const { clock, seen, state } = stateAt();
    clock.ms = 1000;
    state.onPingAnswer(seen(10));
    clock.ms = 2000;
    state.onPingAnswer(seen(20));
    clock.ms = 5000;
    assert.equal(state.lagSeconds, 5, "nothing is stored since the start");
    state.onStored(15, null);
    assert.equal(state.lagSeconds, 4);
    state.onStored(20, null);
    assert.equal(state.lagSeconds, 3);
  });

  it("begins with the age of what is stored already", () => {
    const { clock, state } = stateAt();
    clock.ms = 1000;
    state.onStored(5, { revision: 3, unixMs: NOON - 60_000 });
    assert.equal(state.lagSeconds, 61);
  });

  it("tells until when nothing was written, and only then", () => {
    const { clock, seen, state } = stateAt();
    state.onStored(5, { revision: 3, unixMs: NOON });
    clock.ms = 4000;
    state.onPingAnswer(seen(5));
    assert.equal(state.idleUnixMs, NOON + 4000);
    clock.ms = 6000;
    state.onPingAnswer(seen(6));
    assert.equal(state.idleUnixMs, null);
  });
});

describe("the problem of an archive", () => {
  it("is reported until the same work succeeds", () => {
    const { state } = stateAt();
    state.onFailure("store", new StoreError("full", "no space"));
    state.onSuccess("log");
    assert.deepEqual(state.status().problem, { reason: "StoreFull", message: "no space" });
    state.onSuccess("store");
    assert.equal(state.status().problem, null);
    assert.equal(state.failures, 1);
  });
});

describe("the folder of a log that went back", () => {
  it("has a number", () => {
    assert.equal(folderAfter("kv/8a"), "kv/8a-2");
    assert.equal(folderAfter("kv/8a-2"), "kv/8a-3");
    assert.equal(folderAfter("my-archive-7/kv-1/8a"), "my-archive-7/kv-1/8a-2");
  });
});
