/** How the client library behaves when members are stopped, killed or unreachable. */
import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { Cluster, type Member, refusingEndpoint } from "../../support/cluster.ts";
import { findLeader } from "../../support/client.ts";
import { pause } from "../../support/faults.ts";
import { Client, ClientError } from "../../../src/client/client.ts";
import { recordTiming } from "../../support/timings.ts";
import { ScriptedMember, TcpProxy, timed, withLibrary } from "../../support/library-clients.ts";
import { leaderFirst } from "../../support/members.ts";

const ATTEMPT_MS = 600;
/** A call that waited for this timeout would outlast its test. */
const NEVER_MS = 3_600_000;

describe("failover", { timeout: 300_000 }, () => {
  let cluster: Cluster;
  let follower: Member;

  before(async () => {
    cluster = await Cluster.start({ product: "quorate", members: 3 });
    [, follower] = await leaderFirst(cluster);
  });
  after(() => cluster.stop({ keep: false }));

  /** A client that is connected to all endpoints. */
  async function connected(endpoints: readonly string[]): Promise<Client> {
    const client = new Client({ endpoints, attemptTimeoutMs: ATTEMPT_MS });
    for (const endpoint of endpoints) await client.maintenance.status({ endpoint });
    return client;
  }

  const endpoints = (): string[] => cluster.members.map(({ endpoint }) => endpoint);

  it("reads take less than one attempt after a member stops", async () => {
    await using client = await connected(endpoints());
    using _paused = pause(follower);
    // A read that waited for a whole attempt would have no time left for another one.
    const limits = { timeoutMs: 6_000, attemptTimeoutMs: 6_000 };
    for (let at = 0; at < 12; at++) await client.kv.get(`read-${at}`, limits);
  });

  it("reads go on beside a stopped member", async () => {
    await using client = await connected(endpoints());
    using _paused = pause(follower);
    for (let at = 0; at < 12; at++) {
      const ms = await timed(() => client.kv.get(`read-${at}`));
      recordTiming("read beside a silent member, in attempts", ms / ATTEMPT_MS);
    }
  });

  it("writes after a pause avoid a stopped member", async () => {
    await using client = await connected(endpoints());
    using _paused = pause(follower);
    await new Promise((resolve) => setTimeout(resolve, ATTEMPT_MS + 50));
    for (let at = 0; at < 6; at++) {
      // A write that went to the stopped member would fail, since it is not repeated.
      const ms = await timed(() => client.kv.put(`write-${at}`, "x"));
      recordTiming("write beside a silent member, in attempts", ms / ATTEMPT_MS);
    }
  });

  it("a write to a member that has just stopped has an unknown outcome, and the next ones go to others", async () => {
    const proxy = await TcpProxy.open(follower.endpoint);
    const client = await connected([proxy.endpoint]);
    try {
      proxy.silence();
      await assert.rejects(client.kv.put("open", "x", { timeoutMs: NEVER_MS }), (error) => {
        assert.ok(error instanceof ClientError);
        assert.deepEqual([error.code, error.outcomeUnknown], ["deadlineExceeded", true]);
        return true;
      });
      client.setEndpoints([proxy.endpoint, ...endpoints()]);
      for (let at = 0; at < 4; at++) {
        const next = await timed(() => client.kv.put(`after-${at}`, "x"));
        recordTiming("write beside a silent member, in attempts", next / ATTEMPT_MS);
      }
    } finally {
      client.close();
      proxy.close();
    }
  });

  it("a call to a named member goes on connecting after that endpoint is removed", async () => {
    await withLibrary({ endpoints: [follower.endpoint] }, async (client) => {
      const status = client.maintenance.status({ endpoint: follower.endpoint, timeoutMs: 10_000 });
      client.setEndpoints(endpoints().filter((endpoint) => endpoint !== follower.endpoint));
      assert.notEqual((await status).leader, 0n);
    });
  });

  it("a call goes to another member if its endpoint is removed before it is sent", async () => {
    const client = await connected([follower.endpoint]);
    try {
      const put = client.kv.put("moved", "x");
      client.setEndpoints(endpoints().filter((endpoint) => endpoint !== follower.endpoint));
      await put;
      assert.equal((await client.kv.get("moved"))?.text, "x");
    } finally {
      client.close();
    }
  });

  it("a stream opens at another member if its endpoint is removed before that", async () => {
    const client = await connected([follower.endpoint]);
    try {
      const pieces = client.maintenance.snapshot();
      const first = pieces.next();
      client.setEndpoints(endpoints().filter((endpoint) => endpoint !== follower.endpoint));
      assert.equal((await first).done, false);
      await pieces.return();
    } finally {
      client.close();
    }
  });

  it("a call is canceled if the client is closed before it is sent", async () => {
    const client = await connected([follower.endpoint]);
    const put = client.kv.put("unsent", "x");
    client.close();
    await assert.rejects(put, { name: "ClientError", outcomeUnknown: false });
  });

  it("a member that was never reachable delays no call", async () => {
    const proxy = await TcpProxy.open(follower.endpoint);
    using refusing = await refusingEndpoint();
    proxy.silence();
    try {
      const all = [proxy.endpoint, refusing.endpoint, ...endpoints()];
      await withLibrary({ endpoints: all, attemptTimeoutMs: NEVER_MS }, async (client) => {
        for (let at = 0; at < 6; at++) {
          const ms = await timed(() => client.kv.put(`hole-${at}`, "x"));
          recordTiming("write beside a silent member, in attempts", ms / ATTEMPT_MS);
        }
      });
    } finally {
      proxy.close();
    }
  });

  it("a client reconnects when its only member is reachable again", async () => {
    const proxy = await TcpProxy.open(follower.endpoint);
    const client = await connected([proxy.endpoint]);
    try {
      proxy.silence();
      await assert.rejects(client.kv.get("gone", { timeoutMs: 1500 }), {
        code: "deadlineExceeded",
      });
      proxy.restore();
      await client.kv.put("back", "x");
    } finally {
      client.close();
      proxy.close();
    }
  });

  it("a watch moves to another member when its own stops, without gaps or repeats", async () => {
    const client = await connected(endpoints());
    const watch = client.watch({ prefix: "seen/" }, { endpoint: undefined });
    const seen: string[] = [];
    const ended = watch.run(({ events }) => {
      for (const { row } of events) seen.push(row.keyText);
    });
    try {
      await watch.started;
      const written: string[] = [];
      for (const signal of ["SIGSTOP", "SIGCONT"] as const) {
        for (const member of cluster.members.filter((one) => one !== follower)) {
          assert.ok(member.running);
        }
        follower.signal(signal);
        const until = performance.now() + 2 * ATTEMPT_MS;
        while (performance.now() < until) {
          const key = `seen/${written.length}`;
          // The outcome may be unknown: the test is about the watch.
          await client.kv.put(key, "x", { timeoutMs: 5_000 }).catch((error: unknown) => {
            assert.ok(error instanceof ClientError && error.outcomeUnknown);
          });
          written.push(key);
        }
      }
      const { rows } = await client.kv.getAll({ prefix: "seen/" });
      const expected = rows
        .toSorted((a, b) => a.modRevision - b.modRevision)
        .map(({ keyText }) => keyText);
      const end = performance.now() + 30_000;
      while (seen.length < expected.length && performance.now() < end)
        await new Promise((resolve) => setTimeout(resolve, 10));
      assert.deepEqual(seen, expected);
    } finally {
      follower.signal("SIGCONT");
      await watch.close();
      await ended;
      client.close();
    }
  });

  it("after the leader is killed, reads succeed and no write is applied twice", async () => {
    const client = await connected(endpoints());
    try {
      const leader = await findLeader(cluster.members);
      await leader.stop("SIGKILL");
      const ms = await timed(() => client.kv.get("anything"));
      recordTiming("read after the leader is killed", ms);
      for (let at = 0; at < 10; at++) {
        await client.kv.put("counted", "x").catch((error: unknown) => {
          assert.ok(error instanceof ClientError && error.outcomeUnknown, String(error));
        });
      }
      const row = await client.kv.get("counted");
      assert.ok(row !== null && row.version <= 10, "no write was applied twice");
      await cluster.bounce(leader);
    } finally {
      client.close();
    }
  });
});

describe("a call to members with scripted responses", { timeout: 120_000 }, () => {
  const header = { clusterId: 1n, memberId: 2n, revision: 3, raftTerm: 4 };
  const putAnswer = { header, prevKv: null };

  async function withTwo(
    answers: readonly [string, string],
    body: (client: Client, calls: () => number[]) => Promise<void>,
  ): Promise<void> {
    const members = await Promise.all(
      answers.map((text) =>
        ScriptedMember.start(() =>
          text === "ok" ? putAnswer : { code: 14, details: `etcdserver: ${text}` },
        ),
      ),
    );
    try {
      await withLibrary({ endpoints: members.map(({ endpoint }) => endpoint) }, (client) =>
        body(client, () => members.map(({ calls }) => calls.length)),
      );
    } finally {
      for (const member of members) member.stop();
    }
  }

  it("skips a member without a leader, also for writes", async () => {
    await withTwo(["no leader", "ok"], async (client, calls) => {
      for (let at = 0; at < 4; at++) await client.kv.put("k", "v");
      assert.equal(calls()[1], 4, "each write was made once");
    });
  });

  it("does not repeat a write after a change of leader", async () => {
    await withTwo(["leader changed", "leader changed"], async (client, calls) => {
      await assert.rejects(client.kv.put("k", "v"), {
        code: "unavailable",
        message: "etcdserver: leader changed",
        outcomeUnknown: true,
      });
      assert.equal((calls()[0] ?? 0) + (calls()[1] ?? 0), 1);
    });
  });

  it("retries until the timeout while no member has a leader", async () => {
    await withTwo(["no leader", "no leader"], async (client, calls) => {
      await assert.rejects(client.kv.put("k", "v", { timeoutMs: 1_000 }), {
        code: "deadlineExceeded",
        message: "context deadline exceeded: etcdserver: no leader",
        outcomeUnknown: false,
      });
      const [a = 0, b = 0] = calls();
      assert.ok(a >= 2 && b >= 2 && a + b < 100, `${a} and ${b} calls`);
    });
  });

  it("ends at once when it is aborted, and reports that a write may have been applied", async () => {
    const controller = new AbortController();
    const member = await ScriptedMember.start(() => {
      controller.abort("enough");
      return null;
    });
    try {
      await withLibrary({ endpoints: [member.endpoint] }, async (client) => {
        const { signal } = controller;
        await assert.rejects(
          client.kv.put("k", "v", { signal, timeoutMs: NEVER_MS, attemptTimeoutMs: NEVER_MS }),
          {
            code: "cancelled",
            cause: "enough",
            outcomeUnknown: true,
          },
        );
        await assert.rejects(client.kv.get("k", { signal }), {
          code: "cancelled",
          outcomeUnknown: false,
        });
        const closing = assert.rejects(client.kv.get("k"), { code: "cancelled" });
        setTimeout(() => client.close(), 50);
        await closing;
      });
    } finally {
      member.stop();
    }
  });

  it("replaces an invalid token once for all calls, and repeats them", async () => {
    let tokens = 0;
    let valid = "";
    const member = await ScriptedMember.start((method, self) => {
      if (method === "Authenticate") return { header, token: (valid = `t${++tokens}`) };
      if (self.tokens.at(-1) !== valid)
        return { code: 16, details: "etcdserver: invalid auth token" };
      return putAnswer;
    });
    const user = { name: "anna", password: "secret" };
    try {
      await withLibrary({ endpoints: [member.endpoint], user }, async (client) => {
        await client.kv.put("k", "v");
        assert.equal(tokens, 1);
        valid = "expired";
        await Promise.all(Array.from({ length: 10 }, () => client.kv.put("k", "v")));
        assert.equal(tokens, 2, "ten failed calls requested one token");
      });
    } finally {
      member.stop();
    }
  });

  it("fails if a new token is invalid too", async () => {
    const member = await ScriptedMember.start((method) =>
      method === "Authenticate"
        ? { header, token: "t" }
        : { code: 16, details: "etcdserver: invalid auth token" },
    );
    const user = { name: "anna", password: "secret" };
    try {
      await withLibrary({ endpoints: [member.endpoint], user }, async (client) => {
        await assert.rejects(client.kv.put("k", "v"), {
          code: "unauthenticated",
          outcomeUnknown: false,
        });
      });
    } finally {
      member.stop();
    }
  });
});
