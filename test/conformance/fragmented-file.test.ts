/** A restore reuses the memory of pages. That must hold up for a file of etcd, whose pages are in no order. */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { open } from "node:fs/promises";
import { join } from "node:path";
import { it } from "node:test";
import { sourceOf } from "../../src/etcd-files/file-bytes.ts";
import { EtcdFile } from "../../src/etcd-files/import.ts";
import { Prng } from "../../src/base/prng.ts";
import { type Client, op } from "../../src/client/client.ts";
import { Cluster } from "../support/cluster.ts";
import { clientOf } from "../support/following.ts";
import { SEED } from "../support/seed.ts";
import { succeeds } from "../support/command-io.ts";

/** Overwrites and compacts, so that new pages fill the holes. The file is several times as large as the reader's cache. */
async function fragment(client: Client): Promise<void> {
  const random = new Prng(SEED);
  const sizes = [20, 20, 300, 300, 3_000, 3_000, 9_000, 40_000];
  for (let round = 1; round <= 100; round++) {
    const puts = Array.from({ length: 60 }, (_, at) =>
      op.put(`${at}-${random.bits() % 60}`, randomBytes(sizes[random.bits() % sizes.length] ?? 0)),
    );
    // Larger than a block of the reader's cache.
    const large = op.put(`large${round % 7}`, randomBytes(300_000));
    const { revision } = await client.kv
      .txn()
      .do(...puts, large)
      .commit();
    if (round % 15 === 0) await client.kv.compact(revision, { physical: true });
  }
}

/** Also returns how many reads went back in the file, and how many into used memory. */
async function recordsOf(path: string, isLent: boolean) {
  await using handle = await open(path);
  const file = sourceOf(handle, (await handle.stat()).size);
  const reads = { last: 0, backward: 0, reused: 0 };
  const read: typeof file.read = (offset, length, spare) => {
    if (offset < reads.last) reads.backward++;
    if (spare !== undefined) reads.reused++;
    reads.last = offset;
    return file.read(offset, length, spare);
  };
  const reading = await (await EtcdFile.open({ size: file.size, read })).read(null, isLent);
  const records: Buffer[] = [];
  for await (const some of reading.records())
    for (const { recordKey, payload } of some) records.push(Buffer.concat([recordKey, payload]));
  return { records, facts: reading.facts(), ...reads };
}

it("a fragmented snapshot of etcd gives the same records with lent pages, and is restored exactly", async () => {
  const cluster = await Cluster.start({ product: "etcd", members: 1 });
  await cluster.use(async ({ folder, endpoints }) => {
    await using client = clientOf(cluster);
    await fragment(client);
    const [file, dataDir] = [join(folder, "snapshot.db"), `--data-dir=${join(folder, "restored")}`];
    await succeeds("snapshot", "save", file, `--endpoints=${endpoints}`);

    const [kept, lent] = [await recordsOf(file, false), await recordsOf(file, true)];
    assert.ok(lent.backward > 10 && lent.reused > 100, `${lent.backward}, ${lent.reused}`);
    assert.deepEqual([lent.records.length, lent.facts], [kept.records.length, kept.facts]);
    assert.ok(Buffer.concat(lent.records).equals(Buffer.concat(kept.records)));

    await succeeds("snapshot", "restore", file, dataDir, "--keep-revision");
    const restored = JSON.parse(await succeeds("hashkv", dataDir, "--output=json")) as {
      hash: number;
    };
    assert.equal(restored.hash, (await client.maintenance.hashKv()).hash);
  });
});
