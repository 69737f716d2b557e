/** Printed instead of starting with an empty store beside etcd's data: the command that migrates them. */
import { join } from "node:path";
import { databaseOf, type EtcdData } from "../boot/etcd-data.ts";
import type { Config } from "../config/config.ts";
import { readEtcdMembers } from "../etcd-database/members.ts";
import { DataDir } from "../storage/data-dir.ts";
import { commandLine } from "./greeting.ts";

type Members = Config["initialCluster"];

/** etcd ignores this name in its directories. One beside them could be on another disk, or outside a container's volume. */
const OWN_DIRECTORY = "quorate";

export async function migrationHint(config: Config, found: EtcdData): Promise<string> {
  const { directory, hasWalDir } = found;
  const below = (path: string): string => join(path, OWN_DIRECTORY);
  const dataDir = directory === config.dataDir ? below(directory) : config.dataDir;
  const walDir = hasWalDir && config.walDir !== null ? below(config.walDir) : config.walDir;
  const changed = [
    ...(dataDir === config.dataDir ? [] : [`--data-dir=${dataDir}`]),
    ...(hasWalDir ? [`--wal-dir=${walDir}`] : []),
  ];
  const start = `start this member ${changed.length === 0 ? "again" : `with ${changed.join(" ")}`}`;
  const head = `${directory ?? config.walDir} holds etcd's data, which Quorate cannot use in place`;
  if (new DataDir(dataDir, walDir).hasMember) return `${head}. They have been migrated: ${start}`;
  const database = databaseOf(directory ?? "ETCD_DATA_DIR");
  const members = await membersOf(config, database);
  const urls = members.get(config.name) ?? config.advertisePeerUrls;
  const cluster = [...members].flatMap(([name, of]) => of.map((url) => `${name}=${url}`));
  const command = commandLine([
    "snapshot",
    "restore",
    database,
    "--skip-hash-check",
    `--data-dir=${dataDir}`,
    ...(walDir === null ? [] : [`--wal-dir=${walDir}`]),
    `--name=${config.name}`,
    `--initial-advertise-peer-urls=${urls.join(",")}`,
    `--initial-cluster=${cluster.join(",")}`,
  ]);
  const others = [...members.keys()].filter((name) => name !== config.name);
  return [
    `${head}. Stop all clients, shut etcd down cleanly, and migrate them:\n\n  ${command}\n`,
    ...(directory === null ? ["Replace ETCD_DATA_DIR with etcd's data directory."] : []),
    ...(others.length === 0
      ? []
      : [
          `Restore a copy of this same file for ${others.join(" and ")}, not their own, with the same --initial-cluster.`,
        ]),
    `Then ${start}. etcd's files stay as they are.`,
    `To start with an empty store instead, name ${hasWalDir ? "new directories in --data-dir and --wal-dir" : "a new directory in --data-dir"}.`,
  ].join("\n");
}

/** etcd ignores --initial-cluster once it has data, so that flag is often absent or out of date. The database knows better. */
async function membersOf(config: Config, database: string): Promise<Members> {
  // If the file cannot be read, the restore says why.
  const stored = await readEtcdMembers(database).catch(() => null);
  if (stored?.has(config.name) === true) return stored;
  return config.initialCluster.has(config.name)
    ? config.initialCluster
    : new Map([[config.name, config.advertisePeerUrls]]);
}
