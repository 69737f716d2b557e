/** Three members with data that a release has stored. The stored data contain the peer URLs, so these are fixed. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import { Client } from "../../src/client/client.ts";
import { freePorts } from "../support/cluster.ts";
import { type Members, pack, startAll } from "./programs.ts";
import { PATIENT } from "../support/patient.ts";

const NAMES = ["a", "b", "c"];
/** No other test listens on these loopback addresses. */
const PEERS = NAMES.map((_, at) => `http://127.61.79.${at + 1}:2380`);

export const ROOT_USER = { name: "root", password: "first release" };
export const READER = { name: "ann", password: "reads config/" };
export const LEASE = 7001n;
export const LARGE: Buffer = Buffer.alloc(1_200_000, "0123456789abcdef");
export const KEYS = 300;

export interface History {
  readonly hash: number;
  readonly hashRevision: number;
  readonly compactRevision: number;
}

/** Starts the members with the data in `folder`, and waits until all of them serve. */
export async function startMembers(
  folder: string,
  flagsOf: (name: string) => readonly string[] = () => [],
): Promise<Members> {
  const ports = await freePorts(NAMES.length);
  const cluster = NAMES.map((name, at) => `${name}=${PEERS[at]}`).join(",");
  const places = NAMES.map((name, at) => ({
    name,
    port: ports[at] ?? 0,
    peerUrl: PEERS[at] ?? "",
    flags: [`--initial-cluster=${cluster}`, ...flagsOf(name)],
  }));
  return await startAll(folder, places);
}

/** Writes keys with history, a compaction, a large value, a lease, users and roles. */
async function fill(client: Client): Promise<void> {
  for (let at = 0; at < KEYS; at++) await client.kv.put(`config/${at}`, `first ${at}`);
  await client.kv.delete({ prefix: "config/1" });
  const compacted = await client.kv.put("config/1", "again");
  for (let at = 0; at < KEYS; at += 7) await client.kv.put(`config/${at}`, `second ${at}`);
  await client.kv.put("large", LARGE);
  await client.leases.grant(1_000_000, { id: LEASE });
  await client.kv.put("session", "alive", { lease: LEASE });
  await client.kv.compact(compacted.revision, { physical: true });
  await client.auth.addRole("reader");
  await client.auth.grantPermission("reader", "read", { prefix: "config/" });
  await client.auth.addUser(READER.name, READER.password);
  await client.auth.grantRole(READER.name, "reader");
  await client.auth.addUser(ROOT_USER.name, ROOT_USER.password);
  await client.auth.grantRole(ROOT_USER.name, "root");
}

/** Fills a new cluster in `folder`, and writes its data and a snapshot to `target`. */
export async function recordMembers(folder: string, target: string): Promise<void> {
  const members = await startMembers(folder);
  const options = { endpoints: members.endpoints, ...PATIENT };
  try {
    const client = new Client(options);
    await fill(client);
    const { hash, hashRevision, compactRevision } = await client.maintenance.hashKv();
    await client.auth.enable();
    client.close();
    const root = new Client({ ...options, user: ROOT_USER });
    const pieces: Uint8Array[] = [];
    for await (const { bytes } of root.maintenance.snapshot()) pieces.push(Buffer.from(bytes));
    root.close();
    writeFileSync(join(target, "snapshot.db.gz"), gzipSync(Buffer.concat(pieces), { level: 9 }));
    const history: History = { hash, hashRevision, compactRevision };
    writeFileSync(join(target, "history.json"), `${JSON.stringify(history)}\n`);
  } finally {
    await members.stop();
  }
  pack(folder, NAMES, join(target, "members.tar.gz"));
}
