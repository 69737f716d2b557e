/** Clusters in which some peer URLs use http and others https. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { Client } from "../../src/client/client.ts";
import { until } from "../support/tools.ts";
import { secured, withTlsMigration } from "./tls-migration.ts";

describe("a cluster with http and https peer URLs", () => {
  it("reconnects a member that was down while the peer URLs of the others changed", async () => {
    await withTlsMigration(3, async (migration) => {
      const [first, second, third] = [0, 1, 2].map((at) => migration.cluster.member(at));
      assert.ok(first !== undefined && second !== undefined && third !== undefined);
      for (const member of migration.cluster.members) migration.start(member, "both", "https");
      await Promise.all(migration.cluster.members.map((of) => migration.awaitServing(of, "both")));
      await third.stop("SIGKILL");
      const client = migration.client([first, second].map(({ clientUrl }) => secured(clientUrl)));
      await migration.movePeerUrls(client, "https:");
      for (const member of [first, second]) {
        await member.stop("SIGTERM");
        migration.start(member, "tls", "https");
        await migration.awaitServing(member, "tls");
      }
      // Its member list still has http URLs for the others, which now accept only TLS.
      migration.start(third, "tls", "https");
      await migration.awaitServing(third, "tls");
    });
  });

  it("uses the current peer URL of each member: to join, for snapshots, and for calls to the leader", async () => {
    await withTlsMigration(1, async (migration) => {
      const { cluster } = migration;
      const first = cluster.member(0);
      // An http URL for a listener with TLS is valid, also at a restart.
      migration.start(first, "both", "http");
      await migration.awaitServing(first, "both");
      const client = migration.client([secured(first.clientUrl)]);
      for (let at = 0; at < 50; at++) await client.kv.put(`k${at}`, "x".repeat(1_000));
      await migration.movePeerUrls(client, "https:");

      const second = await cluster.prepareMember();
      const { id } = await client.cluster.add([second.peerUrl], { learner: true });
      const both = `${first.name}=${secured(first.peerUrl)},${second.name}=${second.peerUrl}`;
      migration.start(second, "both", "http", [both, "existing"]);
      const secondClient = migration.client([secured(second.clientUrl)]);
      await until("the second has the state and is promoted", 20_000, () => promoted(client, id));
      const row = await secondClient.kv.get("k49", { serializable: true });
      assert.equal(row?.value.length, 1_000);
      const links = async (): Promise<string> =>
        `${await migration.plaintextLinks(first)} ${await migration.plaintextLinks(second)}`;
      // The snapshot and the messages reached the second member without TLS. All connections to the first one use TLS.
      assert.match(await links(), /^0 [1-9]/);
      // The leader renews leases, so the second member calls it.
      const lease = await client.leases.grant(60);
      assert.equal(await secondClient.leases.keepAliveOnce(lease.id), 60);
      assert.match(await links(), /^0 [1-9]/);

      const moved = async (what: string, of: bigint, url: string, then: string): Promise<void> => {
        await client.cluster.update(of, [url]);
        await until(`${what}: ${then}`, 30_000, async () => (await links()) === then);
        assert.equal(await secondClient.leases.keepAliveOnce(lease.id), 60);
      };
      const { id: firstId = 0n } = (await client.cluster.list()).find((of) => of.id !== id) ?? {};
      await moved("the second has an https URL", id, secured(second.peerUrl), "0 0");
      await moved("the first has an http URL", firstId, first.peerUrl, "1 0");
      assert.equal(await links(), "2 0", "one connection for messages and one for calls");
      // The connections without TLS are closed.
      await moved("the first has an https URL again", firstId, secured(first.peerUrl), "0 0");
    });
  });
});

async function promoted(client: Client, id: bigint): Promise<boolean> {
  return await client.cluster.promote(id).then(
    () => true,
    () => false,
  );
}
