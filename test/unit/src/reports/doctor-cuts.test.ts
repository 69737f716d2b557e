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
  findings(...events).map(({ severity, cause }) => `${severity}: ${cause.split("\n")[0]}`);
const recordsOf = (...events: ShownEvent[][]): string[] =>
  findings(...events)
    .find(({ kind }) => kind === "partition")
    .cause.split("\n")
    .slice(1);
const REJECTED = "rejectedConnections peerTls";
const FAILED = "failedCalls unavailable";

describe("a brief cut during a long one of another link", () => {
  const brief = down("bc", 5, 25);
  const BRIEF = "warning: b was cut off from a and c for 5 s.";

  it("cuts the common member off, and the long one is a cut of its own before and afterward", () => {
    assert.deepEqual(told(down("ab", 60), brief), [
      "warning: The network between a and b has been cut for 25 s. There were 2 such episodes in 60 s.",
      BRIEF,
    ]);
    assert.deepEqual(told(down("ab", 60, 10), brief), [
      "warning: The network between a and b was cut for 40 s. There were 2 such episodes in 60 s.",
      BRIEF,
    ]);
  });

  it("is listed with the whole duration of each link", () => {
    assert.deepEqual(recordsOf(down("ab", 720), down("bc", 39)), [
      "a to b: no answer (12 min)",
      "b to a: no answer (12 min)",
      "b to c: no answer (39 s)",
      "c to b: no answer (39 s)",
    ]);
  });

  it("does not count the time between its repetitions", () => {
    assert.equal(
      told(down("ab", 60, 10), down("bc", 5, 60), down("bc", 5, 15))[1],
      `${BRIEF} There were 2 such episodes in 50 s.`,
    );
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
  const members = [...NAMES, "d", "e"].map((name) => healthy(name));
  const firstOf = (events, more): string =>
    judge(evidence(events, more)).findings[0].cause.split("\n")[0];

  it("was cut off while all were down", () => {
    assert.deepEqual(told(down("ab", 30, 18), down("ac", 30, 10)), [
      "warning: The network between a and b was cut for 8 s.",
      "warning: a was cut off from b and c for 22 s.",
      "warning: The network between a and c was cut for 8 s.",
    ]);
  });

  it("is one finding if they fail less than two seconds apart", () => {
    assert.deepEqual(told(down("ab", 30, 11), down("ac", 30, 10)), [
      "warning: a was cut off from b and c for 29 s.",
    ]);
  });

  it("is cut off from each of its four peers", () => {
    const events = ["ae", "be", "ce", "de"].flatMap((link, at) => down(link, 60 - 8 * at));
    assert.equal(firstOf(events, { members }), "e has been cut off from a, b, c, and d for 36 s.");
  });

  it("is cut off although one of those links is lost because its peer has crashed", () => {
    const crash = event("d", secondOf(9), "start unclean", { lastSeenUnixMs: NOW - 70_000 });
    const events = ["ae", "be", "ce"].flatMap((link) => down(link, 60, 10));
    const gone = ["a", "b", "c", "e"].map((name) => cut(name, "d", secondOf(70), 60, "gone"));
    assert.deepEqual(found([...events, ...gone, crash], { members }).toSorted(), [
      "warning crashed d",
      "warning partition e",
    ]);
  });

  it("is dated by the peer that records events, if the others do not", () => {
    const links = [{ peer: "b", isConnected: false, stateMs: null, roundTripMs: null }];
    const older = [healthy("b"), healthy("c", { links })].map((one) => ({ ...one, vitals: null }));
    const [events, more] = [down("ab", 100).slice(0, 1), { members: [healthy("a"), ...older] }];
    assert.equal(firstOf(events, more), "b has been cut off from a and c for 100 s.");
    assert.deepEqual(found(events, more), ["problem partition b"]);
  });
});

describe("a cut without a member", () => {
  it("is the time in which no link worked", () => {
    assert.deepEqual(told(down("ab", 60, 70), down("bc", 120, 10), down("ac", 65, 10)), [
      "warning: b was cut off from a and c for 55 s.",
      "warning: The network between a, b, and c was cut for 5 s.",
      "warning: c was cut off from a and b for 60 s.",
    ]);
  });

  it("is a problem if it divides the members into groups", () => {
    const members = [...NAMES, "d", "e"].map((name) => healthy(name));
    const between = ["ad", "ae", "bd", "be", "cd", "ce"].map((link) => down(link, 60));
    assert.deepEqual(found(between.flat(), { members }), ["problem partition -"]);
    assert.deepEqual(found(between.slice(1).flat(), { members }), ["warning partition -"]);
  });
});

describe("a cut whose cause changes", () => {
  const reason = "the certificate has expired";
  const seen = (seconds, ago, cause, fields = {}): ShownEvent[] => [
    { ...down("ab", seconds, ago, cause)[0], ...fields },
  ];

  it("has every recorded cause and its remedy, and says which are over", () => {
    const events = [
      seen(100, 202, "dnsFailing"),
      seen(100, 101, "rejecting", { reason: "another cluster" }),
      seen(100, 0, "silent", { reason }),
      episode("b", REJECTED, 100).map((one) => ({ ...one, address: "::1", reason })),
    ];
    assert.deepEqual(recordsOf(...events), [
      "a to b: DNS did not answer (100 s, over)",
      "a to b: the peer rejects the member: another cluster (100 s, over)",
      `a to b: the peer's certificate was rejected: ${reason} (100 s)`,
      `b: TLS failed for 500 connections to its port for peers, also from ::1: ${reason}`,
    ]);
    assert.match(findings(...events)[0].remedy, /DNS servers.*right disk.*Replace a certificate/);
  });

  it("advises an upgrade before a replacement if a peer rejects the member", () => {
    const [{ remedy }] = findings(seen(60, 0, "rejecting", { reason: "runs Quorate 0.4.0" }));
    assert.match(remedy, /docs\/upgrade\.md.*replace it/);
  });

  it("has no failures of TLS from another member or another time", () => {
    const others = [episode("c", REJECTED, 60), episode("a", REJECTED, 20, 70)];
    assert.deepEqual(recordsOf(seen(60, 0, "silent"), ...others), ["a to b: no answer (60 s)"]);
  });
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
      const { cause } = findings(isolated(ago, "dnsFailing")).find(({ member }) => member === "b");
      assert.match(cause, /^a to b: DNS did not answer \(30 min\)$/m);
    });
  }
});

it("does not blame the network for a member whose events begin after its peers could not reach it", () => {
  const events = ["b", "c"].map((observer) => cut(observer, "a", 0, 4, "gone"));
  const causesWith = (oldestUnixMs: number): string[] => {
    const members = NAMES.map((name) => healthy(name));
    members[0] = { ...members[0], vitals: { ...vitalsOf("a"), oldestUnixMs } };
    return judge(evidence(events, { members }))
      .findings.filter(({ severity }) => severity !== "ok")
      .map(({ cause }) => cause.split("\n")[0]);
  };
  assert.deepEqual(causesWith(THEN - 1), ["a was cut off from b and c for 4 s."]);
  assert.deepEqual(causesWith(THEN + 60_000), [
    "b and c could not reach a for 4 s. It has no record of why.",
  ]);
});
