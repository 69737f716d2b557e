// @slow
/** Leases never expire early, and never by a leader that may have been replaced. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { type Renewal, LeaseManager } from "../../../../../node/replica/consensus/lease-manager.ts";
import { MemberStats } from "../../../../../node/base/stats/stats.ts";
import { RequestIds } from "../../../../../node/replica/consensus/request-ids.ts";
import { proposeInternal } from "../../../../../node/replica/consensus/propose.ts";
import { type CommandKind, followChange } from "../../../../../src/api/gen/command.ts";
import { encodePutRequest, putRequest, txnRequest } from "../../../../../src/api/gen/kv.ts";
import { AlarmAction, alarmRequest, AlarmType } from "../../../../../src/api/gen/maintenance.ts";
import { encodeLeaseGrantRequest } from "../../../../../src/api/gen/lease.ts";
import { silentLogger } from "../../../../../src/base/ports.ts";
import { CommandField } from "../../../../../src/state-machine/command.ts";
import type { MemberId } from "../../../../../src/raft/types.ts";
import { deletion, PREFIX, text } from "../../../../support/fixtures/state-machine.ts";
import { Cluster, type Member } from "./loop-member.ts";

const ELECTION_MS = 1_000;
const TTL_S = 10;
const RENEWED: Renewal = { kind: "renewed", ttl: TTL_S };
const GONE: Renewal = { kind: "renewed", ttl: 0 };

const ADD_ROLE: CommandKind = { kind: "authRoleAdd", value: { name: "role" } };
const grantOf = (id: bigint): CommandKind => ({ kind: "leaseGrant", value: { id, ttl: TTL_S } });
const revokeOf = (id: bigint): CommandKind => ({ kind: "leaseRevoke", value: { id } });
const checkpointOf = (...ids: bigint[]): CommandKind => ({
  kind: "leaseCheckpoint",
  value: { leases: ids.map((id) => ({ id, remainingTtl: 5 })) },
});
const alarmOf = (action: AlarmAction): CommandKind => ({
  kind: "alarm",
  value: alarmRequest({ action, alarm: AlarmType.nospace }),
});

/** The leader of a cluster, with its lease manager and a lease with the id 7. */
class LeaseLeader {
  readonly cluster: Cluster;
  readonly member: Member;
  readonly manager: LeaseManager;
  wallAheadMs = 0;
  readonly #stats = new MemberStats();
  readonly #ids = new RequestIds(BigInt(PREFIX) as MemberId, 1_000_000);

  static async of(members: number): Promise<LeaseLeader> {
    const cluster = await Cluster.of(members);
    const leader = new LeaseLeader(cluster, await cluster.elect(0));
    await leader.tick(1);
    const body = Buffer.from(encodeLeaseGrantRequest({ id: 7n, ttl: TTL_S }));
    const granted = proposeInternal(leader.#context(), CommandField.leaseGrant, body);
    await cluster.settle();
    assert.equal((await granted).kind, "leaseGrant");
    return leader;
  }

  private constructor(cluster: Cluster, member: Member) {
    this.cluster = cluster;
    this.member = member;
    this.manager = new LeaseManager(this.#context(), ELECTION_MS, {
      now: () => cluster.nowMs,
      wall: () => cluster.nowMs + this.wallAheadMs,
    });
    this.manager.onLeadershipGained();
    member.onRole = (leads): void => {
      if (!leads) this.manager.onLeadershipLost();
      else if (!member.machine.lessor.isPrimary) this.manager.onLeadershipGained();
    };
  }

  #context(): ConstructorParameters<typeof LeaseManager>[0] {
    const { loop, machine } = this.member;
    const stats = this.#stats;
    return { logger: silentLogger, loop, machine, requestIds: this.#ids, stats };
  }

  /** Grants leases with the ids from 100 on. */
  async grant(count: number): Promise<void> {
    const all = Array.from({ length: count }, (_, at) => {
      const body = Buffer.from(encodeLeaseGrantRequest({ id: BigInt(100 + at), ttl: TTL_S }));
      return proposeInternal(this.#context(), CommandField.leaseGrant, body);
    });
    await this.cluster.settle();
    await Promise.all(all);
  }

  /** Renews the lease, which has the quorum confirm this leader. */
  async confirm(): Promise<void> {
    const renewed = watched(this.manager.renew(7n));
    await this.cluster.settle();
    assert.deepEqual(renewed, [{ kind: "renewed", ttl: TTL_S }]);
  }

  get hasLease(): boolean {
    return this.member.machine.lessor.has(7n);
  }

  /** Advances the clock in steps that do not count as a stall. */
  async tick(count: number, only?: readonly Member[]): Promise<void> {
    for (let at = 0; at < count; at++) {
      await this.cluster.tick(1, only);
      this.manager.tick();
      await this.cluster.settle();
    }
  }
}

/** The returned array receives the result of the renewal. */
function watched(renewal: Renewal | Promise<Renewal>): Renewal[] {
  const seen: Renewal[] = [];
  if (renewal instanceof Promise) void renewal.then((of) => seen.push(of));
  else seen.push(renewal);
  return seen;
}

describe("the lease manager", () => {
  it("renews a lease while the unapplied entries exceed the log's cache", async () => {
    const leader = await LeaseLeader.of(1);
    const { cluster, manager, member } = leader;
    const value = Buffer.alloc(400_000);
    const body = Buffer.from(encodePutRequest(putRequest({ key: text("k"), value })));
    const ids = new RequestIds(BigInt(PREFIX) as MemberId, 2_000_000);
    const proposer = { loop: member.loop, requestIds: ids, stats: new MemberStats() };
    const puts = Array.from({ length: 8 }, () => proposeInternal(proposer, CommandField.put, body));
    const apply = member.machine.apply.bind(member.machine);
    let renewal;
    member.machine.apply = (entry) => {
      renewal ??= watched(manager.renew(7n));
      assert.equal(member.loop.renewalBlockers.blocks(7n), false);
      return apply(entry);
    };
    await cluster.settle();
    await Promise.all(puts);
    assert.deepEqual(renewal, [RENEWED]);
  });

  it("revokes a lease soon after it expires, never before, and later after each renewal", async () => {
    const leader = await LeaseLeader.of(1);
    await leader.tick(90);
    await leader.confirm();
    assert.deepEqual(leader.manager.renew(7n), { kind: "renewed", ttl: TTL_S }, "at once");
    await leader.tick(99);
    assert.equal(leader.hasLease, true);
    await leader.tick(10);
    assert.equal(leader.hasLease, false);
    assert.equal(leader.manager.expiredCount, 1);
    const gone = leader.manager.renew(7n);
    await leader.cluster.settle();
    assert.deepEqual(await gone, { kind: "renewed", ttl: 0 }, "no such lease");
    await leader.cluster.close();
  });

  it("revokes hundreds of leases that expire at once within a few ticks", async () => {
    const leader = await LeaseLeader.of(1);
    await leader.grant(400);
    await leader.tick(99);
    assert.equal(leader.manager.expiredCount, 0);
    await leader.tick(4);
    assert.equal(leader.manager.expiredCount, 401);
    await leader.cluster.close();
  });

  it("renews leases only after a quorum has confirmed the leader, if the event loop was blocked", async () => {
    const leader = await LeaseLeader.of(3);
    leader.cluster.isolate(leader.member);
    leader.cluster.nowMs += ELECTION_MS / 2 + 101;
    const renewed = watched(leader.manager.renew(7n));
    await leader.cluster.settle();
    assert.deepEqual(renewed, [], "no quorum has confirmed the leader");
    leader.cluster.heal();
    await leader.tick(3);
    assert.deepEqual(renewed, [{ kind: "renewed", ttl: TTL_S }]);
    await leader.cluster.close();
  });

  it("neither renews nor revokes a lease if another leader was elected while it was blocked", async () => {
    const leader = await LeaseLeader.of(3);
    const { cluster, member, manager } = leader;
    cluster.isolate(member);
    const others = cluster.members.slice(1);
    await cluster.tick(TTL_S * 10 + 50, others); // the others elect a leader while this member is blocked
    const next = others.find((of) => of.loop.softState.role === "leader");
    assert.ok(next !== undefined);
    assert.equal(member.loop.softState.role, "leader", "it has not noticed the election");
    const renewed = watched(manager.renew(7n));
    manager.tick();
    await cluster.settle();
    assert.equal(manager.expiredCount, 0);
    assert.deepEqual(renewed, []);
    cluster.heal();
    await leader.tick(5);
    assert.deepEqual(renewed, [{ kind: "notLeader" }]);
    assert.equal(manager.expiredCount, 0);
    assert.equal(next.machine.lessor.has(7n), true, "the new leader decides");
    await cluster.close();
  });

  it("renews leases by itself for a moment after a confirmation, and no longer", async () => {
    const leader = await LeaseLeader.of(3);
    await leader.confirm();
    leader.cluster.isolate(leader.member);
    leader.cluster.nowMs += 49;
    assert.deepEqual(leader.manager.renew(7n), { kind: "renewed", ttl: TTL_S });
    leader.cluster.nowMs += 1;
    const renewed = watched(leader.manager.renew(7n));
    await leader.tick(2);
    assert.deepEqual(renewed, []);
    await leader.cluster.close();
  });

  it("needs a new confirmation after a pause that only the wall clock shows, or a step back", async () => {
    const leader = await LeaseLeader.of(3);
    await leader.confirm();
    for (const stepMs of [5_000, -60_000]) {
      leader.wallAheadMs += stepMs;
      assert.ok(leader.manager.renew(7n) instanceof Promise);
      await leader.cluster.settle();
      assert.deepEqual(leader.manager.renew(7n), { kind: "renewed", ttl: TTL_S });
    }
    await leader.cluster.close();
  });

  it("counts a confirmation from its request, since the replies may be old", async () => {
    const leader = await LeaseLeader.of(3);
    const first = leader.manager.renew(7n);
    leader.cluster.nowMs += 50;
    await leader.cluster.settle();
    assert.equal((await first).kind, "renewed");
    assert.ok(leader.manager.renew(7n) instanceof Promise);
    await leader.cluster.close();
  });

  it("does not forward a revoke to the leader that has replaced it", async () => {
    const leader = await LeaseLeader.of(3);
    const { cluster, member, manager } = leader;
    await leader.tick(TTL_S * 10 - 1);
    cluster.isolate(member);
    const next = cluster.member(1);
    for (const { loop } of cluster.members.slice(1)) loop.onDisconnected(member.id, 5);
    await cluster.settle();
    assert.equal(next.loop.softState.role, "leader");
    cluster.heal();
    // The lease expires here, and the new leader's heartbeat arrives before the next cycle.
    cluster.nowMs += 100;
    manager.tick();
    assert.equal(manager.expiredCount, 1);
    next.loop.tick();
    next.runCycles();
    await cluster.settle();
    assert.equal(next.machine.lessor.has(7n), true);
    await cluster.close();
  });

  it("does not revoke a lease while its renewal waits for the leader's disk, but revokes the others", async () => {
    const leader = await LeaseLeader.of(3);
    const { cluster, member, manager } = leader;
    await leader.grant(1);
    let renewed: Renewal[] = [];
    await cluster.withHeldDisk(member, async () => {
      member.propose(ADD_ROLE); // The followers commit it, and the leader cannot apply it.
      await leader.tick(1);
      renewed = watched(manager.renew(7n));
      await leader.tick(1);
      member.loop.reads.failStalled(cluster.nowMs);
      await leader.tick(3 * TTL_S * 10);
      assert.deepEqual(renewed, []);
      const { lessor } = cluster.member(1).machine;
      assert.deepEqual([lessor.has(7n), lessor.has(100n)], [true, false]);
    });
    await leader.tick(1);
    assert.deepEqual(renewed, [{ kind: "renewed", ttl: TTL_S }]);
    await cluster.close();
  });

  it("does not renew leases on a follower", async () => {
    const leader = await LeaseLeader.of(1);
    leader.manager.onLeadershipLost();
    assert.deepEqual(leader.manager.renew(7n), { kind: "notLeader" });
    leader.cluster.nowMs += 60_000;
    leader.manager.tick();
    assert.equal(leader.manager.expiredCount, 0);
    await leader.cluster.close();
  });

  it("gives every lease its full time when it becomes the leader", async () => {
    const leader = await LeaseLeader.of(1);
    await leader.tick(95);
    leader.manager.onLeadershipLost();
    leader.manager.onLeadershipGained();
    await leader.tick(100);
    assert.equal(leader.hasLease, true, "its full time, and an election timeout");
    await leader.tick(20);
    assert.equal(leader.hasLease, false);
    await leader.cluster.close();
  });
});

describe("a renewal behind committed entries that the leader has not applied", () => {
  it("does not wait for writes, logins, lists of alarms, or other leases", async () => {
    const leader = await LeaseLeader.of(3);
    const { cluster, member, manager } = leader;
    const unrelated: CommandKind[] = [
      { kind: "put", value: putRequest({ key: text("a"), lease: 7n }) },
      { kind: "deleteRange", value: deletion("a", "z") },
      { kind: "txn", value: txnRequest() },
      { kind: "compaction", value: { revision: 1, physical: false } },
      { kind: "authenticate", value: { name: "user", digest: "digest" } },
      alarmOf(AlarmAction.get),
      grantOf(8n),
      checkpointOf(8n),
      revokeOf(8n),
    ];
    await cluster.withHeldDisk(member, async () => {
      for (const command of unrelated) member.propose(command);
      await leader.tick(1);
      assert.equal(cluster.member(1).loop.applied, member.loop.applied + unrelated.length);
      await leader.confirm();
      assert.deepEqual(manager.renew(7n), RENEWED, "at once after the confirmation");
    });
    await cluster.close();
  });

  const awaited: readonly (readonly [string, CommandKind, bigint, Renewal])[] = [
    ["the grant of its lease", grantOf(8n), 8n, RENEWED],
    ["the end of its lease", revokeOf(7n), 7n, GONE],
    ["a checkpoint of its lease", checkpointOf(6n, 7n), 7n, RENEWED],
    ["a change of permissions", ADD_ROLE, 7n, RENEWED],
    ["a raised alarm", alarmOf(AlarmAction.activate), 7n, RENEWED],
    ["a disarmed alarm", alarmOf(AlarmAction.deactivate), 7n, RENEWED],
    ["a change of following", { kind: "follow", value: followChange() }, 7n, RENEWED],
    ["a promotion", { kind: "promotion", value: { bumpRevision: 0 } }, 7n, RENEWED],
  ];
  for (const [what, command, id, expected] of awaited)
    it(`waits for ${what}, even if the leader was just confirmed`, async () => {
      const leader = await LeaseLeader.of(3);
      const { cluster, member, manager } = leader;
      await leader.confirm();
      let renewed: Renewal[] = [];
      await cluster.withHeldDisk(member, async () => {
        member.put("before");
        member.propose(command);
        member.put("after");
        await cluster.settle();
        renewed = watched(manager.renew(id));
        await leader.tick(3);
        assert.deepEqual(renewed, []);
      });
      assert.deepEqual(renewed, [expected]);
      await cluster.close();
    });

  it("is denied if an entry that it has waited for takes its permission away", async () => {
    const leader = await LeaseLeader.of(3);
    const { cluster, member, manager } = leader;
    const { revision } = member.machine.auth;
    let renewed: Renewal[] = [];
    await cluster.withHeldDisk(member, async () => {
      member.propose(ADD_ROLE);
      await cluster.settle();
      renewed = watched(
        manager.renew(7n, undefined, () => member.machine.auth.revision === revision),
      );
    });
    assert.deepEqual([renewed, manager.renewedCount], [[{ kind: "denied" }], 0]);
    await cluster.close();
  });

  it("waits no longer than for the last entry about its lease", async () => {
    const leader = await LeaseLeader.of(3);
    const { cluster, member, manager } = leader;
    let putsAtRenewal = Promise.resolve(Infinity);
    await cluster.withHeldDisk(member, async () => {
      member.propose(grantOf(8n));
      await cluster.settle();
      for (let put = 0; put < 100; put++) member.put("key", "", undefined, false);
      await cluster.settle();
      putsAtRenewal = Promise.resolve(manager.renew(8n)).then(() => member.version("key"));
      await cluster.settle();
      cluster.applyMs = 1;
    });
    const puts = await putsAtRenewal;
    assert.ok(puts < 50, `renewed after ${puts} puts`);
    await cluster.close();
  });

  it("waits for a new leader's first entry, and so for a revoke by the old leader", async () => {
    const leader = await LeaseLeader.of(3);
    const { cluster, member, manager } = leader;
    const old = cluster.member(1);
    member.loop.transfer(old.id);
    await leader.tick(1);
    // The member stores the revoke, but does not learn that it is committed.
    cluster.onMessage = ({ kind, to }): void => {
      if (kind === "append" && to === member.id) cluster.cut.add(`${old.id}>${member.id}`);
    };
    const revoked = old.propose(revokeOf(7n));
    await cluster.settle();
    assert.deepEqual([revoked, leader.hasLease], [["applied"], true]);
    let renewed: Renewal[] = [];
    member.onCycleEnd = (): void => {
      if (member.loop.softState.role !== "leader") return;
      member.onCycleEnd = (): void => {};
      assert.ok(leader.hasLease && member.loop.renewalBlockers.blocks(7n));
      renewed = watched(manager.renew(7n));
    };
    cluster.isolate(old);
    for (const at of [0, 2]) cluster.member(at).loop.onDisconnected(old.id, 5);
    await leader.tick(3);
    assert.deepEqual(renewed, [GONE]);
    await cluster.close();
  });
});
