/** A member is impaired only if it is clearly slower than a quorum of its peers, and stays so for a while. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { type Delays, ImpairmentJudge } from "../../../../../node/replica/consensus/impairment.ts";

const FAST: Delays = { process: 1, disk: 2, network: 1, leaderLink: 1 };
const disk = (ms: number): Delays => ({ ...FAST, disk: ms });

/** Returns the milliseconds until the verdict changes; null if it does not. `pattern` is repeated. */
function untilChange(
  judge: ImpairmentJudge,
  pattern: readonly (readonly [cause: "disk" | "network" | null, ms: number])[],
): number | null {
  const before = judge.impairment;
  for (let ms = 0; ms < 60_000;) {
    for (const [cause, elapsedMs] of pattern) {
      judge.observe(cause, elapsedMs);
      ms += elapsedMs;
      if (judge.impairment !== before) return ms;
    }
  }
  return null;
}

describe("the cause of an impairment", () => {
  const judge = new ImpairmentJudge(1_000);

  it("is a delay that a quorum of the peers does not have", () => {
    for (const cause of ["process", "disk", "network", "leaderLink"] as const)
      assert.equal(judge.causeOf({ ...FAST, [cause]: 300 }, [FAST, FAST], 2), cause);
    assert.equal(judge.causeOf(disk(900), [FAST, FAST, FAST, disk(900)], 3), "disk");
  });

  it("is none for the round trip to another region, which only makes the member distant", () => {
    const far = { ...FAST, network: 150, leaderLink: 150 };
    assert.equal(judge.causeOf(far, [FAST, FAST], 2), null);
    assert.equal(judge.causeOf(disk(150), [FAST, FAST], 2), "disk");
    const distance = new ImpairmentJudge(1_000, "distance");
    assert.equal(distance.causeOf(far, [FAST, FAST], 2), "network");
    assert.equal(distance.causeOf(disk(900), [FAST, FAST], 2), null);
  });

  it("is none if all are slow, or too few peers are fast", () => {
    assert.equal(judge.causeOf(disk(900), [disk(300), disk(300)], 2), null);
    assert.equal(judge.causeOf(disk(900), [FAST, disk(900)], 2), null);
    assert.equal(judge.causeOf(disk(900), [FAST], 2), null);
    assert.equal(judge.causeOf(disk(900), [], 1), null);
  });

  it("is none for a delay that the election timeout allows, or that clients hardly notice", () => {
    assert.equal(new ImpairmentJudge(5_000).causeOf(disk(400), [FAST, FAST], 2), null);
    assert.equal(new ImpairmentJudge(200).causeOf(disk(90), [FAST, FAST], 2), null);
  });
});

describe("the verdict", () => {
  it("comes after an election timeout, and outlasts a long fault by six", () => {
    const judge = new ImpairmentJudge(1_000);
    assert.equal(untilChange(judge, [["disk", 100]]), 1_000);
    assert.equal(untilChange(judge, [["disk", 100]]), null);
    assert.equal(untilChange(judge, [[null, 100]]), 6_000);
  });

  it("names another cause once only that one has held for as long", () => {
    const judge = new ImpairmentJudge(1_000);
    untilChange(judge, [["disk", 100]]);
    const mixed = [
      ["network", 400],
      ["disk", 100],
    ] as const;
    assert.equal(untilChange(judge, mixed), null);
    assert.equal(untilChange(judge, [["network", 100]]), 1_000);
    assert.equal(judge.impairment, "network");
  });

  it("does not follow from single pauses, however long", () => {
    const calm = Array.from({ length: 5 }, () => [null, 100] as const);
    assert.equal(untilChange(new ImpairmentJudge(1_000), [["disk", 20_000], ...calm]), null);
  });

  it("follows from two long pauses in a row", () => {
    assert.equal(untilChange(new ImpairmentJudge(1_000), [["disk", 2_000]]), 4_000);
  });

  it("holds while a fault comes and goes", () => {
    const judge = new ImpairmentJudge(1_000);
    const times = (cause: "disk" | null) => Array.from({ length: 20 }, () => [cause, 100] as const);
    const pattern = [...times("disk"), ...times(null)];
    assert.equal(untilChange(judge, pattern), 1_000);
    assert.equal(untilChange(judge, pattern), null);
  });
});

it("a judge is at ease only without evidence, and with delays that no peer could make a cause", () => {
  const none = { process: 0, disk: 0, network: 0, leaderLink: 0 };
  for (const subject of ["health", "distance"]) {
    const judge = new ImpairmentJudge(1000, subject);
    for (const cause of Object.keys(none)) {
      for (const ms of [100, 101, 250, 251]) {
        const own = { ...none, [cause]: ms };
        assert.equal(judge.canSkipComparison(own), judge.causeOf(own, [none, none], 2) === null);
      }
    }
    judge.observe("network", 100);
    assert.equal(judge.canSkipComparison(none), false);
    judge.observe(null, 100);
    assert.equal(judge.canSkipComparison(none), true);
  }
});
