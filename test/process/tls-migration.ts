/** Members that restart with plaintext, TLS or both, with the same ports and data. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Client } from "../../src/client/client.ts";
import { Cluster, type Member, STABLE } from "../support/cluster.ts";
import { Pki } from "../support/tls.ts";
import { until } from "../support/tools.ts";

/** What the listeners accept: `both` is TLS and plaintext. */
export type Phase = "plaintext" | "both" | "tls";

export const secured = (url: string): string => url.replace("http://", "https://");

/** A cluster that moves to TLS or back, one member at a time. */
export class TlsMigration {
  readonly cluster: Cluster;
  readonly #pki: Pki;
  readonly #clients: Client[] = [];

  constructor(cluster: Cluster, pki: Pki) {
    this.cluster = cluster;
    this.#pki = pki;
  }

  /** Closes all clients, so that a failed test can end. */
  close(): void {
    for (const client of this.#clients) client.close();
  }

  get urls(): string[] {
    return this.cluster.members.map(({ clientUrl }) => clientUrl);
  }

  /** Uses a client certificate for URLs with TLS. */
  client(urls: readonly string[]): Client {
    const { certificate: cert, key } = this.#pki.client;
    const tls = { ca: this.#pki.trusted, cert, key };
    const client = new Client({ endpoints: urls, tls });
    this.#clients.push(client);
    return client;
  }

  start(
    member: Member,
    phase: Phase,
    advertised: "http" | "https",
    [initialCluster, state]: [string, "new" | "existing"] = [this.cluster.initialCluster, "new"],
  ): void {
    const { clientUrl, peerUrl } = member;
    const both = phase === "both" ? ["--client-allow-plaintext", "--peer-allow-plaintext"] : [];
    // They override the flags that `Member.start` sets, since the last one of a flag counts.
    const moved = [
      `--listen-client-urls=${secured(clientUrl)}`,
      `--advertise-client-urls=${advertised === "https" ? secured(clientUrl) : clientUrl}`,
      `--listen-peer-urls=${secured(peerUrl)}`,
      ...this.#pki.flags,
      ...both,
    ];
    member.start(initialCluster, state, phase === "plaintext" ? STABLE : [...STABLE, ...moved]);
  }

  /** Restarts one member at a time, and waits until it serves. */
  async restartAll(phase: Phase, advertised: "http" | "https"): Promise<void> {
    for (const member of this.cluster.members) {
      await member.stop("SIGTERM");
      this.start(member, phase, advertised);
      await this.awaitServing(member, phase);
    }
  }

  async awaitServing(member: Member, phase: Phase): Promise<void> {
    const url = phase === "plaintext" ? member.clientUrl : secured(member.clientUrl);
    const client = this.client([url]);
    try {
      // A member that is behind forwards the reads of other keys.
      await client.kv.get("health", { timeoutMs: 60_000 });
    } finally {
      client.close();
    }
  }

  /** Changes the scheme of all peer URLs, like an administrator with `member update`. */
  async movePeerUrls(client: Client, scheme: "http:" | "https:"): Promise<void> {
    for (const { id, peerUrls } of await client.cluster.list()) {
      await client.cluster.update(
        id,
        peerUrls.map((url) => url.replace(/^https?:/, scheme)),
      );
    }
  }

  /** The number of connections without TLS from other members to this one. */
  async plaintextLinks({ clientUrl }: Member): Promise<number> {
    const { body } = await this.#pki.get(`${secured(clientUrl)}/metrics`);
    const [, count] = /^quorate_tls_plaintext_connections\{side="peer"\} (\d+)$/m.exec(body) ?? [];
    return Number(count);
  }

  /** Waits until each member has no plaintext connections from others, or at least `each`. */
  async awaitPlaintextLinks(each: number): Promise<void> {
    for (const member of this.cluster.members) {
      await until(`${each} links to ${member.name} without TLS`, 60_000, async () => {
        const count = await this.plaintextLinks(member);
        return each === 0 ? count === 0 : count >= each;
      });
    }
  }
}

/** Prepares members without starting them, and stops them after `body`. */
export async function withTlsMigration(
  members: number,
  body: (migration: TlsMigration) => Promise<void>,
): Promise<void> {
  const folder = mkdtempSync(join(tmpdir(), "quorate-move-"));
  const cluster = await Cluster.prepare({ product: "quorate", members });
  const migration = new TlsMigration(cluster, new Pki(folder));
  let keep = true;
  try {
    await body(migration);
    keep = false;
  } finally {
    migration.close();
    await cluster.stop({ keep });
    if (!keep) rmSync(folder, { recursive: true });
  }
}
