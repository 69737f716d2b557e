/** The committed log as a stream: quorate.Log/Read, by the client library. */
import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";

import { decodeCommand } from "../../src/api/gen/command.ts";
import { type Client, LogGoneError, type LogBatch, type LogMark } from "../../src/client/client.ts";
import { Cluster, type Member } from "../support/cluster.ts";
import { scrape } from "../support/scrape.ts";
import { until } from "../support/tools.ts";
import { withLibrary } from "../support/library-clients.ts";
import { awaitLeader, changeMembers, STABLE, withMembers } from "../support/members.ts";

const VALUE = Buffer.alloc(64 * 1024, 7);

/** What a reader has received. It checks that no entry is missing or repeated. */
class Received {
  /** The key that was put by the entry with this index; null for other entries. */
  readonly keys = new Map<number, string | null>();
  readonly marks: LogMark[] = [];
  next = 0;
  /** The term of the last entry. */
  term = 0;

  add({ firstIndex, entries, mark }: LogBatch): void {
    if (this.next !== 0) assert.equal(firstIndex, this.next);
    this.next = firstIndex + entries.length;
    for (const [at, { term, data }] of entries.entries()) {
      const kind = data.length === 0 ? null : decodeCommand(data).kind;
      const key = kind?.kind === "put" ? Buffer.from(kind.value.key).toString() : null;
      this.keys.set(firstIndex + at, key);
      this.term = term;
    }
    if (mark !== null) this.marks.push(mark);
  }

  /** The index of the entry that has put the key. */
  indexOf(key: string): number {
    const found = Array.from(this.keys).filter(([, put]) => put === key);
    assert.equal(found.length, 1, `${key} is there once`);
    return found[0]?.[0] ?? 0;
  }
}

/** Reads everything that is committed now from one member. */
async function readAll(client: Client, endpoint: string): Promise<Received> {
  const received = new Received();
  await using reader = await client.log.read({ endpoint });
  const end = await reader.ping();
  // The log is empty if a snapshot has brought all that is committed. No batch comes then.
  if (reader.firstIndex > end) return received;
  for await (const batch of reader) {
    received.add(batch);
    if (received.next > end) break;
  }
  return received;
}

async function metric(member: Member, name: string): Promise<number> {
  return (await scrape(member.clientUrl)).get(name)?.samples[0]?.value ?? Number.NaN;
}

describe("the log as a stream", () => {
  let cluster: Cluster;
  let endpoints: string[];

  before(async () => {
    cluster = await Cluster.start({ product: "quorate", members: 3, flags: STABLE });
    endpoints = cluster.members.map(({ endpoint }) => endpoint);
  });
  after(() => cluster.stop());

  it("a ping is never behind an acknowledged write, whichever member answers it", async () => {
    await withLibrary({ endpoints }, async (client) => {
      const readers = await Promise.all(endpoints.map((endpoint) => client.log.read({ endpoint })));
      for (const reader of readers)
        void (async () => {
          for await (const _ of reader);
        })().catch(() => {});
      const pings: number[][] = [];
      for (let at = 0; at < 20; at++) {
        await client.kv.put(`p${at}`, "x");
        pings.push(await Promise.all(readers.map((reader) => reader.ping())));
      }
      const { keys } = await readAll(client, endpoints[0] ?? "");
      const indexes = new Map(Array.from(keys, ([index, key]) => [key, index]));
      for (const [at, answers] of pings.entries()) {
        const index = indexes.get(`p${at}`) ?? Number.POSITIVE_INFINITY;
        for (const answer of answers) assert.ok(answer >= index, `${answer} for entry ${index}`);
      }
      for (const reader of readers) reader.close();
    });
  });

  it("refuses readers that have another history, another cluster or a wrong name", async () => {
    await withLibrary({ endpoints: [cluster.member(0).endpoint] }, async (client) => {
      await client.kv.put("a", "x");
      await client.kv.put("b", "x");
      const { next, term } = await readAll(client, cluster.member(0).endpoint);
      const cases = [
        [{ fromIndex: next, previousTerm: term + 1 }, /another history: entry \d+ has term/],
        [{ fromIndex: next + 50 }, /another history: it ends at entry/],
        [{ clusterId: 5n }, /cluster ID mismatch/],
        [{ reader: "a b" }, /a reader's name has/],
      ] as const;
      for (const [options, message] of cases)
        await assert.rejects(client.log.read(options), { name: "ClientError", message });
      const closer = new AbortController();
      const { signal } = closer;
      const reader = await client.log.read({ fromIndex: next, previousTerm: term, signal });
      const reading = assert.rejects(async () => {
        for await (const _ of reader);
      }, /enough/);
      closer.abort(new Error("enough"));
      await reading;
      await assert.rejects(reader.ping(), /enough/);
    });
  });

  it("has every entry once and in order, for a reader that changes members while the leader is killed", async () => {
    await withLibrary({ endpoints, timeoutMs: 30_000 }, async (client) => {
      const acknowledged: string[] = [];
      let isWriting = true;
      // After a failure, the writer would spin on the closed client.
      using _ = { [Symbol.dispose]: () => (isWriting = false) };
      const writing = (async () => {
        for (let at = 0; isWriting; at++) {
          const put = client.kv.put(`k${at}`, "x").then(() => acknowledged.push(`k${at}`));
          await put.catch((error: unknown) => assert.match(String(error), /ClientError/));
        }
      })();
      const received = new Received();
      let streams = 0;
      /** Reads a hundred entries from one member, and goes on at another one. */
      const readOn = async (end: () => number): Promise<void> => {
        while (received.next <= end()) {
          const fromIndex = received.next;
          const position = { fromIndex, previousTerm: received.term };
          await using reader = await client.log.read({ reader: "test", ...position });
          const stop = fromIndex + 100;
          streams++;
          try {
            for await (const batch of reader) {
              received.add(batch);
              reader.ack(received.next - 1);
              if (received.next >= stop || received.next > end()) break;
            }
          } catch (error) {
            assert.match(String(error), /ClientError/, "its member was killed");
          }
        }
      };
      let end = Number.POSITIVE_INFINITY;
      const reading = readOn(() => end);
      await until("something is read", 30_000, () => received.next > 200);
      const leader = await awaitLeader(cluster);
      let time: LogMark | undefined;
      await until("the leader has noted a time", 30_000, async () => {
        [time] = (await readAll(client, leader.endpoint)).marks;
        return time !== undefined;
      });
      await leader.stop("SIGKILL");
      const before = acknowledged.length;
      await until("writes go on", 30_000, () => acknowledged.length > before + 50);
      await cluster.bounce(leader);
      isWriting = false;
      await writing;
      await using last = await client.log.read();
      end = await last.ping();
      // Wakes a reader that has everything already.
      await client.kv.put("last", "x");
      await reading;
      assert.ok(streams > 3, `${streams} streams`);
      for (const key of acknowledged) received.indexOf(key);
      for (const endpoint of endpoints) {
        const { keys, marks } = await readAll(client, endpoint);
        for (const [index, key] of received.keys) assert.equal(keys.get(index), key);
        if (endpoint === leader.endpoint) assert.deepEqual(marks[0], time, "it kept its times");
      }
    });
  });

  it("is served by a learner, too", async () => {
    const learner = await cluster.prepareMember();
    const request = { peerURLs: [learner.peerUrl], isLearner: true };
    await changeMembers(cluster.member(0), "MemberAdd", request);
    cluster.join(learner);
    await withLibrary({ endpoints, timeoutMs: 60_000 }, async (client) => {
      // They wait for its first snapshot, and begin after it.
      const readers = Array.from({ length: 30 }, () => readAll(client, learner.endpoint));
      const [before] = await Promise.all(readers);
      await client.kv.put("for", "the learner");
      const { keys } = await readAll(client, learner.endpoint);
      assert.ok([...keys.values()].includes("for"), "it has what was acknowledged before");
      const voter = await readAll(client, cluster.member(0).endpoint);
      for (const [index, key] of [...before.keys, ...keys])
        assert.equal(key, voter.keys.get(index));
    });
    await withLibrary({ endpoints: [learner.endpoint, ...endpoints] }, async (client) => {
      await using short = await client.log.read({ endpoint: learner.endpoint });
      for (let fromIndex = short.firstIndex - 3; fromIndex <= short.firstIndex; fromIndex++) {
        await using reader = await client.log.read({ fromIndex });
        assert.equal(reader.firstIndex, fromIndex, "a member with a longer log sends it");
      }
    });
  });

  it("ends for a reader that is too slow, while a named one keeps its entries", async () => {
    const flags = ["--snapshot-catchup-entries=10", "--wal-segment-bytes=4194304"];
    await withMembers(1, flags, async (alone) => {
      const member = alone.member(0);
      await withLibrary({ endpoints: [member.endpoint] }, async (client) => {
        const write = async (count: number): Promise<void> => {
          for (let at = 0; at < count; at++) await client.kv.put(`big${at}`, VALUE);
        };
        // Nobody reads this one, so it is paused.
        const slow = await client.log.read({ signal: AbortSignal.timeout(300_000) });
        const named = await client.log.read({ reader: "archive" });
        const { firstIndex } = named;
        named.close();
        await write(320);
        const sent = await metric(member, "quorate_log_sent_bytes_total");

        assert.ok(sent < 10e6, `${sent} of 20 MB were sent to a reader that is paused`);
        const again = await client.log.read({ reader: "archive", fromIndex: firstIndex });
        assert.equal(again.firstIndex, firstIndex, "the log has kept its entries");
        again.ack(firstIndex + 300);
        await until("the log is released", 30_000, async () => {
          await client.kv.put("more", VALUE);
          return (await metric(member, "quorate_log_entries")) < 200;
        });
        again.close();
        await assert.rejects(client.log.read({ fromIndex: firstIndex }), (error) => {
          assert.ok(error instanceof LogGoneError && error.firstIndex > firstIndex);
          return true;
        });
        const received = new Received();
        await assert.rejects(async () => {
          for await (const batch of slow) received.add(batch);
        }, LogGoneError);
        assert.ok(received.next > firstIndex, "what was sent before arrives");
      });
    });
  });
});
