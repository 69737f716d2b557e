/** Who changed a key is known as long as that version is. */
import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { DataDir } from "../../node/replica/storage/data-dir.ts";
import {
  planRebuildRequest,
  writeRebuildRequest,
} from "../../node/replica/storage/rebuild-request.ts";
import { History } from "../../src/api/gen/methods.ts";
import { Client, compare, op } from "../../src/client/client.ts";
import { readHistory } from "../../src/reports/history.ts";
import { Cluster, commandOf, type Member } from "../support/cluster.ts";
import { divert } from "../support/damage.ts";
import { until } from "../support/tools.ts";
import { NO_RELEASED_BUILD, unpackReleasedBuild } from "../support/released-build.ts";
import { STABLE } from "../support/members.ts";
import { PATIENT } from "../support/patient.ts";

const key = Buffer.from("config");

describe("the users of a key's versions", () => {
  let cluster: Cluster;
  let first: Member;
  let second: Member;
  let root: Client;
  let ann: Client;
  const clients: Client[] = [];

  function connect({ endpoint }: Member, name?: string): Client {
    const user = name === undefined ? undefined : { name, password: "pw" };
    const client = new Client({ endpoints: [endpoint], user });
    clients.push(client);
    return client;
  }

  async function authors(client: Client = root): Promise<string[]> {
    return (await readHistory(client, { key })).versions.map(({ by }) => by);
  }

  async function restart(signal: NodeJS.Signals): Promise<void> {
    await first.stop(signal);
    await cluster.bounce(first);
  }

  before(async () => {
    const smallLog = ["--snapshot-catchup-entries=1", "--wal-segment-bytes=4194304"];
    const flags = [...STABLE, "--bcrypt-cost=4", "--corruption-repair", ...smallLog];
    cluster = await Cluster.start({ product: "quorate", members: 1, flags });
    first = cluster.member(0);
    const { auth, kv } = connect(first);
    await kv.put(key, "0");
    await auth.addRole("root");
    for (const name of ["root", "ann"]) {
      await auth.addUser(name, "pw", PATIENT);
      await auth.grantRole(name, "root");
    }
    await auth.enable();
    [root, ann] = [connect(first, "root"), connect(first, "ann")];
  });
  after(async () => {
    for (const client of clients) client.close();
    await cluster.stop();
  });

  it("are known after the log has released their entries", async () => {
    await ann.kv.put(key, "in the first file");
    await root.kv.delete(key);
    // This one changes nothing.
    await ann.kv.delete(key);
    await ann.kv.put(key, "1");
    const wal = join(first.dataDir, "member", "wal");
    const [oldest = ""] = readdirSync(wal).toSorted();
    assert.ok(readFileSync(join(wal, oldest)).includes("in the first file"));
    for (let at = 0; at < 10; at++) await root.kv.put("filler", "x".repeat(1_000_000));
    await restart("SIGTERM");
    await until("the first file is released", 60_000, () => !readdirSync(wal).includes(oldest));
    assert.deepEqual(await authors(), ["ann", "root", "ann", "anonymous"]);
  });

  it("are known after a compaction and a crash", async () => {
    await root.kv.compact((await root.kv.put("filler", "")).revision);
    await root.kv.put(key, "2");
    await ann.kv.put(key, "3");
    await restart("SIGKILL");
    await root.kv.put("filler", "");
    assert.deepEqual(await authors(), ["ann", "root", "ann"]);
  });

  it("are unknown only for the time of a short rollback", { skip: NO_RELEASED_BUILD }, async () => {
    using released = unpackReleasedBuild("743dfa22");
    const other = Buffer.from("other");
    await ann.kv.put(other, "before");
    first.command = released.command;
    await restart("SIGTERM");
    await root.kv.put(other, "during");
    first.command = commandOf("quorate");
    await restart("SIGTERM");
    await ann.kv.put(other, "after");
    const { versions } = await readHistory(root, { key: other });
    assert.deepEqual(
      versions.map(({ by }) => by),
      ["ann", "unknown", "ann"],
    );
  });

  it("come from another member for one that was filled from a snapshot, and so do the times", async () => {
    second = await cluster.prepareMember();
    await root.cluster.add([second.peerUrl]);
    cluster.join(second);
    await second.awaitHealthy();
    const client = connect(second, "root");
    await client.kv.put(key, "4");
    const request = { key, beforeRevision: 0, limit: 0 };
    const own = await client.call(History.list, request, "local");
    assert.deepEqual([own.changes[0]?.author?.user, own.changes[3]?.author], ["root", null]);
    await until("both have published their URLs", 60_000, async () =>
      (await client.cluster.list()).every(({ clientUrls }) => clientUrls.length > 0),
    );
    assert.deepEqual(await authors(client), ["root", "ann", "root", "ann"]);
    const [here, there] = await Promise.all([client, root].map((one) => readHistory(one, { key })));
    assert.equal(here?.versions[3]?.unixMs, there?.versions[3]?.unixMs);
  });

  it("are not those that a member has noted while its data differed", async () => {
    const client = connect(second, "root");
    const change = async (whileStopped: () => unknown): Promise<void> => {
      await second.stop("SIGTERM");
      await whileStopped();
      cluster.join(second);
      await cluster.awaitHealthy();
    };
    await client.kv.put("guard", "a");
    await change(() => divert(second.dataDir, "guard"));
    // Only the first member makes a revision of this, so the second one gives the next writes other revisions.
    await root.kv
      .txn()
      .if(compare.value("guard", "=", "a"))
      .do(op.put("filler", ""))
      .commit();
    await ann.kv.put("shifted", "");
    const { revision } = await root.kv.put("filler", "");
    assert.equal((await client.kv.put("filler", "")).revision, revision);
    const request = planRebuildRequest(null, { reason: "its data differs", log: false, avoid: [] });
    await change(() => writeRebuildRequest(new DataDir(second.dataDir, null), request));
    const { versions } = await readHistory(client, { key: Buffer.from("shifted") });
    assert.deepEqual(
      versions.map(({ by }) => by),
      ["ann"],
    );
  });

  it("are unknown while the only member that knows them is down", async () => {
    const client = connect(second, "root");
    await client.kv.get(key);
    await first.stop("SIGKILL");
    const { versions, gaps } = await readHistory(client, { key });
    assert.equal(versions[3]?.by, "unknown");
    assert.match(gaps.join(), /No member that answered knows who made \w+ of these changes/);
  });
});
