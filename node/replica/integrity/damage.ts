/**
 * Handles damage to a member's own data. The process stops serving at once, and restarts so that the member can be rebuilt: the
 * next start replaces the damaged data with a snapshot from a peer (repair.ts).
 */
import { QuorateError } from "../../../src/base/errors.ts";
import type { MemberId } from "../../../src/raft/types.ts";
import type { Config } from "../../base/config/config.ts";
import { DataDir } from "../storage/data-dir.ts";
import { markOutvoted } from "../storage/discard-store.ts";
import { explainDisk } from "../storage/disk-error.ts";
import type { MemberLogger } from "../../base/runtime/logger.ts";
import { restartInPlace } from "../../base/runtime/restart-process.ts";
import {
  type Finding,
  planRebuildRequest,
  readRebuildRequest,
  writeRebuildRequest,
} from "../storage/rebuild-request.ts";
import { isAlone, readPeers } from "../storage/peers-file.ts";

/** What the administrator can do about a damaged member of a cluster. */
export const RECOVERY_HINT =
  "start it with --corruption-repair to rebuild it from its peers, or, if the others have a quorum without it, remove the member and add a new one";
const HINT_WITHOUT_PEERS =
  "there is no peer to rebuild it from: keep a copy of the data directory, and restore a snapshot";
/** The most restarts for a rebuild. After that the process ends, and its supervisor decides when to try again. */
const RESTARTS_MAX = 8;

/** A majority of witnesses has other data than this member. */
export class OutvotedError extends QuorateError {
  /** All members that were outvoted. */
  readonly divergent: readonly MemberId[];

  constructor(message: string, divergent: readonly MemberId[]) {
    super("corruption", message);
    this.divergent = divergent;
  }
}

/**
 * Returns the damage to this member's data that `error` reports, or null if it is any other error. In a `Finding`, `log` says
 * whether the log is lost too, and `avoid` lists the members that must not be the source of the rebuild.
 */
export function findDamageIn(error: unknown): Finding | null {
  if (!(error instanceof QuorateError)) return null;
  if (error.code !== "corruption" && error.code !== "logCorruption") return null;
  const avoid = error instanceof OutvotedError ? error.divergent : [];
  return { reason: error.message, log: error.code === "logCorruption", avoid };
}

/** Whether a member with this configuration rebuilds itself when its data is damaged. */
export function canRebuild(config: Config): boolean {
  // The restart for a rebuild needs `process.execve`, which is not available everywhere.
  if (!config.corruptionRepair || process.execve === undefined) return false;
  return hasPeers(config) && hasIdentity(new DataDir(config.dataDir, config.walDir));
}

/** Whether the member's identity can still be read. Without it, the member cannot return with the same ID. */
function hasIdentity(dataDir: DataDir): boolean {
  try {
    dataDir.checkFormat();
    dataDir.readIdentity();
    return true;
  } catch {
    return false;
  }
}

function hasPeers(config: Config): boolean {
  const dataDir = new DataDir(config.dataDir, config.walDir);
  // Check this first, because --initial-cluster still names the original members after the cluster was reduced to this one.
  if (isAlone(dataDir)) return false;
  return readPeers(dataDir).length > 0 || config.initialCluster.size > 1;
}

/** The damage and its remedy, in one line. */
export function describeFinding(config: Config, finding: Finding): string {
  return `${finding.reason}: ${hasPeers(config) ? RECOVERY_HINT : HINT_WITHOUT_PEERS}`;
}

/**
 * Writes the request to rebuild this member, and restarts the process, which closes all connections at once. Returns
 * only if the member cannot be rebuilt, or was rebuilt too often. The caller must then end the process.
 */
export function restartToRebuild(config: Config, logger: MemberLogger, finding: Finding): void {
  if (!canRebuild(config)) return;
  const dataDir = new DataDir(config.dataDir, config.walDir);
  const request = planRebuildRequest(readRebuildRequest(dataDir), finding);
  // Delete the record of this run, so that the next start does not take the restart for a crash.
  dataDir.writeLastRun(null);
  try {
    // A finding lists members to avoid only if they were outvoted, as this one was.
    if (finding.avoid.length > 0) markOutvoted(dataDir.storePath(), finding.reason);
    writeRebuildRequest(dataDir, request);
  } catch (error) {
    // A disk that damages data often cannot be written either. The next start looks for the damage again.
    const reason = QuorateError.from(explainDisk(error, dataDir.member)).message;
    logger.error({ reason }, "this member cannot be rebuilt until its disk accepts writes");
    return;
  }
  const { reason, log, restarts } = request;
  if (restarts > RESTARTS_MAX) {
    logger.error(
      { reason, restarts },
      "data is damaged again after several rebuilds: the disk may be failing",
    );
    return;
  }
  logger.error({ reason, log }, "data is damaged: this member stops serving until it is rebuilt");
  // If the restart in place fails, the process ends, and the next one finds the request.
  restartInPlace(logger);
}
