/** When a follower sends its reports, and what it concludes from its predecessor once it leads. */
import assert from "node:assert/strict";
import { describe, it, type TestContext } from "node:test";
import { HealthMonitor } from "../../../../../node/replica/consensus/health-monitor.ts";
import { Proposals } from "../../../../../node/replica/consensus/proposals.ts";
import { MemberStats } from "../../../../../node/base/stats/stats.ts";
import {
  decodePeerMessages,
  type HealthReport,
  healthReport,
} from "../../../../../src/api/gen/peer.ts";
import type { MemberId } from "../../../../../src/raft/types.ts";

const [SELF, LEADER, OTHER] = [1n, 2n, 3n] as [MemberId, MemberId, MemberId];
const HEARTBEAT_MS = 100;

function follower(t: TestContext) {
  let nowMs = 0;
  let leader = LEADER;
  t.mock.method(performance, "now", () => nowMs);
  /** Reports that were sent in messages of their own. */
  const alone = new Map<MemberId, HealthReport[]>();
  const links = [LEADER, OTHER].map((peer) => {
    const sent: HealthReport[] = [];
    alone.set(peer, sent);
    const sendNews = (bytes: Uint8Array) =>
      sent.push(decodePeerMessages(bytes).health ?? assert.fail("no report"));
    return { peer, isActive: true, isGone: false, bytesSent: 0, sendNews };
  });
  const monitor = new HealthMonitor(
    {
      config: { electionMs: 1_000, heartbeatMs: HEARTBEAT_MS, avoidImpaired: true },
      identity: { memberId: SELF },
      dataDir: { identityPath: import.meta.filename },
      links: { all: () => links },
      machine: {
        membership: () => ({ voters: [SELF, LEADER, OTHER] }),
        alarms: { isCorrupt: () => false },
      },
      stats: new MemberStats(),
      loop: { applyLagMs: () => 0, proposals: new Proposals(1, 1) },
      wal: { writeBeganMs: null },
      logger: { warn: () => {}, info: () => {} },
      leader: () => leader,
      isLeader: () => leader === SELF,
      raftStatus: () => ({ role: "leader", progress: [] }),
      isLearner: () => false,
    } as never,
    () => ({ own: "serving", of: () => "serving" }) as never,
  );
  t.after(() => monitor.stop());
  const pass = (ms: number) => (nowMs += ms);
  const tick = (afterMs = HEARTBEAT_MS, lateMs = 0) => monitor.tick(pass(afterMs), lateMs, 0);
  tick();
  for (const sent of alone.values()) sent.length = 0;
  /** Runs for this long, while the peers in `roundTripsMs` echo this member's reports. */
  const hear = (forMs: number, roundTripsMs: ReadonlyMap<MemberId, number>) => {
    for (const endMs = nowMs + forMs; nowMs < endMs; tick())
      for (const [peer, ms] of roundTripsMs)
        monitor.onReport(peer, healthReport({ leader, state: "serving", echoMs: nowMs - ms }));
  };
  return { monitor, alone, pass, tick, hear, lead: () => (leader = SELF) };
}

describe("a follower's reports", () => {
  it("reach the leader with the replies to its heartbeats, and the other follower by themselves", (t) => {
    const { monitor, alone, tick } = follower(t);
    for (let heartbeat = 0; heartbeat < 5; heartbeat++) {
      tick();
      assert.equal(monitor.reportFor(LEADER), null);
      tick();
      assert.notEqual(monitor.reportFor(LEADER), null);
    }
    assert.deepEqual([alone.get(LEADER)?.length, alone.get(OTHER)?.length], [0, 5]);
  });

  it("reach a leader that has fallen silent", (t) => {
    const { alone, tick } = follower(t);
    for (let count = 0; count < 9; count++) tick();
    assert.equal(alone.get(LEADER)?.length, 3);
  });

  it("tell of a pause at once, even if a reply has just taken the figures from before it", (t) => {
    const { monitor, alone, pass, tick } = follower(t);
    pass(700);
    assert.equal(monitor.reportFor(LEADER)?.processMs, 0);
    tick(0, 600);
    assert.equal(alone.get(LEADER)?.at(-1)?.processMs, 600);
  });
});

describe("a new leader whose links turn slow", () => {
  const [FAST_MS, SLOW_MS] = [1, 400];

  /** `lastRoundTripMs` is null if the previous leader has fallen silent. */
  function impairmentAfter(t: TestContext, lastRoundTripMs: number | null) {
    const { monitor, hear, lead } = follower(t);
    const both = (ms: number) => new Map([LEADER, OTHER].map((peer) => [peer, ms]));
    hear(2_000, both(FAST_MS));
    const last = new Map([[OTHER, FAST_MS]]);
    if (lastRoundTripMs !== null) last.set(LEADER, lastRoundTripMs);
    hear(2_000, last);
    lead();
    hear(10_000, both(SLOW_MS));
    return monitor.impairment;
  }

  it("is impaired if the previous leader had fallen silent", (t) => {
    assert.equal(impairmentAfter(t, null), "network");
  });

  it("blames the load if the links of the previous leader were slow too", (t) => {
    assert.equal(impairmentAfter(t, SLOW_MS), null);
  });
});
