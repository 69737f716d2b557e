// @needs s3
/**
 * An archive in a real S3 server, while members, archiver and server are killed under load. MOMENTS=50 RESTORED=50 restores each
 * of fifty revisions.
 */
import assert from "node:assert/strict";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { Client } from "../../src/client/client.ts";
import { Prng } from "../../src/base/prng.ts";
import { Cluster, freePorts } from "../support/cluster.ts";
import { scrape } from "../support/scrape.ts";
import { until } from "../support/tools.ts";
import { awaitLeader, STABLE } from "../support/members.ts";
import { Archiver, currentMoment, type Moment } from "../support/archiver.ts";
import { S3Server } from "./support/s3.ts";
import { s3Arguments } from "./support/transfer.ts";
import { SEED } from "../support/seed.ts";
import { recordTiming } from "../support/timings.ts";

/** Revisions at which the cluster is hashed, and of which some are restored. */
const MOMENTS = Number(process.env["MOMENTS"] ?? 20);
const RESTORED = Number(process.env["RESTORED"] ?? 4);
const WRITERS = 8;

describe("an archive in a bucket", { timeout: 240_000 + 15_000 * RESTORED }, () => {
  let cluster: Cluster;
  let server: S3Server;
  let client: Client;
  let archive: Archiver;
  let archiverPort: number;

  before(async () => {
    [archiverPort = 0] = await freePorts(1);
    server = await S3Server.start();
    cluster = await Cluster.start({ product: "quorate", members: 3, flags: STABLE });
    const endpoints = cluster.members.map(({ endpoint }) => endpoint);
    client = new Client({ endpoints, timeoutMs: 60_000 });
    archive = new Archiver(cluster, s3Arguments(server.settings, join(cluster.folder, "ca.pem")));
  });
  after(async () => {
    client.close();
    await archive.stop();
    await cluster.stop();
    await server.stop();
  });

  /** By how many seconds the archive lags; null while the archiver is dead. */
  async function lag(): Promise<number | null> {
    const metrics = await scrape(`http://127.0.0.1:${archiverPort}`).catch(() => null);
    return metrics?.get("quorate_archive_lag_seconds")?.samples[0]?.value ?? null;
  }

  /** Puts, deletes, leases and compactions, until `isOver`. */
  async function write(seed: number, isOver: () => boolean): Promise<void> {
    const random = new Prng(seed);
    while (!isOver()) {
      const key = `k${random.between(0, 500)}`;
      const choice = random.between(0, 20);
      const work =
        choice === 0
          ? client.kv.delete({ prefix: key })
          : choice === 1
            ? client.leases.grant(600).then(({ id }) => client.kv.put(key, "leased", { lease: id }))
            : client.kv.put(key, Buffer.alloc(random.between(0, 500), choice));
      await work.catch((error: unknown) => assert.match(String(error), /ClientError/));
    }
  }

  it("has every revision, whoever was killed", async () => {
    const random = new Prng(SEED);
    let isOver = false;
    const writing = Array.from({ length: WRITERS }, (_, seed) => write(seed, () => isOver));
    archive.launch(archiverPort);
    await archive.untilRestorable();
    const moments: Moment[] = [];
    const lags: number[] = [];
    const faults = new Map<number, () => Promise<void>>([
      [3, () => archive.stop()],
      [5, () => Promise.resolve(void archive.launch(archiverPort))],
      [7, () => server.kill()],
      [
        9,
        async () => {
          const leader = await awaitLeader(cluster);
          await leader.stop("SIGKILL");
          cluster.restart(leader);
        },
      ],
      [12, () => Promise.resolve(server.restart())],
      [15, async () => client.kv.compact((moments[10]?.revision ?? 1) - 1)],
    ]);
    for (let at = 0; at < MOMENTS; at++) {
      await faults.get(at)?.();
      moments.push(await currentMoment(client));
      lags.push((await lag()) ?? 0);
      await new Promise((resolve) => setTimeout(resolve, 200));
    }
    isOver = true;
    await Promise.all(writing);
    assert.ok(
      lags.some((seconds) => seconds > 0),
      lags.join(),
    );
    recordTiming("archive lag while its store is away", Math.max(...lags) * 1_000);
    const { revision: last } = await client.kv.range("k");
    let status: Record<string, unknown> = {};
    await until("everything is archived", 120_000, async () => {
      status = await archive.tryResult("status");
      return Number(status["revision"]) >= last;
    });
    assert.deepEqual(status["gaps"], []);
    for (let count = 0; count < RESTORED; count++) {
      const [moment] = moments.splice(random.between(0, moments.length), 1);
      if (moment !== undefined)
        await archive.compare(moment, join(cluster.folder, `restored-${count}`));
    }
  });
});
