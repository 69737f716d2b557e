/** Finds the data that an etcd with the same settings has left, so that a new member does not hide them with an empty store. */
import { existsSync, statSync } from "node:fs";
import { join } from "node:path";
import type { Config } from "../config/config.ts";
import { walFilesOf } from "../etcd-database/wal.ts";
import { DataDir } from "../storage/data-dir.ts";

export interface EtcdData {
  /** etcd's data directory; null if only its WAL was found. */
  readonly directory: string | null;
  /** Whether --wal-dir holds etcd's WAL. */
  readonly hasWalDir: boolean;
  /** Whether the user has chosen directories without etcd's data, and so has asked for an empty store. */
  readonly isPassedOver: boolean;
}

/** Null if there are none, or if the member has data of its own. `variable` is the value of ETCD_DATA_DIR. */
export function findEtcdData(config: Config, variable: string | undefined): EtcdData | null {
  const { dataDir, walDir, name, isDataDirGiven } = config;
  if (new DataDir(dataDir, walDir).hasMember) return null;
  const others = [variable ?? "", `${name}.etcd`].filter((each) => each !== "");
  const directory = existsSync(databaseOf(dataDir))
    ? dataDir
    : (others.find(mayHaveDatabase) ?? null);
  const hasWalDir = walDir !== null && hasEtcdWal(walDir);
  if (directory === null && !hasWalDir) return null;
  const isPassedOver = isDataDirGiven && directory !== dataDir && !hasWalDir;
  return { directory, hasWalDir, isPassedOver };
}

export function databaseOf(directory: string): string {
  return join(directory, "member", "snap", "db");
}

/** Only its owner can look into etcd's data directory. For other users, the directory itself has to count. */
function mayHaveDatabase(directory: string): boolean {
  try {
    return statSync(databaseOf(directory)).isFile();
  } catch (error) {
    const code = error instanceof Error && "code" in error ? error.code : null;
    return code !== "ENOENT" && code !== "ENOTDIR" && existsSync(directory);
  }
}

function hasEtcdWal(directory: string): boolean {
  try {
    return walFilesOf(directory).length > 0;
  } catch {
    // Opening the log reports what is wrong with the directory.
    return false;
  }
}
