/**
 * An archive and a folder of backups that four clusters have used in turn, with a note of each fate in `succession/`.
 * The revision rises from each cluster to the next, so without the notes, each would count as replaced.
 */
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { globSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { dismissalOf } from "../../src/api/dismissal.ts";
import { timeText } from "../../src/base/time-text.ts";
import type { LeftBehind, Lineage } from "../../src/backup/succession.ts";
import { LINEAGE_VARIABLE } from "../../src/backup/succession-notes.ts";
import { runTransfer } from "../../operator/transfer/transfer.ts";
import { freePorts } from "../support/cluster.ts";
import { until } from "../support/tools.ts";
import { captured } from "../support/transfer-commands.ts";
import { archiveFlags, clientOf, type State, startArchiver, stateOf } from "./copies.ts";
import { LIFETIME_MS, pack, startAll } from "./programs.ts";

const NAMES = ["replaced", "restored", "open", "last"] as const;
type Name = (typeof NAMES)[number];

/** Each cluster but the last is named after its fate. */
export type Successors = Readonly<Record<Name, State & { readonly clusterID: string }>>;

export function backupFlags(folder: string): readonly string[] {
  return [`--store-dir=${folder}`, "--path=backups", "--cluster=kv", "--backup-namespace=data"];
}

export async function transfer(...args: readonly string[]): Promise<Record<string, unknown>> {
  const { code, result } = await captured(runTransfer, args);
  assert.equal(code, 0, JSON.stringify(result));
  return result;
}

/** Backs up and archives a new cluster, which adds a note about the one before it. */
export async function storeCluster(
  folder: string,
  name: Name,
  lineage: Lineage,
): Promise<Successors[Name]> {
  const earlierCount = NAMES.indexOf(name);
  const [port = 0] = await freePorts(1);
  const flags = [`--initial-cluster-token=${name}`];
  const place = { name, port, peerUrl: "http://127.61.79.41:2380", flags };
  const member = await startAll(folder, [place]);
  process.env[LINEAGE_VARIABLE] = JSON.stringify({ isComplete: true, ...lineage });
  try {
    await using client = clientOf(place);
    for (let at = 0; at <= earlierCount; at++) await client.kv.put(`config/${at}`, name);
    const state = await stateOf(client);
    const { clusterId } = await transfer(
      "backup",
      ...backupFlags(folder),
      `--backup-name=${name}`,
      `--backup-uid=${randomUUID()}`,
      `--endpoints=http://127.0.0.1:${port}`,
    );
    await using archiver = await startArchiver(folder, "plain", place);
    const count = (pattern: string): number =>
      globSync(`plain/kv/${pattern}`, { cwd: folder }).length;
    // Before its first snapshot, the archiver's status can be that of the earlier clusters.
    const isStored = (): boolean =>
      count("*/base/*/manifest.json") > earlierCount && count("succession/*.json") >= earlierCount;
    await until("the snapshot and the notes are stored", LIFETIME_MS, isStored, 200);
    await archiver.reach(state.hashRevision);
    return { ...state, clusterID: String(clusterId) };
  } finally {
    Reflect.deleteProperty(process.env, LINEAGE_VARIABLE);
    await member.stop();
  }
}

export async function recordSuccession(parent: string, target: string): Promise<void> {
  const folder = join(parent, "succession");
  mkdirSync(join(folder, "plain"), { recursive: true });
  const replaced = await storeCluster(folder, "replaced", {});
  const dismissed = [
    await transfer("newest-archived", ...archiveFlags(folder, "plain")),
    await transfer("newest-backup", ...backupFlags(folder)),
  ].map(({ newest }) => dismissalOf(newest as LeftBehind));
  const restored = await storeCluster(folder, "restored", { dismissed });
  const restoredFrom = [{ clusterID: restored.clusterID, time: timeText(Date.now()) }];
  const open = await storeCluster(folder, "open", { restoredFrom });
  const last = await storeCluster(folder, "last", {});
  const successors: Successors = { replaced, restored, open, last };
  writeFileSync(join(target, "succession.json"), `${JSON.stringify(successors)}\n`);
  pack(folder, ["plain", "backups"], join(target, "succession.tar.gz"));
}
