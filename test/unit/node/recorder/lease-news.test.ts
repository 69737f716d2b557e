import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { setImmediate as nextIteration } from "node:timers/promises";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import {
  ClientConnection,
  holderOf,
  ensureOwnHolder,
} from "../../../../node/recorder/lease-holder.ts";
import { LeaseNewsExchange } from "../../../../node/recorder/lease-news.ts";
import { LeaseOutages } from "../../../../node/recorder/lease-outages.ts";
import type { LeaseNews } from "../../../../src/api/gen/holders.ts";
import { decodePeerMessages } from "../../../../src/api/gen/peer.ts";
import type { LeaseView } from "../../../../src/lease/lessor.ts";

setFlagsFromString("--expose-gc");
const collectGarbage = runInNewContext("gc") as () => void;

const [SELF, PEER] = [1n, 2n];
const ELECTION_MS = 1_000;

/** A member with so many leases, which its own client has renewed at time 0 if `isRenewed`. */
function open(count: number, isRenewed: boolean) {
  const leases = new Map<bigint, LeaseView>();
  const connection = new ClientConnection(SELF, "10.0.0.1:1", "");
  for (let id = 1n; id <= count; id++) {
    const lease = { id, ttl: 60, keyCount: 0, keys: () => [], holder: null };
    if (isRenewed) ensureOwnHolder(lease, connection, "").renew(connection, "", 60_000, 0);
    leases.set(id, lease);
  }
  const state = { leader: PEER, isConnected: true };
  const sent: LeaseNews[] = [];
  const sendNews = (bytes: Uint8Array): number =>
    sent.push(decodePeerMessages(bytes).leaseNews ?? assert.fail());
  const context = {
    config: { electionMs: ELECTION_MS },
    leader: () => state.leader,
    links: {
      all: () => [{ isActive: state.isConnected, sendNews }],
      activeSinceMs: (id: bigint) => (id === PEER && state.isConnected ? 0 : null),
    },
    machine: {
      lessor: { size: count, all: () => leases.values(), find: (id: bigint) => leases.get(id) },
    },
  } as unknown as ConstructorParameters<typeof LeaseNewsExchange>[0];
  const news = new LeaseNewsExchange(context, new LeaseOutages(SELF, ELECTION_MS, 0));
  let rounds = 0;
  return { news, leases, state, sent, round: () => news.tick(ELECTION_MS * rounds++, false) };
}

async function assertFreesEndedLeases({ leases, round }: ReturnType<typeof open>): Promise<void> {
  const last = new WeakRef(leases.get(BigInt(leases.size)) ?? assert.fail());
  leases.clear();
  await nextIteration();
  collectGarbage();
  assert.equal(last.deref(), undefined);
  round();
}

describe("news of leases", () => {
  it("keeps no ended leases in the memory of a new leader", async () => {
    const member = open(3, true);
    member.state.leader = SELF;
    member.round();
    await assertFreesEndedLeases(member);
  });

  it("keeps none either if the leader becomes unreachable before it has heard all", async () => {
    const member = open(5_000, true);
    member.round();
    member.state.isConnected = false;
    member.round();
    await assertFreesEndedLeases(member);
  });

  it("tells a new leader of all leases once it is connected, and then is silent", () => {
    const { state, sent, round } = open(5_000, true);
    state.isConnected = false;
    round();
    state.isConnected = true;
    for (let left = 4; left > 0; left--) round();
    assert.deepEqual(
      sent.map(({ connections }) => connections[0]?.holders.length),
      [4_000, 1_000],
    );
  });

  it("tells a renewal of this moment apart from what has never happened", () => {
    const [sender, hearer] = [open(1, true), open(1, false)];
    sender.round();
    hearer.news.hear(SELF, sender.sent[0] ?? assert.fail(), 500);
    const holder = holderOf(hearer.leases.get(1n) ?? assert.fail());
    assert.deepEqual(
      [holder?.renewedMs, holder?.grantedMs, holder?.rejectedMs, holder?.connection.closedMs],
      [499, null, null, null],
    );
  });
});
