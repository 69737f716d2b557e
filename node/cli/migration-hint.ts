/** Printed instead of starting with an empty store beside etcd's data: the command that migrates them. */
import { join } from "node:path";
import { databaseOf, type EtcdData } from "../boot/etcd-data.ts";
import type { Config } from "../config/config.ts";
import { type EtcdCluster, readEtcdCluster } from "../etcd-database/members.ts";
import { lastRequestIndex } from "../etcd-database/wal.ts";
import { DataDir } from "../storage/data-dir.ts";
import { commandLine, shellWord } from "./base/greeting.ts";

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
  const start = `start this member ${changed.length === 0 ? "again" : `with ${changed.map(shellWord).join(" ")}`}`;
  const head = `${directory ?? config.walDir} holds etcd's data, which Quorate cannot use in place`;
  if (new DataDir(dataDir, walDir).hasMember) return `${head}. They have been migrated: ${start}`;
  const database = databaseOf(directory ?? "ETCD_DATA_DIR");
  // If the file cannot be read, the restore says why.
  const stored = await readEtcdCluster(database).catch(() => null);
  const members = membersOf(config, stored);
  const etcdWal = (hasWalDir ? config.walDir : null) ?? join(directory ?? "", "member", "wal");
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
    ...walWarning(etcdWal, stored),
    ...(directory === null ? ["Replace ETCD_DATA_DIR with etcd's data directory."] : []),
    ...(others.length === 0
      ? []
      : [
          stored === null
            ? "Take the file of the member that ran last."
            : `This file ends at entry ${stored.appliedIndex}. Take that of the member with the highest number: the others lack writes.`,
          `Restore a copy of this same file for ${others.join(" and ")}, not their own, with the same --initial-cluster.`,
        ]),
    `Then ${start}. etcd's files stay as they are.`,
    `To start with an empty store instead, name ${hasWalDir ? "new directories in --data-dir and --wal-dir" : "a new directory in --data-dir"}.`,
  ].join("\n");
}

/** etcd acknowledges a write when it is in the WAL, and commits its database later. The restore reads only the database. */
function walWarning(directory: string, stored: EtcdCluster | null): string[] {
  const remedy = "first start etcd once more, wait until it serves, and stop it with SIGTERM.";
  const last = lastRequestIndex(directory);
  if (stored === null || last === null) return [`If etcd was killed or has crashed, ${remedy}`];
  return last > stored.appliedIndex
    ? [
        `WARNING: etcd's last writes are only in its WAL, and this command would lose them: ${remedy}`,
      ]
    : [];
}

/** etcd ignores --initial-cluster once it has data, so that flag is often absent or out of date. The database knows better. */
function membersOf(config: Config, stored: EtcdCluster | null): Members {
  if (stored?.members.has(config.name) === true) return stored.members;
  return config.initialCluster.has(config.name)
    ? config.initialCluster
    : new Map([[config.name, config.advertisePeerUrls]]);
}
