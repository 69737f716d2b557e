/** What `doctor` says of cuts that overlap, and of cuts that the members record in several episodes. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { judge } from "../../../../src/reports/doctor/judge.ts";
import type { ShownEvent } from "../../../../src/reports/events-report.ts";
import {
  cut,
  election,
  event,
  evidence,
  found,
  healthy,
  NAMES,
  NOW,
  THEN,
  vitalsOf,
} from "./doctor-evidence.ts";

const secondOf = (agoSeconds: number): number => (NOW - THEN) / 1000 - agoSeconds;

/** Both ends record it. It ends `agoSeconds` before now, and lasts if that is 0. */
function down(link: string, seconds: number, agoSeconds = 0, cause = "silent"): ShownEvent[] {
  const [one = "", other = ""] = link;
  const second = secondOf(agoSeconds + seconds);
  const sides = [cut(one, other, second, seconds, cause), cut(other, one, second, seconds, cause)];
  return sides.map((side) => ({ ...side, isOngoing: agoSeconds === 0 }));
}

function episode(member: string, what: string, seconds: number, agoSeconds = 0): ShownEvent[] {
  const fields = { durationMs: seconds * 1000, count: 500, isOngoing: agoSeconds === 0 };
  return [event(member, secondOf(agoSeconds + seconds), what, fields)];
}

const findings = (...events: ShownEvent[][]) =>
  judge(evidence(events.flat())).findings.filter(({ severity }) => severity !== "ok");
const told = (...events: ShownEvent[][]): string[] =>
  findings(...events).map(({ severity, cause }) => `${severity}: ${cause}`);
const RUNNING = "while its process was running.";
const REJECTED = "rejectedConnections peerTls";
const FAILED = "failedCalls unavailable";

describe("a brief cut during a long one of another link", () => {
  const brief = down("bc", 5, 25);
  const BRIEF = `warning: b was cut off from a and c for 5 s, ${RUNNING}`;

  it("is a finding of its own while the long one lasts", () => {
    assert.deepEqual(told(down("ab", 60), brief), [
      "warning: The network between a and b has been cut for 60 s.",
      BRIEF,
    ]);
  });

  it("is a finding of its own after both have ended", () => {
    assert.deepEqual(told(down("ab", 60, 10), brief), [
      "warning: The network between a and b was cut for 60 s.",
      BRIEF,
    ]);
  });

  it("cuts the common member off from when it comes back, if it lasts", () => {
    assert.deepEqual(told(down("ab", 60), brief, down("bc", 10)), [
      `problem: b has been cut off from a and c for 10 s, ${RUNNING} There were 2 such episodes in 30 s.`,
      "warning: The network between a and b has been cut for 60 s.",
    ]);
  });

  it("does not count the time between its repetitions", () => {
    assert.deepEqual(told(down("ab", 60, 10), down("bc", 5, 60), down("bc", 5, 15)), [
      "warning: The network between a and b was cut for 60 s.",
      `${BRIEF} There were 2 such episodes in 50 s.`,
    ]);
  });

  it("is not blamed on the certificate that causes the long one", () => {
    const rejected = episode("a", REJECTED, 60).map((one) => ({ ...one, count: 50 }));
    const [first = "", ...others] = told(down("ab", 60), brief, rejected);
    assert.match(first, /between a and b .* TLS failed/);
    assert.deepEqual(others, [BRIEF]);
  });

  it("has the cause of the long one while it lasts", () => {
    const [first = ""] = told(down("ab", 60), down("bc", 10), episode("b", REJECTED, 60));
    assert.match(first, /^problem: b has been cut off from a and c for 10 s, because TLS failed/);
  });

  it("differs from a member whose links come back a few seconds apart", () => {
    assert.deepEqual(told(down("ab", 8, 20), down("bc", 5, 23)), [
      `warning: b was cut off from a and c for 5 s, ${RUNNING}`,
    ]);
  });

  it("is told apart from a link that was down for more than twice as long", () => {
    assert.deepEqual(told(down("ab", 8, 20), down("bc", 3, 25)).toSorted(), [
      "warning: The network between a and b was cut for 8 s.",
      `warning: b was cut off from a and c for 3 s, ${RUNNING}`,
    ]);
  });

  it("is not merged with a cut of the third link", () => {
    assert.deepEqual(told(down("ab", 100, 10), down("bc", 40, 30), down("ac", 5, 50)), [
      "warning: The network between a and b was cut for 100 s.",
      `warning: b was cut off from a and c for 40 s, ${RUNNING}`,
      "warning: The network between a, b, and c was cut for 5 s.",
    ]);
  });

  it("is blamed for the calls that failed at the common member", () => {
    for (const long of [down("ab", 60), down("ab", 60, 10)]) {
      const events = [long, down("bc", 20, 30), episode("b", FAILED, 18, 30)];
      assert.deepEqual(found(events.flat()).toSorted(), [
        "problem partition b",
        "warning partition -",
      ]);
    }
  });

  it("is blamed for the election that ended the common member's leadership", () => {
    const events = [down("ab", 60, 10), down("ac", 10, 30), [election(secondOf(38))]];
    assert.deepEqual(found(events.flat()), ["problem partition a", "warning partition -"]);
  });
});

describe("a member whose links fail one after the other", () => {
  it("was cut off while all were down", () => {
    assert.deepEqual(told(down("ab", 30, 18), down("ac", 30, 10)), [
      `warning: a was cut off from b and c for 22 s, ${RUNNING}`,
    ]);
  });

  it("is cut off from each of its four peers", () => {
    const members = [...NAMES, "d", "e"].map((name) => healthy(name));
    const events = ["ae", "be", "ce", "de"].flatMap((link, at) => down(link, 60 - 8 * at));
    const [first, ...others] = judge(evidence(events, { members })).findings;
    assert.equal(first?.cause, `e has been cut off from a, b, c, and d for 36 s, ${RUNNING}`);
    assert.deepEqual(
      others.map(({ severity }) => severity),
      ["ok"],
    );
  });

  it("is blamed for an election before its last link failed", () => {
    const members = [...NAMES, "d", "e"].map((name) => healthy(name));
    const events = ["ab", "ac", "ad", "ae"].flatMap((link, at) => down(link, 60 - 8 * at));
    assert.deepEqual(found([...events, election(secondOf(42))], { members }), [
      "problem partition a",
    ]);
  });

  it("is dated by the peer that records events, if the others do not", () => {
    const links = [{ peer: "b", isConnected: false, stateMs: null, roundTripMs: null }];
    const older = [healthy("b"), healthy("c", { links })].map((one) => ({ ...one, vitals: null }));
    const members = [healthy("a"), ...older];
    const [first, ...others] = judge(evidence(down("ab", 100).slice(0, 1), { members })).findings;
    assert.equal(first?.cause, `b has been cut off from a and c for 100 s, ${RUNNING}`);
    assert.deepEqual(
      others.map(({ severity }) => severity),
      ["ok"],
    );
  });
});

describe("a member that was cut off", () => {
  it("is named although the third link failed just before it came back", () => {
    assert.deepEqual(told(down("ab", 60, 20), down("bc", 60, 20), down("ac", 25)), [
      "warning: The network between a and c has been cut for 25 s.",
      `warning: b was cut off from a and c for 60 s, ${RUNNING}`,
      "warning: The network between a, b, and c was cut for 5 s.",
    ]);
  });

  it("is named, and so is the next one, if they overlap", () => {
    assert.deepEqual(told(down("ab", 60, 70), down("bc", 120, 10), down("ac", 65, 10)), [
      `warning: b was cut off from a and c for 60 s, ${RUNNING}`,
      `warning: c was cut off from a and b for 65 s, ${RUNNING}`,
      "warning: The network between a, b, and c was cut for 5 s.",
    ]);
  });
});

describe("a cut whose cause changes", () => {
  const reason = "the certificate has expired";
  const isolated = (seconds: number, ago: number, cause = "silent"): ShownEvent[] =>
    ["ab", "bc"].flatMap((link) => down(link, seconds, ago, cause));
  const CAUSES: Record<string, (seconds: number, ago: number) => ShownEvent[]> = {
    [reason]: (...time) => isolated(...time).map((one) => ({ ...one, reason })),
    "TLS failed": (...time) => [...isolated(...time), ...episode("a", REJECTED, ...time)],
    "reject each other": (...time) =>
      isolated(...time, "rejecting").map((one) => ({ ...one, reason: "another cluster" })),
    "DNS did not answer": (...time) => isolated(...time, "dnsFailing"),
  };

  const cuts = (...events: ShownEvent[][]): string[] =>
    told(...events).filter((line) => !line.includes("rejected 500 connections"));

  it("is not blamed on a few handshakes of a port scanner", () => {
    const scans = episode("a", REJECTED, 40, 10).map((one) => ({ ...one, count: 4 }));
    const [first = ""] = told(isolated(500, 0), scans);
    assert.equal(first, `problem: b has been cut off from a and c for 8 min, ${RUNNING}`);
  });

  it("is blamed on rare rejections of a certificate only if they can have waited for DNS", () => {
    for (const ago of [0, 10]) {
      const besideRare = (why: string): string => {
        const rare = episode("a", REJECTED, 100, ago).map((one) => ({
          ...one,
          count: 15,
          reason: why,
        }));
        return told(down("ab", 100, ago), rare).join();
      };
      assert.match(
        besideRare("its certificate is not valid for its source address ::1"),
        /because TLS failed.* source address/,
      );
      assert.match(besideRare(reason), /The network between a and b/);
    }
  });

  for (const [words, caused] of Object.entries(CAUSES)) {
    it(`has its present cause while it lasts: ${words}`, () => {
      assert.match(cuts(isolated(500, 101), caused(100, 0)).join(), new RegExp(words));
      assert.deepEqual(cuts(caused(500, 101), isolated(100, 0)), [
        `problem: b has been cut off from a and c for 10 min, ${RUNNING}`,
      ]);
    });

    it(`has its longest cause once it has ended: ${words}`, () => {
      assert.match(cuts(caused(500, 111), isolated(100, 10)).join(), new RegExp(words));
      assert.deepEqual(cuts(isolated(500, 111), caused(100, 10)), [
        `warning: b was cut off from a and c for 10 min, ${RUNNING}`,
      ]);
    });
  }
});

describe("the cut of one link", () => {
  const withFailures = (link: string, member: string, ...more: ShownEvent[]): string[] =>
    found([...more, ...down(link, 60, 10), ...episode(member, FAILED, 50, 10)]);

  it("is blamed for calls that failed at the follower, if it led to the leader", () => {
    assert.deepEqual(withFailures("ab", "b"), ["problem partition -"]);
    const transfer = election(secondOf(500), "transfer");
    assert.deepEqual(withFailures("bc", "c", transfer), ["problem partition -"]);
  });

  it("is not blamed for calls that failed at a member that reached the leader", () => {
    for (const [link, member] of [
      ["ab", "a"],
      ["ab", "c"],
      ["bc", "b"],
    ] as const)
      assert.deepEqual(withFailures(link, member), [
        "warning partition -",
        `warning failedCalls ${member}`,
      ]);
  });

  it("explains why the follower at its end is impaired", () => {
    const impaired = { ...healthy("b"), vitals: { ...vitalsOf("b"), impairment: "leaderLink" } };
    const more = { members: [healthy("a"), impaired, healthy("c")] };
    assert.deepEqual(found(down("ab", 60), more), ["warning partition -"]);
    const [first] = judge(evidence(down("ab", 60), more)).findings;
    assert.match(first?.effect ?? "", /^b counts as impaired/);
  });

  it("is not blamed for an election if it did not lead to the leader", () => {
    const events = [...down("bc", 60, 10), election(secondOf(38))];
    assert.deepEqual(found(events), ["warning partition -", "warning election a"]);
  });

  it("is named when findings about it are left out", () => {
    const hourly = (link: string, agoSeconds: number): ShownEvent[] =>
      Array.from({ length: 8 }, (_, hour) => down(link, 5, hour * 3600 + agoSeconds)).flat();
    const { gaps } = judge(evidence([...hourly("ab", 100), ...hourly("bc", 200)]));
    assert.deepEqual(gaps.toSorted(), [
      "Left out: 3 more findings of the kind partition about a and b.",
      "Left out: 3 more findings of the kind partition about b and c.",
    ]);
  });
});

describe("a cut that outlasts the ten minutes of an episode", () => {
  /** The next episode begins a second later, and the links are two seconds apart. */
  function isolated(agoSeconds: number, cause = "silent"): ShownEvent[] {
    return [1202, 601, 0].flatMap((ago) => [
      ...down("ab", 600, agoSeconds + ago, cause),
      ...down("bc", ago === 0 ? 602 : 600, agoSeconds + (ago === 0 ? 0 : ago + 2), cause),
    ]);
  }

  for (const [state, ago] of Object.entries({ lasts: 0, "has ended": 60 })) {
    it(`keeps its whole duration if it ${state}`, () => {
      const link = [1202, 601, 0].flatMap((each) => down("ab", 600, ago + each));
      assert.match(told(link).join(), /^warning: The network between a and b .* for 30 min\.$/);
    });

    it(`keeps its cause if it ${state}`, () => {
      const reason = "the certificate has expired";
      const withReason = isolated(ago).map((one) => (one.peer === "b" ? { ...one, reason } : one));
      assert.match(told(withReason).join(), /for 30 min, because TLS failed.* has expired/);
      const rejections = [1202, 601, 0].flatMap((each) => episode("a", REJECTED, 600, ago + each));
      assert.match(told(isolated(ago), rejections).join(), /for 30 min, because TLS failed/);
      assert.match(told(isolated(ago, "dnsFailing")).join(), /for 30 min: DNS did not answer/);
    });
  }
});

it("a certificate stays the cause of a cut although the member was restarted during it", () => {
  const pieces = [222, 116, 10].flatMap((ago) => [
    ...down("ab", 100, ago),
    ...down("bc", 100, ago),
  ]);
  const all = told(pieces, episode("a", REJECTED, 312, 10));
  assert.match(all.join(), /b was cut off from a and c for 100 s, because TLS failed/);
});
