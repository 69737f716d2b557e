/** Clients that use leases, and what the cluster says about them afterwards. */
import assert from "node:assert/strict";
import { hex16 } from "../../src/base/hex.ts";
import { Client, type ClientOptions } from "../../src/client/client.ts";
import type { EndedLease, ShownLease } from "../../src/reports/holders-report.ts";
import { readEndedLeases, readLeases } from "../../src/reports/leases.ts";
import { surveyMembers } from "../../src/reports/members.ts";
import type { Cluster, Member } from "../support/cluster.ts";
import { until } from "../support/tools.ts";
import { command } from "../support/command-io.ts";

/** Seconds. A busy machine does not stall a member for a third of it. */
export const TTL = 3;
/** The longest election timeout that allows leases of `TTL` seconds. */
export const SHORT_LEASES: readonly string[] = ["--election-timeout=2000"];
export const LOOPBACK = /^127\.0\.0\.1:\d+$/;

export class LeaseUsers {
  readonly cluster: Cluster;
  /** Asks all members. */
  admin: Client;
  readonly #clients: Client[] = [];

  constructor(cluster: Cluster) {
    this.cluster = cluster;
    this.admin = this.connect(cluster.members);
  }

  connect(members: readonly Member[], user?: ClientOptions["user"]): Client {
    const pki = this.cluster.tls;
    const tls =
      pki === null
        ? undefined
        : { ca: pki.trusted, cert: pki.client.certificate, key: pki.client.key };
    const client = new Client({ endpoints: members.map(({ endpoint }) => endpoint), user, tls });
    this.#clients.push(client);
    return client;
  }

  /** Grants a lease with a key, and renews it once. */
  async renewOnce(client: Client, key: string, ttl: number = TTL): Promise<bigint> {
    const { id } = await client.leases.grant(ttl);
    await client.kv.put(key, "", { lease: id });
    await client.leases.renew(id);
    return id;
  }

  /** Like `renewOnce`, and the client goes on renewing. `lost` resolves when it has given up. */
  async keep(
    client: Client,
    key: string,
    ttl: number = TTL,
  ): Promise<{ id: bigint; lost: Promise<unknown> }> {
    const id = await this.renewOnce(client, key, ttl);
    const { promise, resolve } = Promise.withResolvers();
    client.leases.hold({ id, ttl }, { onLost: resolve });
    return { id, lost: promise };
  }

  async leaseOf(id: bigint, client: Client = this.admin): Promise<ShownLease | undefined> {
    return (await readLeases(client)).leases.find((lease) => lease.id === hex16(id));
  }

  async endOf(id: bigint, client: Client = this.admin): Promise<EndedLease> {
    const survey = await surveyMembers(client);
    let ended: readonly EndedLease[] = [];
    await until(`lease ${hex16(id)} has ended`, 30_000, async () => {
      ({ ended } = await readEndedLeases(client, { id }, survey));
      return ended.length > 0;
    });
    assert.equal(ended.length, 1);
    return ended[0] ?? assert.fail();
  }

  async ctl(line: string): Promise<{ stdout: string; stderr: string }> {
    const { code, stdout, stderr } = await command([
      "ctl",
      `--endpoints=${this.cluster.endpoints}`,
      ...line.split(" "),
    ]);
    assert.equal(code, 0, stderr);
    return { stdout, stderr };
  }

  async stop(): Promise<void> {
    for (const client of this.#clients) client.close();
    await this.cluster.stop();
  }
}
