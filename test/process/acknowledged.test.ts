// @always
/**
 * What one member has acknowledged holds at every other member at once. The disk of one member takes 20 ms for each write, so
 * that it applies entries later than the others.
 */
import assert from "node:assert/strict";
import { on } from "node:events";
import { describe, it } from "node:test";

import { API_ERRORS } from "../../src/api/api-errors.ts";
import { authUserAddRequest } from "../../src/api/gen/auth-service.ts";
import { putRequest, rangeRequest } from "../../src/api/gen/kv.ts";
import { leaseTimeToLiveRequest } from "../../src/api/gen/lease.ts";
import { Auth, KV, Lease, Maintenance } from "../../src/api/gen/methods.ts";
import { type Fields, MemberClient } from "../support/client.ts";
import { type Cluster, type Member, refusingEndpoint } from "../support/cluster.ts";
import { harmLog } from "../support/faults.ts";
import { metadataOf, onPrefix } from "../support/auth/auth-member.ts";
import { TokenClient } from "../support/auth/token-client.ts";
import { until } from "../support/tools.ts";
import {
  changeMembers,
  leaderFirst,
  STABLE,
  withMembers,
  withSlowableMembers,
} from "../support/members.ts";

const SLOW_MS = 20;
const ROUNDS = 20;

/** A client of a follower with a normal disk, and one of the member with the slow disk. */
interface Pair {
  readonly quick: TokenClient;
  readonly slow: TokenClient;
  readonly slowMember: Member;
  readonly quickMember: Member;
}

/** Runs `body` with a slow leader, and then with a slow follower. */
async function withEachSlow(cluster: Cluster, body: (pair: Pair) => Promise<void>): Promise<void> {
  for (const role of ["leader", "follower"]) {
    const [leader, quickMember, other] = await leaderFirst(cluster);
    const slowMember = role === "leader" ? leader : other;
    const quick = new TokenClient(quickMember.endpoint);
    const slow = new TokenClient(slowMember.endpoint);
    using _slow = harmLog(slowMember, SLOW_MS);
    try {
      await body({ quick, slow, quickMember, slowMember });
    } catch (error) {
      throw new Error(`with a slow ${role}: ${String(error)}`, { cause: error });
    } finally {
      quick.close();
      slow.close();
    }
  }
}

/** Renews one lease at a time over one stream. */
class KeepAlive {
  readonly #client: MemberClient;
  readonly #stream: ReturnType<MemberClient["open"]>;
  readonly #answers: AsyncIterator<Fields[], undefined>;

  constructor(member: Member, token: string | null = null) {
    this.#client = new MemberClient(member.endpoint);
    this.#stream = this.#client.open("Lease/LeaseKeepAlive", metadataOf(token));
    // It keeps an error that comes between two requests.
    this.#answers = on(this.#stream, "data", { close: ["end"] });
  }

  /** Resolves with the TTL; 0 if there is no such lease. */
  async renew(id: bigint): Promise<number> {
    this.#stream.write({ ID: String(id) });
    const { value } = await this.#answers.next();
    assert.ok(value !== undefined, "the stream has ended");
    return Number(value[0]["TTL"]);
  }

  async assertDenied(id: bigint): Promise<void> {
    await assert.rejects(this.renew(id), /permission denied/).finally(() => this.#client.close());
  }

  async close(): Promise<void> {
    this.#stream.cancel();
    await assert.rejects(this.#answers.next(), /CANCELLED/);
    this.#client.close();
  }
}

/** Creates two watchers, the second of them before the first is answered. Resolves with the reasons for refusals, in order. */
async function watchBoth(
  member: Member,
  token: string | null,
  keys: readonly Buffer[],
): Promise<readonly unknown[]> {
  const client = new MemberClient(member.endpoint);
  const stream = client.open("Watch/Watch", metadataOf(token));
  for (const key of keys) stream.write({ createRequest: { key } });
  const reasons: unknown[] = [];
  for await (const answer of stream as AsyncIterable<Fields>) {
    reasons.push(answer["cancelReason"]);
    if (reasons.length === keys.length) break;
  }
  client.close();
  return reasons;
}

describe("what another member has acknowledged", () => {
  it("holds for leases: after a grant they can be renewed and queried, after a revoke they cannot", async () => {
    await withSlowableMembers(3, STABLE, async (cluster) => {
      await withEachSlow(cluster, async ({ quick, slow, quickMember, slowMember }) => {
        const streams = [new KeepAlive(quickMember), new KeepAlive(slowMember)];
        for (let round = 0; round < ROUNDS; round++) {
          for (const stream of streams) {
            const { id } = await quick.ask(Lease.leaseGrant, { id: 0n, ttl: 60 });
            assert.equal(await stream.renew(id), 60, `renewed, round ${round}`);
            await quick.ask(Lease.leaseRevoke, { id });
            assert.equal(await stream.renew(id), 0, `revoked, round ${round}`);
          }
          const { id } = await quick.ask(Lease.leaseGrant, { id: 0n, ttl: 60 });
          const time = await slow.ask(Lease.leaseTimeToLive, leaseTimeToLiveRequest({ id }));
          assert.equal(time.grantedTtl, 60);
          const { leases } = await slow.ask(Lease.leaseLeases, {});
          assert.ok(leases.some((lease) => lease.id === id));
        }
        for (const stream of streams) await stream.close();
      });
    });
  });

  it("holds for revisions and members", async () => {
    await withSlowableMembers(3, STABLE, async (cluster) => {
      await withEachSlow(cluster, async ({ quick, slow, quickMember, slowMember }) => {
        for (let round = 0; round < ROUNDS; round++) {
          const { header } = await quick.ask(KV.put, putRequest({ key: Buffer.from("k") }));
          const revision = header?.revision ?? 0;
          const hash = await slow.ask(Maintenance.hashKv, { revision });
          assert.equal(hash.hashRevision, revision);
        }
        using refusing = await refusingEndpoint();
        const nowhere = { peerURLs: [`http://${refusing.endpoint}`], isLearner: true };
        for (let round = 0; round < 3; round++) {
          const { member } = (await changeMembers(quickMember, "MemberAdd", nowhere)) as {
            member: Fields;
          };
          await changeMembers(slowMember, "MemberRemove", { ID: member["ID"] });
        }
      });
    });
  });

  it("holds for users, tokens and permissions", async () => {
    await withSlowableMembers(3, [...STABLE, "--bcrypt-cost=4"], async (cluster) => {
      await withEachSlow(cluster, async ({ quick, slow, slowMember }) => {
        await quick.ask(Auth.userAdd, authUserAddRequest({ name: "root", password: "r" }));
        await quick.ask(Auth.userGrantRole, { user: "root", role: "root" });
        await quick.ask(Auth.userAdd, authUserAddRequest({ name: "ann", password: "a" }));
        await quick.ask(Auth.roleAdd, { name: "keys" });
        await quick.ask(Auth.userGrantRole, { user: "ann", role: "keys" });
        await quick.ask(Auth.authEnable, {});
        quick.token = (await quick.ask(Auth.authenticate, { name: "root", password: "r" })).token;
        slow.token = (await slow.ask(Auth.authenticate, { name: "ann", password: "a" })).token;
        const keepAlive = new KeepAlive(slowMember, slow.token);
        for (let round = 0; round < ROUNDS; round++) {
          const prefix = `${round}/`;
          const key = Buffer.from(prefix);
          const { id } = await quick.ask(Lease.leaseGrant, { id: 0n, ttl: 60 });
          await quick.ask(KV.put, putRequest({ key, lease: id }));
          await slow.ask(Lease.leaseTimeToLive, leaseTimeToLiveRequest({ id }));
          await quick.ask(Auth.roleGrantPermission, onPrefix("keys", prefix));
          assert.equal(await keepAlive.renew(id), 60);
          await slow.ask(KV.range, rangeRequest({ key }));
          await quick.ask(Auth.roleGrantPermission, onPrefix("keys", `watched/${prefix}`));
          const watched = [Buffer.from(`watched/${prefix}`), Buffer.from("denied")];
          const [allowed, denied] = await watchBoth(slowMember, slow.token, watched);
          assert.equal(allowed, "");
          assert.match(String(denied), /permission denied/);
          const revoked = new KeepAlive(slowMember, slow.token);
          assert.equal(await revoked.renew(id), 60);
          const { rangeEnd } = onPrefix("keys", prefix).perm ?? assert.fail();
          await quick.ask(Auth.roleRevokePermission, { role: "keys", key, rangeEnd });
          await revoked.assertDenied(id);
        }
        await keepAlive.close();
        await quick.ask(Auth.authDisable, {});
        await quick.ask(Auth.userDelete, { name: "ann" });
        await quick.ask(Auth.userDelete, { name: "root" });
        await quick.ask(Auth.roleDelete, { role: "keys" });
      });
    });
  });

  it("is not denied by a member without a leader, which may be behind", async () => {
    await withMembers(3, ["--bcrypt-cost=4"], async (cluster) => {
      const [alone, ...others] = cluster.members;
      assert.ok(alone !== undefined);
      const client = new TokenClient(alone.endpoint);
      await client.ask(Auth.userAdd, authUserAddRequest({ name: "root", password: "r" }));
      await client.ask(Auth.userGrantRole, { user: "root", role: "root" });
      await client.ask(Auth.userAdd, authUserAddRequest({ name: "ann", password: "a" }));
      await client.ask(Auth.authEnable, {});
      client.token = (await client.ask(Auth.authenticate, { name: "ann", password: "a" })).token;
      const request = rangeRequest({ key: Buffer.from("k") });
      assert.equal(await client.refusal(KV.range, request), API_ERRORS.permissionDenied.text);
      await Promise.all(others.map((member) => member.stop("SIGKILL")));
      await until("the member has no leader", 30_000, () =>
        alone.logTail().includes("lost leader"),
      );
      assert.equal(await client.refusal(KV.range, request), API_ERRORS.noLeader.text);
      client.close();
    });
  });
});
