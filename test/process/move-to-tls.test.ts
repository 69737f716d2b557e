/** A cluster moves from plaintext to TLS and back under load. In between it accepts both. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { Client } from "../../src/client/client.ts";
import { recordTiming } from "../support/timings.ts";
import { Writer } from "../support/writer.ts";
import { type TlsMigration, secured, withTlsMigration } from "./tls-migration.ts";

const WRITERS = 4;
/** Two for each of three members, in both directions. */
const RESTARTS = 12;
const UNKNOWN_OUTCOME =
  /etcdserver: (?:leader changed|request timed out, possibly due to connection lost)$/;

async function refuses(client: Client): Promise<void> {
  try {
    await assert.rejects(client.kv.get("any", { timeoutMs: 1_500 }));
  } finally {
    client.close();
  }
}

async function moveThere(migration: TlsMigration, client: Client, writer: Writer): Promise<void> {
  const { members } = migration.cluster;
  await migration.restartAll("both", "http");
  await migration.movePeerUrls(client, "https:");
  await migration.awaitPlaintextLinks(0);
  client.setEndpoints(migration.urls.map(secured));
  await writer.more();
  await migration.restartAll("tls", "https");
  await writer.more();
  await Promise.all(migration.urls.map((url) => refuses(migration.client([url]))));
  assert.deepEqual(
    (await client.cluster.list()).flatMap((of) => [...of.peerUrls, ...of.clientUrls]).toSorted(),
    members.flatMap((of) => [secured(of.peerUrl), secured(of.clientUrl)]).toSorted(),
  );
}

async function moveBack(migration: TlsMigration, client: Client, writer: Writer): Promise<void> {
  await migration.restartAll("both", "https");
  await migration.movePeerUrls(client, "http:");
  await migration.awaitPlaintextLinks(2);
  client.setEndpoints(migration.urls);
  await writer.more();
  await migration.restartAll("plaintext", "http");
  await writer.more();
  await Promise.all(migration.urls.map((url) => refuses(migration.client([secured(url)]))));
}

describe("a cluster that accepts TLS and plaintext", () => {
  it("moves from plaintext to TLS and back under load, and loses no acknowledged write", async () => {
    await withTlsMigration(3, async (migration) => {
      const { cluster } = migration;
      for (const member of cluster.members) migration.start(member, "plaintext", "http");
      await cluster.awaitHealthy();
      const client = migration.client(migration.urls);
      using writer = await Writer.start(client, { lanes: WRITERS });
      await writer.more();
      await moveThere(migration, client, writer);
      await moveBack(migration, client, writer);
      recordTiming("pause during a move to TLS", writer.gaps[0]?.ms ?? Number.NaN);
      await writer.finish(client);
      // Writes in progress at a leader that stops have an unknown outcome: at most one per writer and restart.
      assert.deepEqual(
        writer.failures.filter(({ text }) => !UNKNOWN_OUTCOME.test(text)),
        [],
      );
      assert.ok(writer.failures.length <= RESTARTS * WRITERS, `${writer.failures.length} failed`);
    });
  });
});
