/**
 * Restores an archive to random seconds of a long load, and compares it with what was acknowledged then. The load lasts for
 * `LOAD_MINUTES`, a quarter by default.
 */
import assert from "node:assert/strict";
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { Prng } from "../../src/base/prng.ts";
import { STABLE } from "../support/members.ts";
import { Cluster, commandOf, OPERATOR } from "../support/cluster.ts";
import { clientOf } from "../support/following.ts";
import { run, Running, until } from "../support/tools.ts";
import { SEED } from "../support/seed.ts";

const LOAD_MS = Number(process.env["LOAD_MINUTES"] ?? 0.25) * 60_000;
const MOMENTS = 3;
const WRITERS = 8;
/** Between two writes of a writer. */
const PAUSE_MS = 20;
const KEYS = 5_000;

/** An acknowledged write. */
interface Write {
  readonly revision: number;
  readonly sentMs: number;
  readonly acknowledgedMs: number;
}

describe("an archive", { timeout: LOAD_MS + 600_000 }, () => {
  it("has the state of each second", async (context) => {
    const seed = SEED;
    const random = new Prng(seed);
    const cluster = await Cluster.start({ product: "quorate", members: 3, flags: STABLE });
    const store = join(cluster.folder, "store");
    mkdirSync(store);
    const archive = (name: string, ...flags: readonly string[]): readonly string[] => {
      const which = ["--store=claim", `--claim-root=${store}`, "--cluster=kv"];
      return [process.execPath, OPERATOR, "archive", name, ...which, ...flags];
    };
    const endpoints = cluster.members.map(({ clientUrl }) => clientUrl).join(",");
    const flags = [`--endpoints=${endpoints}`, "--port=0"];
    const archiver = new Running(archive("run", ...flags), { timeoutMs: LOAD_MS + 500_000 });
    await using client = clientOf(cluster);
    try {
      // The archive begins with the first snapshot.
      await awaitArchived(archive("status"), (await client.kv.put("first", "")).revision);
      const beganMs = Date.now();
      const writes: Write[] = [];
      const writer = async (number: number): Promise<void> => {
        const keys = new Prng(seed + number);
        while (Date.now() < beganMs + LOAD_MS) {
          const key = `k${keys.between(0, KEYS)}`;
          const sentMs = Date.now();
          const { revision } = await client.kv.put(key, `${sentMs}`.repeat(keys.between(0, 20)));
          writes.push({ revision, sentMs, acknowledgedMs: Date.now() });
          await sleep(PAUSE_MS);
        }
      };
      await Promise.all(Array.from({ length: WRITERS }, (_, number) => writer(number)));
      const last = Math.max(...writes.slice(-WRITERS).map(({ revision }) => revision));
      await awaitArchived(archive("status"), last);
      for (let count = 0; count < MOMENTS; count++) {
        const timeMs = random.between(beganMs + 1_000, beganMs + LOAD_MS);
        const time = new Date(timeMs).toISOString();
        const folder = join(cluster.folder, `restored-${count}`);
        mkdirSync(folder);
        const target = `--to-time=${time.replace("T", " ").replace("Z", " UTC")}`;
        const fetched = await run(archive("fetch", `--dir=${join(folder, "archive")}`, target));
        assert.equal(fetched.code, 0, fetched.stdout + fetched.stderr);
        assert.ok(fetched.stderr.includes(` '${target}' `), fetched.stderr);
        const { base, log } = JSON.parse(fetched.stdout) as { base: string; log: string };
        const data = `--data-dir=${join(folder, "data")}`;
        await quorate("snapshot", "restore", base, `--log=${log}`, target, data, "--keep-revision");
        const { hash, hashRevision: revision } = await quorate("hashkv", data);
        const before = writes.filter(({ acknowledgedMs }) => acknowledgedMs < timeMs - 1_000);
        const after = writes.filter(({ sentMs }) => sentMs > timeMs);
        context.diagnostic(`${time}: revision ${revision}, seed ${seed}`);
        assert.ok(
          before.every((write) => write.revision <= revision),
          "an earlier write is lost",
        );
        assert.ok(
          after.every((write) => write.revision > revision),
          "a later write is there",
        );
        const there = await client.maintenance.hashKv({ revision });
        assert.equal(hash, there.hash, `the data at ${time}`);
      }
      context.diagnostic(`${writes.length} writes in ${LOAD_MS / 60_000} minutes`);
    } finally {
      archiver.child.kill("SIGKILL");
      await archiver.finished;
      await cluster.stop();
    }
  });
});

async function awaitArchived(status: readonly string[], revision: number): Promise<void> {
  const isArchived = async (): Promise<boolean> => {
    const { code, stdout } = await run(status);
    return code === 0 && Number((JSON.parse(stdout) as { revision?: number }).revision) >= revision;
  };
  await until(`revision ${revision} is archived`, 60_000, isArchived, 1000);
}

async function quorate(
  ...args: readonly string[]
): Promise<{ hash: number; hashRevision: number }> {
  const { stdout, stderr } = await run([...commandOf("quorate"), ...args, "--output=json"]);
  assert.notEqual(stdout, "", stderr);
  return JSON.parse(stdout) as { hash: number; hashRevision: number };
}
