/**
 * One member in store format 2, with its events and its usage. Its value files are in every state: rewritten, sealed with dead
 * records, and without an index, because the member was killed.
 */
import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { eventsRequest } from "../../src/api/gen/events.ts";
import { Events } from "../../src/api/gen/methods.ts";
import type { Client } from "../../src/client/client.ts";
import { UsageFile } from "../../node/recorder/usage-file.ts";
import { DataDir } from "../../node/replica/storage/data-dir.ts";
import { freePorts } from "../support/cluster.ts";
import { until } from "../support/tools.ts";
import { clientOf, type State, stateOf } from "./copies.ts";
import { type Place, pack, startAll } from "./programs.ts";
import { PATIENT } from "../support/patient.ts";

export const OBJECTS = 40;

export interface Stored {
  readonly state: State;
  readonly events: readonly string[];
  readonly usage: readonly string[];
}

export async function soloPlace(): Promise<Place> {
  const [port = 0] = await freePorts(1);
  return { name: "solo", port, peerUrl: "http://127.61.79.21:2380", flags: [] };
}

/** From below the size that goes to a value file to far above it. */
export function valueOf(object: number, round: number): Buffer {
  return Buffer.alloc(1_000 + 24 * object ** 2, `${object} of round ${round},`);
}

/** The events that cannot change any more. */
export async function eventsOf(client: Client): Promise<string[]> {
  const { events } = await client.call(Events.list, eventsRequest(), "local");
  return events
    .filter(({ isOngoing }) => !isOngoing)
    .map((it) =>
      [it.sequence, it.unixMs, it.kind, it.cause, it.term, it.leaseId, it.keys].join(" "),
    );
}

/** The last count and the first sample. They are read from the file, since a member ignores samples once they are old. */
export async function usageOf(folder: string): Promise<string[]> {
  const dataDir = new DataDir(join(folder, "solo"), null);
  const file = await UsageFile.open(dataDir.usagePath, dataDir.readIdentity().clusterId);
  const counts = [file.last, file.nearestSample(0, (file.last?.unixMs ?? 0) + 1)];
  return counts.flatMap((count) =>
    (count?.rows ?? []).map(({ name, keys, liveBytes, historyBytes }) =>
      [count?.unixMs, Buffer.from(name).toString(), keys, liveBytes, historyBytes].join(" "),
    ),
  );
}

/** Writes the objects from `round * 10` on, so that each round leaves some of the one before alive. */
async function write(client: Client, round: number): Promise<number> {
  for (let object = round * 10; object < OBJECTS; object++)
    await client.kv.put(`objects/${object}`, valueOf(object, round));
  return (await stateOf(client)).hashRevision;
}

export async function recordValueFiles(folder: string, target: string): Promise<void> {
  const place = await soloPlace();
  await using client = clientOf(place);
  let member = await startAll(folder, [place]);
  let stored: Omit<Stored, "usage">;
  try {
    await write(client, 0);
    await client.kv.compact(await write(client, 1), { physical: true });
    await client.maintenance.defragment();
    await client.leases.grant(1, { id: 7003n });
    await client.kv.put("session", valueOf(9, 1), { lease: 7003n });
    await until(
      "the lease has expired",
      PATIENT.timeoutMs,
      async () => !(await client.kv.get("session")),
    );
    await client.kv.compact((await stateOf(client)).hashRevision, { physical: true });
    await write(client, 2);
    const usage = join(folder, place.name, "member", "usage");
    await until("the keys are counted", PATIENT.timeoutMs, async () => existsSync(usage));
    const events = await eventsOf(client);
    await member.stop();
    member = await startAll(folder, [place]);
    await write(client, 3);
    stored = { state: await stateOf(client), events };
  } finally {
    await member.stop("SIGKILL");
  }
  const all: Stored = { ...stored, usage: await usageOf(folder) };
  writeFileSync(join(target, "value-files.json"), `${JSON.stringify(all)}\n`);
  pack(folder, [place.name], join(target, "value-files.tar.gz"));
}
