/** When a follower sends its reports. */
import assert from "node:assert/strict";
import { describe, it, type TestContext } from "node:test";
import { HealthMonitor } from "../../../../node/consensus/health-monitor.ts";
import { Proposals } from "../../../../node/consensus/proposals.ts";
import { MemberStats } from "../../../../node/stats/stats.ts";
import { decodePeerMessages, type HealthReport } from "../../../../src/api/gen/peer.ts";
import type { MemberId } from "../../../../src/raft/types.ts";

const [SELF, LEADER, OTHER] = [1n, 2n, 3n] as [MemberId, MemberId, MemberId];
const HEARTBEAT_MS = 100;

function follower(t: TestContext) {
  let nowMs = 0;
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
  const monitor = new HealthMonitor({
    config: { electionMs: 1_000, heartbeatMs: HEARTBEAT_MS },
    identity: { memberId: SELF },
    dataDir: { identityPath: import.meta.filename },
    links: { all: () => links },
    machine: {
      membership: () => ({ voters: [SELF, LEADER, OTHER] }),
      alarms: { isCorrupt: () => false },
    },
    stats: new MemberStats(),
    loop: { proposals: new Proposals(1, 1) },
    wal: { writeBeganMs: null },
    leader: () => LEADER,
    isLeader: () => false,
    isLearner: () => false,
    states: { own: "serving", of: () => "serving" },
  } as unknown as ConstructorParameters<typeof HealthMonitor>[0]);
  t.after(() => monitor.stop());
  const pass = (ms: number) => (nowMs += ms);
  const tick = (afterMs = HEARTBEAT_MS, lateMs = 0) => monitor.tick(pass(afterMs), lateMs, 0);
  tick();
  for (const sent of alone.values()) sent.length = 0;
  return { monitor, alone, pass, tick };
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
