/** Members with mutual TLS, and the replacement of all certificates while they serve. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, it } from "node:test";

import { Client } from "../../src/client/client.ts";
import { MemberClient } from "../support/client.ts";
import { Cluster, commandOf, type Member } from "../support/cluster.ts";
import { newAuthority, Pki, printed } from "../support/tls.ts";
import { until } from "../support/tools.ts";
import { STABLE } from "../support/members.ts";

/** Sends requests to all members, over persistent and over new connections, and records every failure. */
class Load {
  readonly failures: string[] = [];
  puts = 0;
  handshakes = 0;
  readonly #loops: Promise<void>[];
  #stopped = false;

  constructor(cluster: Cluster, pki: Pki) {
    this.#loops = cluster.members.flatMap((member) => [
      this.#keepPutting(member, pki),
      this.#keepConnecting(member, pki),
    ]);
  }

  /** The client loads each new certificate, because members close the connections of a removed CA. */
  async #keepPutting(member: Member, pki: Pki): Promise<void> {
    const tlsNow = () => ({ ca: pki.trusted, cert: pki.client.certificate, key: pki.client.key });
    let loaded = pki.client;
    const client = new Client({
      endpoints: [member.clientUrl],
      tls: tlsNow(),
      timeoutMs: 60_000,
      attemptTimeoutMs: 60_000,
    });
    for (let at = 0; !this.#stopped; at++) {
      if (loaded !== pki.client) client.reloadTls(tlsNow());
      loaded = pki.client;
      await this.#attempt(async () => {
        await client.kv.put(`${member.name}-${at}`, "v");
        this.puts++;
      });
      await new Promise((resolve) => setTimeout(resolve, 2));
    }
    client.close();
  }

  async #keepConnecting(member: Member, pki: Pki): Promise<void> {
    while (!this.#stopped) {
      await this.#attempt(async () => {
        const { body } = await pki.get(`${member.clientUrl}/health?serializable=true`);
        assert.match(body, /"health":"true"/);
        this.handshakes++;
      });
      await new Promise((resolve) => setTimeout(resolve, 5));
    }
  }

  async #attempt(body: () => Promise<void>): Promise<void> {
    try {
      await body();
    } catch (error) {
      this.failures.push(String(error));
      await new Promise((resolve) => setTimeout(resolve, 50));
    }
  }

  async stop(): Promise<void> {
    this.#stopped = true;
    await Promise.all(this.#loops);
  }
}

/** Waits until every member uses the certificate `pki.server` for new connections. */
async function awaitSerial(cluster: Cluster, pki: Pki): Promise<void> {
  for (const member of cluster.members) {
    await until(`${member.name} shows its new certificate`, 30_000, async () => {
      const { serial } = await pki.get(`${member.clientUrl}/version`);
      return serial === printed(pki.server.serial);
    });
  }
}

/** Waits until each member has reloaded the files for clients and for peers at least so many times. */
async function awaitReloads(cluster: Cluster, pki: Pki, atLeast: number): Promise<void> {
  for (const member of cluster.members) {
    await until(`${member.name} has read its files ${atLeast} times`, 30_000, async () => {
      const { body } = await pki.get(`${member.clientUrl}/metrics`);
      const counts = [...body.matchAll(/^quorate_tls_reloads_total\{side="\w+"\} (\d+)$/gm)];
      return counts.length === 2 && counts.every((match) => Number(match[1]) >= atLeast);
    });
  }
}

describe("a member with a certificate that does not match its key", () => {
  it("exits with 1 and one line that names the file and the reason, and creates no data directory", () => {
    const folder = mkdtempSync(join(tmpdir(), "quorate-tls-"));
    try {
      const pki = new Pki(folder);
      const dataDir = join(folder, "data");
      const [program = "", ...first] = commandOf("quorate");
      const { status, stderr } = spawnSync(
        program,
        [
          ...first,
          `--data-dir=${dataDir}`,
          "--listen-client-urls=https://127.0.0.1:1",
          "--advertise-client-urls=https://127.0.0.1:1",
          `--cert-file=${pki.path("server.pem")}`,
          `--key-file=${pki.path("peer.key")}`,
        ],
        { encoding: "utf8", timeout: 20_000, cwd: folder },
      );
      assert.equal(status, 1);
      const lines = stderr.split("\n").filter((line) => line.startsWith("quorate: "));
      const [line = ""] = lines;
      assert.equal(lines.length, 1);
      assert.match(line, /--key-file=\S+peer.key does not match the certificate in \S+server.pem/);
      assert.ok(!existsSync(dataDir));
    } finally {
      rmSync(folder, { recursive: true });
    }
  });
});

describe("three members with mutual TLS", () => {
  it("serve without a failed request while all certificates and the certificate authority are replaced", async () => {
    const folder = mkdtempSync(join(tmpdir(), "quorate-tls-"));
    const pki = new Pki(folder);
    const cluster = await Cluster.start({
      product: "quorate",
      members: 3,
      flags: STABLE,
      tls: pki,
    });
    const load = new Load(cluster, pki);
    let keep = true;
    try {
      // New certificates from the same authority.
      pki.renew();
      await awaitSerial(cluster, pki);
      await awaitReloads(cluster, pki, 1);
      // Then another authority. In between, a bundle trusts both.
      const next = newAuthority("next root");
      const trustedBefore = pki.trusted;
      pki.writeTrusted(`${trustedBefore}${next.certificate}`);
      await awaitReloads(cluster, pki, 2);
      pki.authority = next;
      pki.renew();
      await awaitSerial(cluster, pki);
      await awaitReloads(cluster, pki, 3);
      pki.writeTrusted(next.certificate);
      await awaitReloads(cluster, pki, 4);
      const { puts } = load;
      await until("the load goes on", 30_000, () => load.puts > puts + 20);
      await load.stop();
      assert.deepEqual(load.failures, []);
      assert.ok(load.handshakes > 20, `${load.handshakes} handshakes`);
      // After a restart, the member connects to its peers with the new files. None of them trusts the old authority.
      const member = cluster.member(0);
      await member.stop("SIGTERM");
      cluster.restart(member);
      await member.awaitHealthy();
      const client = new MemberClient(member.endpoint, pki.channel());
      await client.call("KV/Put", { key: Buffer.from("after"), value: Buffer.from("v") });
      client.close();
      keep = false;
    } finally {
      await load.stop();
      await cluster.stop({ keep });
      if (!keep) rmSync(folder, { recursive: true });
    }
  });
});
