import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { WriteThreadChoice } from "../../../../../node/replica/storage/write-thread-choice.ts";

const BLOCK = 4_096;

/** Records writes of this duration. Returns how many of them the event loop made. */
function run(choice: WriteThreadChoice, count: number, ms: (write: number) => number): number {
  let here = 0;
  for (let write = 0; write < count; write++) {
    if (choice.usesEventLoop(BLOCK)) here++;
    choice.record(ms(write));
  }
  return here;
}

describe("the choice of the thread for a write", () => {
  it("uses the event loop until the disk has proved slow", () => {
    const choice = new WriteThreadChoice();
    assert.equal(
      run(choice, 16, () => 0.2),
      16,
    );
    assert.equal(choice.usesEventLoop(BLOCK + 1), false, "more than a block is the thread's");
  });

  it("tolerates a single slow write on a fast disk", () => {
    const choice = new WriteThreadChoice();
    run(choice, 100, () => 0.2);
    assert.equal(
      run(choice, 1000, (write) => (write % 100 === 99 ? 1.5 : 0.2)),
      1000,
    );
  });

  it("tolerates writes that wait briefly for a processor, unless they follow each other", () => {
    const choice = new WriteThreadChoice();
    assert.equal(
      run(choice, 1000, (write) => (write % 8 === 7 ? 1.8 : 0.4)),
      1000,
    );
    assert.ok(run(choice, 1000, (write) => (write % 8 >= 6 ? 1.8 : 0.4)) < 50);
  });

  it("uses the log's thread for a while after a very slow write", () => {
    const choice = new WriteThreadChoice();
    run(choice, 100, () => 0.2);
    choice.record(40);
    const soon = run(choice, 31, () => 0.2);
    assert.equal(soon, 0);
    run(choice, 2, () => 0.2);
    const later = run(choice, 10, () => 0.2);
    assert.equal(later, 10);
  });

  it("uses the event loop with a slower disk only while nobody reads", () => {
    let reads = 0;
    const choice = new WriteThreadChoice(() => reads);
    run(choice, 16, () => 3);
    assert.equal(
      run(choice, 100, () => 3),
      100,
    );
    reads++;
    assert.equal(
      run(choice, 100, (write) => (write % 10 === 0 && reads++, 3)),
      0,
    );
    run(choice, 17, () => 3);
    assert.equal(choice.usesEventLoop(BLOCK), true);
    choice.record(100);
    assert.equal(choice.usesEventLoop(BLOCK), false, "a stall counts without readers too");
  });

  it("always uses the log's thread if the disk is often slow", () => {
    const choice = new WriteThreadChoice();
    run(choice, 100, () => 0.2);
    const isSlow = (write: number): boolean => write % 20 === 0;
    assert.equal(
      run(choice, 1000, (write) => (isSlow(write) ? 4 : 0.2)),
      1,
    );
    // As slow in the mean, but evenly.
    assert.equal(
      run(new WriteThreadChoice(), 1000, () => 1.01),
      2,
    );
  });
});
