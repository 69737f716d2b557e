import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { Progress } from "../../../../../src/backup/archiver/progress.ts";

const MINUTE = 60_000;

describe("an archiver", () => {
  it("is stuck if its loop does not turn", () => {
    const clock = { ms: 0, now: () => clock.ms };
    const progress = new Progress(clock);
    clock.ms = 16 * MINUTE;
    assert.match(progress.stuck().join(), /has not tried to read the log/);
    progress.onLoopPass();
    assert.deepEqual(progress.stuck(), []);
  });

  it("is stuck while a request hangs, but not while one moves slowly, nor after it has failed", async () => {
    const clock = { ms: 0, now: () => clock.ms };
    const progress = new Progress(clock);
    const after = (minutes) => {
      clock.ms += minutes * MINUTE;
      progress.onLoopPass();
      return progress.stuck();
    };
    const hanging = Promise.withResolvers();
    const get = async function* () {
      yield* ["a", "b"];
      await hanging.promise;
    };
    const chunks = progress.watch({ get }).get("part");
    for (let at = 0; at < 2; at++) {
      await chunks.next();
      assert.deepEqual(after(10), []);
    }
    const last = chunks.next();
    assert.match(after(10).join(), /a request for part has made no progress/);
    hanging.reject(new Error("the store is away"));
    await assert.rejects(last);
    assert.deepEqual(after(60), []);
  });
});
