/**
 * The recorded data of one member with 50 MB of large values in store format 1, which take several steps to convert. Running this
 * file records it again, with the last release that had no value files.
 */
import { writeFileSync } from "node:fs";
import { basename, dirname } from "node:path";
import { execFileSync } from "node:child_process";
import { Client } from "../../src/client/client.ts";
import { Cluster, type Member } from "./cluster.ts";
import { PATIENT } from "./patient.ts";
import { unpackReleasedBuild } from "./released-build.ts";
import { fileOf, jsonOf, unpack } from "./releases.ts";

const RELEASE = "9eda67a4";
export const KEYS = 1_400;

export interface History {
  readonly hash: number;
  readonly hashRevision: number;
}

/** The values of one round of writes. Every tenth is too small for a value file. */
function roundOf(round: 1 | 2): Map<string, Buffer> {
  const numbers = Array.from({ length: KEYS }, (_, at) => at).filter((at) => at % round === 0);
  const sizeOf = (at: number): number => (at % 10 === 0 ? at % 1_000 : (at * 7_919) % 60_000);
  return new Map(numbers.map((at) => [`k${at}`, Buffer.alloc(sizeOf(at), `${at}/${round},`)]));
}

/** Gives the first member of a cluster the recorded data, and returns what it holds. */
export function unpackFormat1(member: Member): { values: Map<string, Buffer>; history: History } {
  unpack(RELEASE, "large-values.tar.gz", dirname(member.dataDir));
  const kept = [...roundOf(1)].filter(([key]) => !key.startsWith("k2"));
  const history = jsonOf(RELEASE, "large-values.json") as History;
  return { values: new Map([...kept, ...roundOf(2)]), history };
}

/** Leaves a compacted part, overwritten values, and deletions in the history. */
async function record(): Promise<void> {
  using released = unpackReleasedBuild(RELEASE);
  await using cluster = await Cluster.start({
    product: "quorate",
    members: 1,
    command: released.command,
    flags: ["--election-timeout=30000", "--wal-segment-bytes=4194304"],
  });
  const member = cluster.member(0);
  await using client = new Client({ endpoints: [member.endpoint], ...PATIENT });
  for (const [key, value] of roundOf(1)) await client.kv.put(key, value);
  const { revision } = await client.kv.delete({ prefix: "k2" });
  for (const [key, value] of roundOf(2)) await client.kv.put(key, value);
  await client.kv.compact(revision - 1, { physical: true });
  const { hash, hashRevision } = await client.maintenance.hashKv();
  await member.stop("SIGTERM");
  writeFileSync(
    fileOf(RELEASE, "large-values.json"),
    `${JSON.stringify({ hash, hashRevision })}\n`,
  );
  const archive = ["-czf", fileOf(RELEASE, "large-values.tar.gz"), "-C", dirname(member.dataDir)];
  execFileSync("tar", [
    "--owner=0",
    "--group=0",
    "--numeric-owner",
    ...archive,
    basename(member.dataDir),
  ]);
}

if (import.meta.main) await record();
