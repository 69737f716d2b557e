/** Clusters that follow another one to answer its reads. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { after, before, describe, it } from "node:test";
import { Client as GrpcClient, credentials, status } from "@grpc/grpc-js";
import { Client, op } from "../../src/client/client.ts";
import { rangeRequest } from "../../src/api/gen/kv.ts";
import { KV } from "../../src/api/gen/methods.ts";
import { FOLLOW_ERRORS } from "../../src/api/follow-errors.ts";
import { Cluster } from "../support/cluster.ts";
import { clientOf, startStandby } from "../support/following.ts";
import { scrape } from "../support/scrape.ts";
import { until } from "../support/tools.ts";
import { ask, STABLE } from "../support/members.ts";

const PUTS = 2_000;
const VALUE = Buffer.alloc(1_000);

/** What the members of a cluster have sent to readers of their logs. */
async function logBytes({ members }) {
  const sent = await Promise.all(
    members.map(
      async ({ clientUrl }) =>
        (await scrape(clientUrl)).get("quorate_log_sent_bytes_total").samples[0].value,
    ),
  );
  return sent.reduce((sum, bytes) => sum + bytes, 0);
}

describe("read replicas", { timeout: 300_000 }, () => {
  let source;
  let replicas;
  let from;
  /** One for each member, so that a test chooses which one answers. */
  let readers;

  before(async () => {
    source = await Cluster.start({ product: "quorate", members: 1, flags: STABLE });
    from = clientOf(source);
    await from.kv.put("k", "first");
    const flags = [...STABLE, "--follow-max-staleness=3s"];
    replicas = await startStandby(source, { members: 2, kind: "quorate", flags });
    readers = replicas.members.map(({ clientUrl }) => new Client({ endpoints: [clientUrl] }));
  });
  after(async () => {
    for (const client of [from, ...readers]) client.close();
    await source.stop();
    await replicas.stop();
  });

  const isReady = async ({ clientUrl }) => (await fetch(`${clientUrl}/readyz`)).status === 200;
  /** Without the client library, which would try again. */
  const range = (member, serializable) =>
    ask(member, "KV/Range", { key: Buffer.from("k"), serializable }, 20_000);

  it("answer linearizable reads with everything that the source has acknowledged", async () => {
    for (let at = 0; at < 50; at++) {
      await from.kv.put("k", `${at}`);
      const seen = await Promise.all(
        readers.flatMap((client) => [
          client.kv.get("k"),
          client.kv
            .txn()
            .do(op.get("k"))
            .commit()
            .then(({ responses }) => responses[0]),
          Array.fromAsync(client.kv.rows({ prefix: "k" })).then(([row]) => row),
        ]),
      );
      assert.deepEqual(new Set(seen.map((row) => row?.text)), new Set([`${at}`]));
    }
    const streams = (await scrape(source.member(0).clientUrl)).get("quorate_log_readers");
    assert.equal(streams?.samples[0]?.value, 1, "the source has one reader, not one for each");
  });

  it("tell how old their answers are", async () => {
    const [member] = replicas.members;
    const ageOf = async (serializable) => {
      const message = KV.range.encodeRequest(rangeRequest({ key: Buffer.from("k"), serializable }));
      const client = new GrpcClient(member.endpoint, credentials.createInsecure());
      const same = (bytes) => bytes;
      const call = client.makeUnaryRequest(KV.range.path, same, same, Buffer.from(message), () =>
        client.close(),
      );
      const [metadata] = await once(call, "metadata");
      return metadata.get("quorate-stale-ms")[0];
    };
    assert.equal(await ageOf(false), "0");
    await until("its age is known", 30_000, async () => {
      const age = Number(await ageOf(true));
      return age > 0 && age < 60_000;
    });
  });

  it("refuse reads while their data are too old, and answer again when they are not", async () => {
    const [member] = replicas.members;
    await until("all are ready", 30_000, async () =>
      (await Promise.all(replicas.members.map(isReady))).every(Boolean),
    );
    await using mirror = await readers[0].mirror("k", { timeoutMs: 60_000 });
    source.member(0).signal("SIGSTOP");
    try {
      await range(member, true);
      const unreachable = { code: status.UNAVAILABLE, details: FOLLOW_ERRORS.unreachable.text };
      await assert.rejects(range(member, false), unreachable);
      await until("all refuse", 30_000, async () => {
        const ready = await Promise.all(replicas.members.map(isReady));
        return !ready.some(Boolean);
      });
      const stale = { code: status.UNAVAILABLE, details: FOLLOW_ERRORS.stale.text };
      for (const each of replicas.members) await assert.rejects(range(each, true), stale);
      const { samples } = (await scrape(member.clientUrl)).get("quorate_follow_staleness_seconds");
      assert.ok(samples[0].value > 3, `${samples[0].value} s`);
      await until("the mirror is stale", 30_000, () => mirror.stale !== null);
      const cutOff = (await scrape(member.clientUrl)).get("quorate_follow_cut_off");
      assert.equal(cutOff.samples[0].value, 0, "old data is no sign of a takeover");
    } finally {
      source.member(0).signal("SIGCONT");
    }
    await until("all answer again", 60_000, async () =>
      (await Promise.all(replicas.members.map(isReady))).every(Boolean),
    );
    await from.kv.put("k", "again");
    for (const each of readers) assert.equal((await each.kv.get("k"))?.text, "again");
    await until("the mirror follows again", 60_000, () => {
      return mirror.stale === null && mirror.get("k")?.text === "again";
    });
  });

  it("cost their source the same, whether there are two or seven", async () => {
    const cost = async () => {
      const before = await logBytes(source);
      const patient = { timeoutMs: 120_000, attemptTimeoutMs: 120_000 };
      await Promise.all(
        Array.from({ length: PUTS }, (_, at) => from.kv.put(`k${at}`, VALUE, patient)),
      );
      const { revision } = await from.kv.range("k");
      await until(
        "the replicas have all",
        60_000,
        async () => (await readers[0].kv.range("k")).revision >= revision,
      );
      return (await logBytes(source)) - before;
    };
    const two = await cost();
    assert.ok(two > PUTS * VALUE.length, `${two} bytes`);
    for (const client of readers) client.close();
    await replicas.stop();
    replicas = await startStandby(source, { members: 7, kind: "quorate", flags: STABLE });
    readers = replicas.members.map(({ clientUrl }) => new Client({ endpoints: [clientUrl] }));
    // A stream that is opened again gets entries twice, but a stream for each member would show in every round.
    let seven = await cost();
    for (let round = 1; round < 4 && seven >= 1.1 * two; round++) seven = await cost();
    assert.ok(seven < 1.1 * two, `${seven} bytes instead of ${two}`);
  });
});
