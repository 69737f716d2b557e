/** A member's state and its forwarding peer stay the same through the short disturbances of an election. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { StateKeeper } from "../../../../../../node/server/rpc/routing/state-keeper.ts";
import { NO_MEMBER } from "../../../../../../src/raft/types.ts";
import { fakeContext } from "../../../../../support/fake-context.ts";

const [SELF, LEADER, OTHER] = [1n, 2n, 3n];
const HEARTBEAT_MS = 100;
const ELECTION_MS = 1_000;

/** Returns a member that has caught up. `world` is what the member has heard and measured. */
function memberOf(context) {
  let nowMs = 0;
  context.mock.method(performance, "now", () => nowMs);
  const world = { leader: LEADER, impairment: null, peers: new Map(), roundTrips: new Map() };
  const reads = [];
  const keeper = new StateKeeper(
    fakeContext({
      diskIdentity: { problem: null, isApart: () => false },
      config: { electionMs: ELECTION_MS },
      fence: { isRaised: false },
      freshness: { error: null },
      health: {
        get impairment() {
          return world.impairment;
        },
        isAnswering: (peer) => peer !== SELF,
        takesCalls: (peer) => peer !== world.gone,
        stateOf: (peer) => world.peers.get(peer) ?? "serving",
        roundTripViaMs: (peer) => world.roundTrips.get(peer) ?? 1,
      },
      identity: { memberId: SELF },
      loop: { reads: { isStopped: false }, linearize: (read) => reads.push(read) },
      machine: {
        alarms: { isCorrupt: () => false },
        membership: () => ({ voters: [SELF, LEADER, OTHER] }),
      },
      paths: { isDoubted: (peer) => world.doubted?.includes(peer), maybeCheck: () => {} },
      restartGate: { onLinearized: () => {} },
      leader: () => world.leader,
      isLeader: () => world.leader === SELF,
      isLearner: () => false,
      raftStatus: () => ({ suspended: new Set() }),
    }),
  );
  const catchUp = () => reads.splice(0).forEach((read) => read.onReadable());
  /** Returns the different pairs of state and forwarding peer that the member has had in that time. */
  const run = (ms) => {
    const seen = new Set();
    for (const endMs = nowMs + ms; nowMs < endMs;) {
      nowMs += HEARTBEAT_MS;
      keeper.tick(nowMs, 0);
      seen.add(`${keeper.own} ${keeper.forwardingPeer}`);
    }
    return [...seen];
  };
  keeper.start();
  catchUp();
  return { world, run, catchUp, keeper };
}

it("a follower that catches up soon after a long election never counts as behind", (context) => {
  const { world, run, catchUp } = memberOf(context);
  world.leader = NO_MEMBER;
  assert.deepEqual(run(5 * ELECTION_MS), ["leaderless null"]);
  world.leader = OTHER;
  assert.deepEqual(run(ELECTION_MS / 2), ["serving null"]);
  catchUp();
  assert.deepEqual(run(5 * ELECTION_MS), ["serving null"]);
});

it("a follower that has not caught up an election timeout after the election forwards its calls", (context) => {
  const { world, run } = memberOf(context);
  world.leader = NO_MEMBER;
  run(HEARTBEAT_MS);
  world.leader = LEADER;
  assert.deepEqual(run(2 * ELECTION_MS), ["serving null", `behind ${LEADER}`]);
});

it("a new leader does not count as behind while its first commit is slow", (context) => {
  const { world, run } = memberOf(context);
  world.leader = NO_MEMBER;
  run(HEARTBEAT_MS);
  world.leader = SELF;
  assert.deepEqual(run(5 * ELECTION_MS), ["serving null"]);
});

it("an impaired member keeps its forwarding peer through a leadership transfer between its peers", (context) => {
  const { world, run } = memberOf(context);
  world.impairment = "disk";
  assert.deepEqual(run(ELECTION_MS), [`impaired ${LEADER}`]);
  world.peers.set(LEADER, "leaderless");
  assert.deepEqual(run(HEARTBEAT_MS), [`impaired ${LEADER}`]);
  world.peers.clear();
  world.leader = OTHER;
  world.roundTrips.set(LEADER, 50);
  assert.deepEqual(run(ELECTION_MS), [`impaired ${LEADER}`]);
  world.roundTrips.set(LEADER, 200);
  assert.deepEqual(run(ELECTION_MS), [`impaired ${OTHER}`]);
});

it("a member whose disk has recovered forwards its calls until it has caught up", (context) => {
  const { world, run, catchUp } = memberOf(context);
  world.impairment = "disk";
  run(ELECTION_MS);
  world.impairment = null;
  assert.deepEqual(run(ELECTION_MS), [`behind ${LEADER}`]);
  catchUp();
  assert.deepEqual(run(ELECTION_MS), ["serving null"]);
});

it("an impaired member whose forwarding peer was the leader and is gone forwards to a peer during the election", (context) => {
  const { world, run } = memberOf(context);
  world.impairment = "disk";
  run(HEARTBEAT_MS);
  world.gone = LEADER;
  world.peers.set(OTHER, "leaderless");
  assert.deepEqual(run(HEARTBEAT_MS), [`impaired ${OTHER}`]);
});

it("a member keeps up while it applies entries within an election timeout, and stays late for a while", (context) => {
  const { world, run, catchUp, keeper } = memberOf(context);
  const keepsUpAfter = (lagMs) => {
    run(lagMs);
    catchUp();
    return keeper.keepsUp;
  };
  world.impairment = "disk";
  assert.deepEqual([900, 900, 1_100, 900, 900, 900, 900].map(keepsUpAfter), [
    true,
    true,
    false,
    false,
    false,
    false,
    true,
  ]);
});

it("a member whose peers all lose its calls rejects calls only if it cannot serve them either", (context) => {
  const { world, run, keeper } = memberOf(context);
  world.impairment = "leaderLink";
  world.doubted = [LEADER];
  assert.deepEqual(run(HEARTBEAT_MS), [`impaired ${OTHER}`]);
  world.doubted = [LEADER, OTHER];
  run(HEARTBEAT_MS);
  assert.equal(keeper.calls, "steer");
  run(ELECTION_MS);
  assert.equal(keeper.calls, "reject");
  world.doubted = [OTHER];
  assert.deepEqual(run(HEARTBEAT_MS), [`impaired ${LEADER}`]);
});

it("a member lacks a quorum only after two election timeouts without a leader or a ready peer", (context) => {
  const { world, run, keeper } = memberOf(context);
  world.leader = NO_MEMBER;
  run(5 * ELECTION_MS);
  assert.equal(keeper.lacksQuorum, false);
  world.peers.set(LEADER, "leaderless").set(OTHER, "leaderless");
  run(ELECTION_MS);
  assert.equal(keeper.lacksQuorum, false);
  run(ELECTION_MS);
  assert.equal(keeper.lacksQuorum, true);
  world.leader = OTHER;
  assert.equal(keeper.lacksQuorum, false);
});
