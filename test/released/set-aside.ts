/**
 * Members that have set data aside, as a release has stored them. Of three members, `original` still has its first store,
 * `outvoted` has kept a store with other data, and `copy` has just been rebuilt. `restored` was forced to be a new cluster, and
 * was then restored in place from a backup of the three.
 */
import { randomUUID } from "node:crypto";
import { globSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { commandOf, freePorts } from "../support/cluster.ts";
import { divert, storeOf } from "../support/damage.ts";
import { clientOf } from "./copies.ts";
import { type Place, pack, startAll } from "./programs.ts";
import { backupFlags, transfer } from "./succession.ts";

const NAMES = ["original", "outvoted", "copy", "restored"];
export const KEY = "account";
/** The key's value in the three members, in the store that was outvoted, and in `restored` before its restore. */
export const VALUES = { right: "1000", outvoted: "1001", replaced: "2000" };
export const NONCE = "first";

/** What the members have reported about their stores, in the order of `sites().three`. */
export interface Origins {
  readonly copyIds: readonly string[];
  readonly emptyAtUnixMs: number;
}

export async function sites(): Promise<{ readonly three: Place[]; readonly restored: Place }> {
  const ports = await freePorts(NAMES.length);
  const [original, outvoted, copy, restored] = NAMES.map((name, at): Place => {
    return { name, port: ports[at], peerUrl: `http://127.61.79.${51 + at}:2380`, flags: [] };
  });
  const three = [original, outvoted, copy];
  const cluster = three.map(({ name, peerUrl }) => `${name}=${peerUrl}`).join(",");
  const flags = [`--initial-cluster=${cluster}`, "--corruption-repair"];
  return { three: three.map((place) => ({ ...place, flags })), restored };
}

/** The flags of `transfer` that restore this member in place. */
export function inPlaceFlags(folder: string, { name, peerUrl }: Place, nonce: string): string[] {
  return [
    `--data-dir=${join(folder, name)}`,
    `--nonce=${nonce}`,
    "--in-place",
    `--member=${name}`,
    `--initial-cluster=${name}=${peerUrl}`,
    `--initial-cluster-token=${nonce}`,
    `--peer-urls=${peerUrl}`,
    `--quorate=${commandOf("quorate").join(" ")}`,
  ];
}

/** What a member says about the origin of its store. */
export async function originOf(place: Place) {
  await using client = clientOf(place);
  const { witness, copyId } = await client.maintenance.hashKv();
  await using reader = await client.log.read();
  const { beganEmpty, emptyAtUnixMs } = reader;
  return { witness, copyId: copyId.toString(16), beganEmpty, emptyAtUnixMs };
}

async function recordThree(folder: string, three: readonly Place[]): Promise<Origins> {
  const [original, outvoted, copy] = three;
  const running = await Promise.all(three.map((place) => startAll(folder, [place])));
  try {
    await using client = clientOf(original);
    await client.kv.put(KEY, VALUES.right);
    const endpoints = three.map(({ port }) => `http://127.0.0.1:${port}`).join(",");
    const backup = ["--backup-name=compared", `--backup-uid=${randomUUID()}`];
    await transfer("backup", ...backupFlags(folder), ...backup, `--endpoints=${endpoints}`);
    await running[1].stop();
    await divert(join(folder, outvoted.name), KEY);
    // The first comparison outvotes the member, and the one after its rebuild makes it a witness.
    const flags = [...outvoted.flags, "--feature-gates=InitialCorruptCheck=true"];
    running[1] = await startAll(folder, [{ ...outvoted, flags }]);
    await running[2].stop();
    writeFileSync(join(storeOf(join(folder, copy.name)), "CURRENT"), "\0\0\0\0");
    running[2] = await startAll(folder, [copy]);
    const origins = await Promise.all(three.map(originOf));
    const copyIds = origins.map(({ copyId }) => copyId);
    return { copyIds, emptyAtUnixMs: origins[0].emptyAtUnixMs };
  } finally {
    await Promise.all(running.map((members) => members.stop()));
  }
}

async function recordRestored(folder: string, place: Place): Promise<void> {
  const member = await startAll(folder, [place]);
  try {
    await using client = clientOf(place);
    await client.kv.put(KEY, VALUES.replaced);
    // A member without peers ignores --force-new-cluster.
    await client.cluster.add(["http://127.61.79.55:2380"], { learner: true });
  } finally {
    await member.stop();
  }
  const forced = await startAll(folder, [{ ...place, flags: ["--force-new-cluster"] }]);
  await forced.stop();
  const [key] = globSync("backups/*/snapshot.db.gz", { cwd: folder });
  const source = [`--store-dir=${folder}`, `--key=${key}`];
  await transfer("restore", ...source, ...inPlaceFlags(folder, place, NONCE));
}

export async function recordSetAside(parent: string, target: string): Promise<void> {
  const folder = join(parent, "set-aside");
  mkdirSync(folder);
  const { three, restored } = await sites();
  const origins = await recordThree(folder, three);
  await recordRestored(folder, restored);
  writeFileSync(join(target, "origins.json"), `${JSON.stringify(origins)}\n`);
  const names = globSync("*", { cwd: folder }).filter((name) => !name.endsWith(".log"));
  pack(folder, names, join(target, "set-aside.tar.gz"));
}
