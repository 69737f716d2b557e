/** Members close the connections of certificates that have lost their trust, and keep serving everyone else. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { connect as connectHttp2 } from "node:http2";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, it } from "node:test";
import { connect } from "node:tls";
import { WebSocket } from "ws";
import { Peer } from "../../src/api/gen/methods.ts";
import { type Fields, MemberClient } from "../support/client.ts";
import { Cluster, freePorts, type Member } from "../support/cluster.ts";
import { issueRevocationList } from "../../src/x509/revocation-list.ts";
import { issue, newAuthority, Pki } from "../support/tls.ts";
import { until } from "../support/tools.ts";

const WAIT_MS = 90_000;
const WRITERS_EACH = 4;

let pki: Pki;
beforeEach(() => (pki = new Pki(mkdtempSync(join(tmpdir(), "quorate-withdrawn-")))));
afterEach(() => rmSync(pki.folder, { recursive: true }));

/** Writes, reads, watches, and renews a lease at one member. Repeats nothing, and records every failure. */
class Load {
  readonly failures: string[] = [];
  puts = 0;
  events = 0;
  renewals = 0;
  readonly #client: MemberClient;
  readonly #key: Buffer;
  #loops: Promise<void>[] = [];
  #isStopped = false;

  constructor(member: Member) {
    this.#client = new MemberClient(member.endpoint, pki.channel());
    this.#key = Buffer.from(member.name);
  }

  async start(): Promise<void> {
    const [client, key] = [this.#client, this.#key];
    const onError = (error: Error): void => void this.failures.push(String(error));
    const watch = client.open("Watch/Watch").on("error", onError);
    watch.write({ createRequest: { key } });
    await once(watch, "data");
    watch.on("data", ({ events }: Fields) => (this.events += (events as unknown[]).length));
    const { ID } = await client.call("Lease/LeaseGrant", { TTL: 600 });
    const lease = client.open("Lease/LeaseKeepAlive").on("error", onError);
    const put = async (): Promise<void> => {
      await client.call("KV/Put", { key });
      this.puts++;
    };
    const renew = async (): Promise<void> => {
      lease.write({ ID });
      const [{ TTL }] = (await once(lease, "data")) as [Fields];
      assert.equal(TTL, "600");
      this.renewals++;
    };
    const read = (): Promise<unknown> => client.call("KV/Range", { key });
    const calls = [...Array.from({ length: WRITERS_EACH }, () => put), read, renew];
    this.#loops = calls.map(async (call) => {
      try {
        while (!this.#isStopped) await call();
      } catch (error) {
        onError(error as Error);
      }
    });
  }

  async term(): Promise<unknown> {
    return (await this.#client.call("Maintenance/Status", {}))["raftTerm"];
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await Promise.all(this.#loops);
  }

  close(): void {
    this.#isStopped = true;
    this.#client.close();
  }
}

/** Changes the peer files, and waits until every member has loaded them. */
async function changePeerFiles({ members }: Cluster, change: () => void): Promise<void> {
  const reloadsOf = (member: Member): number => member.timesLogged('"use":"peer-cert-file"');
  const before = members.map(reloadsOf);
  change();
  await until("the reloads", WAIT_MS, () =>
    members.every((member, at) => reloadsOf(member) > (before[at] ?? 0)),
  );
}

/** Opens a Raft stream with the first peer certificate, and keeps it open despite a GOAWAY. */
async function holdStream({ peerUrl }: Member): Promise<{ readonly destroyed: boolean }> {
  const { certificate: cert, key } = pki.peer;
  const session = connectHttp2(peerUrl, { ca: pki.trusted, cert, key }).on("error", () => {});
  const headers = { ":method": "POST", "content-type": "application/grpc", te: "trailers" };
  const stream = session.request({ ...headers, ":path": Peer.stream.path });
  stream.on("error", () => {}).resume();
  await once(session, "remoteSettings");
  return stream;
}

describe("three members whose peer CA is replaced", () => {
  it("shut out the old certificates, without a failed request or an election", async () => {
    const [old, next] = [pki.trusted, newAuthority("next")];
    pki.replace("peer-ca.pem", old);
    const flagsOf = (): string[] => [`--peer-trusted-ca-file=${pki.path("peer-ca.pem")}`];
    const cluster = await Cluster.start({ product: "quorate", members: 3, tls: pki, flagsOf });
    await cluster.use(async ({ members }) => {
      const loads = members.map((member) => new Load(member));
      const progress = async (): Promise<void> => {
        for (const load of loads) {
          const { puts, renewals, failures } = load;
          const hasAdvanced = (): boolean => load.puts > puts + 20 && load.renewals > renewals + 2;
          await until("more requests", WAIT_MS, () => failures.length > 0 || hasAdvanced());
          assert.deepEqual(failures, []);
        }
      };
      try {
        await Promise.all(loads.map((load) => load.start()));
        await progress();
        const terms = await Promise.all(loads.map((load) => load.term()));
        const held = await Promise.all(members.map(holdStream));
        await changePeerFiles(cluster, () => pki.replace("peer-ca.pem", old + next.certificate));
        const names = ["127.0.0.1"];
        const pair = issue(next, { commonName: "peer", names, uses: ["server", "client"] });
        await changePeerFiles(cluster, () => pki.write("peer", pair));
        assert.ok(held.every(({ destroyed }) => !destroyed));
        await changePeerFiles(cluster, () => pki.replace("peer-ca.pem", next.certificate));
        await until("the old streams end", WAIT_MS, () => held.every(({ destroyed }) => destroyed));
        await progress();
        for (const load of loads) await load.stop();
        assert.deepEqual(
          loads.flatMap(({ failures }) => failures),
          [],
        );
        await until("all events", WAIT_MS, () =>
          loads.every(({ events, puts }) => events === puts),
        );
        assert.deepEqual(await Promise.all(loads.map((load) => load.term())), terms);
        for (const member of members) assert.ok(member.timesLogged("no longer trusted") >= 1);
      } finally {
        for (const load of loads) load.close();
      }
    });
  });
});

describe("a member whose revocation list gets a client's certificate", () => {
  it("ends its streams and connections on every port", async () => {
    const revoke = (...serials: readonly bigint[]): void => {
      const [now, later] = [new Date(), new Date(Date.now() + 3_600_000)];
      pki.replace("crl", issueRevocationList(pki.authority, serials, 1n, now, later));
    };
    revoke();
    const [metricsPort = 0] = await freePorts(1);
    const flags = [
      `--client-crl-file=${pki.path("crl")}`,
      `--listen-metrics-urls=https://127.0.0.1:${metricsPort}`,
    ];
    const options = { product: "quorate", members: 1, tls: pki, httpApart: true, flags } as const;
    await (
      await Cluster.start(options)
    ).use(async (cluster) => {
      const member = cluster.member(0);
      const tls = { ca: pki.trusted, cert: pki.client.certificate, key: pki.client.key };
      const open = new Set<string>();
      const client = new MemberClient(member.endpoint, pki.channel());
      const requests = {
        "Watch/Watch": { createRequest: { key: "YQ==" } },
        "Lease/LeaseKeepAlive": { ID: 1 },
      };
      for (const [name, request] of Object.entries(requests)) {
        const stream = client.open(name).on("error", () => open.delete(name));
        stream.write(request);
        await once(stream, "data");
        open.add(name);
      }
      const webSocket = new WebSocket(`${member.httpUrl.replace("https", "wss")}/v3/watch`, tls);
      webSocket.on("error", () => {}).on("close", () => open.delete("WebSocket"));
      await once(webSocket, "open");
      open.add("WebSocket");
      const ports = { http: Number(new URL(member.httpUrl).port), metrics: metricsPort };
      for (const [name, port] of Object.entries(ports)) {
        const socket = connect({ ...tls, host: "127.0.0.1", port }).on("error", () => {});
        socket.on("close", () => open.delete(name));
        socket.write("GET /health HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n");
        await once(socket.resume(), "data");
        open.add(name);
      }
      assert.equal(open.size, 5);
      revoke(pki.client.serial);
      await until("every connection ends", WAIT_MS, () => open.size === 0);
      client.close();
      await until("the log", WAIT_MS, () => member.timesLogged("closing a TLS connection") >= 4);
    });
  });
});
