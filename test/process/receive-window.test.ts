/** How much a member sends to a client before it waits for an answer, which limits the rate over a long distance. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { connect, createServer } from "node:net";
import { join } from "node:path";
import { after, before, it } from "node:test";
import { Client } from "../../src/client/client.ts";
import { Cluster } from "../support/cluster.ts";
import { succeeds } from "../support/command-io.ts";
import { putMany, withClient } from "../support/members.ts";

const [KIB, ROUND_TRIP_MS] = [1024, 200];
let cluster: Cluster;

before(async () => {
  cluster = await Cluster.start({ product: "quorate", members: 1 });
  await withClient(cluster.member(0), (client) => putMany(client, "k", 40, 100_000));
});
after(() => cluster.stop());

/** Passes on the client's bytes once in each round trip. Returns the most that the member has sent between two such moments. */
async function mostInOneTrip(
  use: (endpoint: string) => Promise<unknown>,
  of = cluster,
): Promise<number> {
  let most = 0;
  const proxy = createServer({ noDelay: true }, (client) => {
    const member = connect(Number(new URL(of.member(0).clientUrl).port), "127.0.0.1");
    let bytes = 0;
    member.on("data", ({ length }) => (most = Math.max(most, (bytes += length)))).pipe(client);
    const trips = setInterval(() => {
      const sent = client.read();
      if (sent === null) return;
      bytes = 0;
      member.write(sent);
    }, ROUND_TRIP_MS);
    member.on("error", () => {}).on("close", () => clearInterval(trips));
    client.on("error", () => {}).on("close", () => member.destroy());
  });
  await once(proxy.listen(0, "127.0.0.1").unref(), "listening");
  await use(`127.0.0.1:${proxy.address().port}`).finally(() => proxy.close());
  return most;
}

function mostOfList(receiveWindowBytes?: number): Promise<number> {
  return mostInOneTrip(async (endpoint) => {
    const timeouts = { timeoutMs: 120_000, attemptTimeoutMs: 120_000 };
    await using client = new Client({ endpoints: [endpoint], receiveWindowBytes, ...timeouts });
    assert.equal((await client.kv.range({ prefix: "k" }, { limit: 8 })).rows.length, 8);
  });
}

it("the library keeps HTTP/2's window, unless receiveWindowBytes is set", async () => {
  assert.ok((await mostOfList()) < 200 * KIB);
  assert.ok((await mostOfList(1024 * KIB)) > 200 * KIB);
});

it("the library rejects a window that HTTP/2 cannot have", () => {
  for (const receiveWindowBytes of [0, 65_534, 2 ** 31, 100_000.5, "1MiB"])
    assert.throws(
      () => new Client({ endpoints: ["127.0.0.1:1"], receiveWindowBytes }),
      /receiveWindowBytes .*from 65535 to 2147483647/,
    );
});

for (const save of [
  ["snapshot", "save"],
  ["ctl", "snapshot", "save"],
])
  it(`${save.join(" ")} uses a large window`, async () => {
    const path = join(cluster.folder, `${save[0]}.db`);
    const most = await mostInOneTrip((to) => succeeds(...save, path, `--endpoints=${to}`));
    assert.ok(most > 200 * KIB, `${most} bytes`);
  });

it("snapshot save --keep-log keeps the small window, so that its renewals are not delayed", async () => {
  await using small = await Cluster.start({ product: "quorate", members: 1 });
  await withClient(small.member(0), (client) => putMany(client, "k", 6, 100_000));
  const save = ["snapshot", "save", join(small.folder, "seed.db"), "--keep-log=1m"];
  const most = await mostInOneTrip((to) => succeeds(...save, `--endpoints=${to}`), small);
  assert.ok(most < 200 * KIB, `${most} bytes`);
});
