/** Addresses mean what they mean to etcd. Each test makes the same claims about both products. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { Client } from "../../src/client/client.ts";
import { Cluster, freePorts } from "../support/cluster.ts";
import { until } from "../support/tools.ts";
import { awaitHealthyAt } from "./support/listeners.ts";

const WAIT_MS = 30_000;
/** Each peer URL with its text in the member list, or with null if it is rejected. */
const ADDED: readonly (readonly [string, string | null])[] = [
  ["HTTP://LocalHost:PORT", "http://LocalHost:PORT"],
  [" http://127.0.0.1:0PORT ", "http://127.0.0.1:0PORT"],
  ["http://[0:0::01]:PORT", "http://[0:0::01]:PORT"],
  ["http://localhost:PORT/", null],
  ["http://localhost:PORT/path", null],
  ["http://localhost", null],
  ["http://localhost:port", null],
  ["http:localhost:PORT", null],
  ["http://local host:PORT", null],
  ["http://local]host:PORT", null],
  ["http://::1:PORT", null],
  ["http://[127.0.0.1]:PORT", null],
  ["http://[::1%lo]:PORT", null],
  ["localhost:PORT", null],
  ["ftp://localhost:PORT", null],
];

const capitals = (url: string): string => url.replace("127.0.0.1", "LocalHost");

for (const product of ["etcd", "quorate"] as const) {
  describe(product, () => {
    it("reads and lists URLs by Go's rules, and lets a member join under another spelling", async () => {
      const cluster = await Cluster.prepare({ product, members: 1 });
      await cluster.use(async () => {
        const first = cluster.member(0);
        first.start(`m0=${capitals(first.peerUrl)}`, "new", [
          `--initial-advertise-peer-urls=${capitals(first.peerUrl)}`,
          "--advertise-client-urls=http://kv.1:2379,HTTP://Kv-0:2379,http://10.0.0.1:2379",
          "--strict-reconfig-check=false",
        ]);
        await first.awaitHealthy();
        await using client = new Client({ endpoints: [first.endpoint] });
        const [listed] = await client.cluster.list();
        const sorted = ["http://10.0.0.1:2379", "http://Kv-0:2379", "http://kv.1:2379"];
        assert.deepEqual(listed?.clientUrls, sorted);

        const add = (url: string) => client.cluster.add([url], { learner: true });
        const [port] = await freePorts(1);
        for (const [given, expected] of ADDED) {
          const adding = add(given.replace("PORT", `${port}`));
          if (expected === null) await assert.rejects(adding, /URLs are invalid/, given);
          else {
            const { id, peerUrls } = await adding;
            assert.deepEqual(peerUrls, [expected.replace("PORT", `${port}`)]);
            await client.cluster.remove(id);
          }
        }
        await assert.rejects(add(capitals(first.peerUrl)), /Peer URLs already exists/);

        // One joins by the text that was added, and the next by the address of that name.
        for (const spell of [capitals, String]) {
          const next = await cluster.prepareMember();
          const { id } = await add(capitals(next.peerUrl));
          await assert.rejects(
            client.cluster.update(id, [capitals(first.peerUrl)]),
            /already exists/,
          );
          const own = spell(next.peerUrl);
          next.start(`m0=${capitals(first.peerUrl)},${next.name}=${own}`, "existing", [
            `--initial-advertise-peer-urls=${own}`,
          ]);
          await until(`${next.name} has joined`, WAIT_MS, async () => {
            assert.ok(next.running, next.logTail());
            return (await client.cluster.list()).some(({ name }) => name === next.name);
          });
          await client.cluster.remove(id);
        }
      });
    });

    it("listens on all addresses and on one of them with --socket-reuse-port", async () => {
      const cluster = await Cluster.prepare({ product, members: 1 });
      await cluster.use(async () => {
        const member = cluster.member(0);
        const both = (url: string): string => `${url.replace("127.0.0.1", "0.0.0.0")},${url}`;
        const metrics = `http://127.0.0.1:${(await freePorts(1)).join()}`;
        member.start(cluster.initialCluster, "new", [
          "--socket-reuse-port",
          `--listen-client-urls=${both(member.clientUrl)}`,
          `--listen-peer-urls=${both(member.peerUrl)}`,
          `--listen-metrics-urls=${both(metrics)}`,
        ]);
        await member.awaitHealthy();
        // The metrics URLs report a healthy member only after all client URLs are open.
        await awaitHealthyAt(metrics);
        for (const url of [member.clientUrl, metrics]) {
          for (const host of ["127.0.0.1", "127.0.0.2"])
            assert.ok((await fetch(`${url.replace("127.0.0.1", host)}/health`)).ok, host);
        }
      });
    });
  });
}
