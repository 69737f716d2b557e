/** The stream that a client's locks, candidates, and registrations share, with one member of each product. */
import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { Client } from "../../src/client/client.ts";
import { Cluster } from "../support/cluster.ts";
import { scrape, valueOf } from "../support/scrape.ts";
import { until } from "../support/tools.ts";

/** No lease expires and no call times out, however busy the machine is. */
const LONG = { ttl: 600 };
const PATIENT = { timeoutMs: 120_000, attemptTimeoutMs: 60_000 };
const ROOT_USER = { name: "root", password: "secret" };

for (const product of ["quorate", "etcd"] as const)
  describe(product, () => {
    let cluster: Cluster;

    function connect(options = {}): Client {
      return new Client({ endpoints: [cluster.member(0).endpoint], ...PATIENT, ...options });
    }

    async function gauge(name: string): Promise<number> {
      const metrics = await scrape(cluster.member(0).clientUrl);
      return valueOf(metrics.get(`etcd_debugging_mvcc_${name}_total`));
    }

    async function watching(watchers: number, streams: number): Promise<void> {
      await until(`${watchers} watchers are on ${streams} streams`, 30_000, async () => {
        return (await gauge("watcher")) === watchers && (await gauge("watch_stream")) === streams;
      });
    }

    before(async () => {
      cluster = await Cluster.start({ product, members: 1 });
    });
    after(() => cluster.stop());

    it("has one stream, tells each watch only of its own key, and leaves nothing open", async () => {
      await using client = connect();
      const locks = await Promise.all(["a", "b", "c"].map((name) => client.lock(name, LONG)));
      const registration = await client.register("web", "here", LONG);
      const campaign = client.election("a", LONG).campaign("next");
      await watching(6, 1);
      await client.kv.delete(locks[1].key);
      await watching(5, 1);
      assert.deepEqual(
        locks.map(({ lost }) => lost.aborted),
        [false, true, false],
      );
      await Promise.all(locks.map((lock) => lock.unlock()));
      await (await campaign).resign();
      await registration.unregister();
      await watching(0, 0);
    });

    it("tells a holder of its loss while another watch of the client is not read", async () => {
      await using client = connect();
      const lock = await client.lock("door", LONG);
      await client.watch("large").started;
      for (let at = 0; at < 100; at++) await client.kv.put("large", Buffer.alloc(20_000));
      await client.kv.delete(lock.key);
      await until("the holder is told", 30_000, () => lock.lost.aborted);
    });

    it("replaces a stream whose token is no longer accepted, and loses no lock", async () => {
      await using client = connect({ user: ROOT_USER });
      const first = await client.lock("first", LONG);
      await watching(1, 1);
      await client.auth.addUser(ROOT_USER.name, ROOT_USER.password);
      await client.auth.addRole("root");
      await client.auth.grantRole(ROOT_USER.name, "root");
      await client.auth.enable();
      const second = await client.lock("second", LONG);
      await watching(2, 1);
      await client.auth.changePassword(ROOT_USER.name, ROOT_USER.password);
      const third = await client.lock("third", LONG);
      await watching(3, 1);
      assert.ok([first, second, third].every(({ lost }) => !lost.aborted));
    });
  });
