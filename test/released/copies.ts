/**
 * A cluster with its copies, as a release has stored them. `east` was the standby of `west` until they exchanged their roles, and
 * has a plain and an encrypted archive. Both members were killed, so their logs have entries that their stores lack.
 */
import { randomBytes } from "node:crypto";
import { mkdirSync, mkdtempSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { ArchiveStatus } from "../../src/backup/archiver/state.ts";
import { Client } from "../../src/client/client.ts";
import { freePorts, OPERATOR } from "../support/cluster.ts";
import { Running, succeed, until } from "../support/tools.ts";
import { LIFETIME_MS, offlineHash, type Place, pack, quorate, startAll } from "./programs.ts";
import { PATIENT } from "../support/patient.ts";

export type Archive = "plain" | "encrypted";

export const ARCHIVES: readonly Archive[] = ["plain", "encrypted"];
export const LEASE = 7002n;
const KEY_FILE = "archive.keys";
/** So that recorded snapshots never become too old. */
const CENTURY = "876000h";
/** A write counts for a time if it was there a second before. */
const QUIET_MS = 2_500;

export interface State {
  readonly hash: number;
  readonly hashRevision: number;
}

export interface Moments {
  readonly earlier: State & { readonly time: string };
  readonly newest: State;
}

/** Each is the other's source. */
export async function sites(): Promise<{ readonly east: Place; readonly west: Place }> {
  const [east = 0, west = 0] = await freePorts(2);
  const place = (name: string, host: number, port: number, other: number): Place => ({
    name,
    port,
    peerUrl: `http://127.61.79.${host}:2380`,
    flags: [`--follow-endpoints=http://127.0.0.1:${other}`],
  });
  return { east: place("east", 11, east, west), west: place("west", 12, west, east) };
}

export function clientOf({ port }: Place): Client {
  return new Client({ endpoints: [`127.0.0.1:${port}`], ...PATIENT });
}

export async function stateOf(client: Client): Promise<State> {
  const { hash, hashRevision } = await client.maintenance.hashKv();
  return { hash, hashRevision };
}

export function archiveFlags(folder: string, archive: Archive): readonly string[] {
  const keys = archive === "encrypted" ? [`--encryption-key-file=${join(folder, KEY_FILE)}`] : [];
  return ["--store=claim", `--claim-root=${join(folder, archive)}`, "--cluster=kv", ...keys];
}

/** The hash of what an archive restores. The flags in `when` choose a time, and those in `whose` a cluster. */
export async function restoredHash(
  folder: string,
  archive: Archive,
  when: readonly string[] = [],
  whose: readonly string[] = [],
): Promise<number> {
  const work = mkdtempSync(join(folder, "restore-"));
  const [fetched, data] = [join(work, "fetched"), join(work, "data")];
  await succeed([
    process.execPath,
    OPERATOR,
    "archive",
    "fetch",
    ...archiveFlags(folder, archive),
    `--dir=${fetched}`,
    ...when,
    ...whose,
  ]);
  const source = [join(fetched, "base.db"), `--log=${join(fetched, "log")}`];
  await quorate("snapshot", "restore", ...source, `--data-dir=${data}`, "--keep-revision", ...when);
  return await offlineHash("--data-dir", data);
}

export interface Archiver extends AsyncDisposable {
  /** Waits until the archive can be restored to `revision`. */
  reach(revision: number): Promise<ArchiveStatus>;
}

export async function startArchiver(
  folder: string,
  archive: Archive,
  source: Place,
): Promise<Archiver> {
  const [port = 0] = await freePorts(1);
  const flags = [
    ...archiveFlags(folder, archive),
    `--endpoints=http://127.0.0.1:${source.port}`,
    "--interval=1s",
    `--window=${CENTURY}`,
    `--base-every=${CENTURY}`,
    "--host=127.0.0.1",
    `--port=${port}`,
  ];
  const running = new Running([process.execPath, OPERATOR, "archive", "run", ...flags], {
    timeoutMs: LIFETIME_MS,
  });
  const status = async (): Promise<ArchiveStatus> =>
    (await (await fetch(`http://127.0.0.1:${port}/status`)).json()) as ArchiveStatus;
  return {
    reach: async (revision) => {
      await until(
        `the archive has revision ${revision}`,
        PATIENT.timeoutMs,
        async () => {
          const found = await status().catch(() => null);
          return found !== null && found.restorableTo !== null && found.revision >= revision;
        },
        200,
      ).catch((cause: unknown) => {
        throw new Error(`the archiver wrote:\n${running.stdout}${running.stderr}`, { cause });
      });
      return await status();
    },
    [Symbol.asyncDispose]: async () => {
      running.child.kill("SIGTERM");
      await running.finished;
    },
  };
}

/** Writes some entries of each kind that changes keys. */
async function write(client: Client, round: string): Promise<State> {
  for (let at = 0; at < 20; at++) await client.kv.put(`config/${at}`, `${round} ${at}`);
  await client.kv.delete({ prefix: "config/1" });
  await client.kv.put("session", round, { lease: LEASE });
  return await stateOf(client);
}

async function recordArchives(folder: string, east: Place): Promise<Moments> {
  await using client = clientOf(east);
  writeFileSync(join(folder, KEY_FILE), `${randomBytes(32).toString("base64")}\n`);
  for (const archive of ARCHIVES) mkdirSync(join(folder, archive));
  await using plain = await startArchiver(folder, "plain", east);
  await using encrypted = await startArchiver(folder, "encrypted", east);
  const archived = async (state: State): Promise<State> => {
    for (const archiver of [plain, encrypted]) await archiver.reach(state.hashRevision);
    await sleep(QUIET_MS);
    return state;
  };
  const base = await archived(await stateOf(client));
  await client.kv.compact(base.hashRevision - 10, { physical: true });
  const earlier = {
    ...(await archived(await write(client, "earlier"))),
    time: new Date().toISOString(),
  };
  await sleep(QUIET_MS);
  return { earlier, newest: await archived(await write(client, "newest")) };
}

/** Creates the clusters and the archives in `folder`, and writes them to `target`. */
export async function recordCopies(folder: string, target: string): Promise<void> {
  const { east, west } = await sites();
  const at = ({ port }: Place): string => `--endpoints=127.0.0.1:${port}`;
  const running = [await startAll(folder, [west])];
  try {
    await using first = clientOf(west);
    await first.leases.grant(1_000_000, { id: LEASE });
    await write(first, "seed");
    const seed = join(folder, "seed.db");
    await quorate("snapshot", "save", seed, at(west));
    const cluster = [
      `--initial-cluster=east=${east.peerUrl}`,
      `--initial-advertise-peer-urls=${east.peerUrl}`,
    ];
    await quorate(
      "snapshot",
      "restore",
      seed,
      "--follow=quorate",
      "--name=east",
      `--data-dir=${join(folder, "east")}`,
      ...cluster,
    );
    running.push(await startAll(folder, [east]));
    await write(first, "followed");
    await quorate("ctl", at(east), "follow", "switch");
    await quorate("ctl", at(west), "follow", "begin");
    const moments = await recordArchives(folder, east);
    await first.kv.get("session"); // waits for everything that east has
    writeFileSync(join(target, "moments.json"), `${JSON.stringify(moments)}\n`);
  } finally {
    for (const members of running) await members.stop("SIGKILL");
  }
  pack(folder, ["east", "west", ...ARCHIVES, KEY_FILE], join(target, "copies.tar.gz"));
}
