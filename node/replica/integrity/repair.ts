/**
 * Rebuilds a damaged member from its peers before it joins the cluster again. The member keeps its ID. The store is always
 * replaced, and the log only if it is damaged. `DESIGN.md` explains why this is safe.
 *
 * A member that finds damage saves a rebuild request in its data directory, and restarts. `open-member.ts` finds the request and
 * calls `repair`. A damaged log counts as lost, and the request's flag `log` says whether the log is lost.
 */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { DescribeResponse } from "../../../src/api/gen/peer.ts";
import { QuorateError } from "../../../src/base/errors.ts";
import { isSameUrl } from "../../../src/base/urls.ts";
import type { Logger } from "../../../src/base/ports.ts";
import type { MemberId } from "../../../src/raft/types.ts";
import { VOTE_FILE } from "../../../src/wal/format.ts";
import { certainVote } from "../../../src/wal/vote.ts";
import type { Config } from "../../base/config/config.ts";
import type { DataDir, Identity } from "../storage/data-dir.ts";
import { describePeer } from "../peer/calls.ts";
import type { PeerDialer } from "../peer/dialer.ts";
import { REMOVED_REFUSAL } from "../peer/handshake.ts";
import { fetchSnapshot, type SnapshotRequest } from "./fetch-snapshot.ts";
import {
  type SavedVote,
  type RebuildRequest,
  REPLACE_HINT,
  writeRebuildRequest,
} from "../storage/rebuild-request.ts";
import type { CopyProgress } from "../../base/stats/copy-progress.ts";
import { mustKeepStore } from "../storage/discard-store.ts";
import { bytesBelow, keptStores, lackOfRoom } from "../storage/set-aside.ts";
import { readPeers } from "../storage/peers-file.ts";

export interface RepairParts {
  readonly config: Config;
  readonly logger: Logger;
  readonly dataDir: DataDir;
  readonly dial: PeerDialer;
  readonly identity: Identity;
  readonly copy: CopyProgress;
  /** Opens and closes the log, and resolves with the index before its first entry. Rejects with "logCorruption". */
  readonly probeLog: () => Promise<number>;
  /** Applies the committed entries of the log to the store, and closes both. */
  readonly completeStore: () => Promise<void>;
}

const DESCRIBE_MS = 2_000;
const ROUND_PAUSE_MS = 500;
/**
 * How long to keep asking the peers for a snapshot. After that the process ends, and its supervisor decides when to try again.
 */
const ROUNDS_MS_MAX = 120_000;

/** A peer that has answered, and what it says about itself. */
interface Source {
  readonly url: string;
  readonly described: DescribeResponse;
}

interface LogCondition {
  readonly isLogLost: boolean;
  /** The log index that the snapshot must reach, so that an intact log continues it without a gap. */
  readonly snapshotIndexMin: number;
}

const LOST_LOG: LogCondition = { isLogLost: true, snapshotIndexMin: 0 };

/**
 * Fetches a new store from a peer, and makes it the one in use. The caller must then open the store, which checks it, and delete
 * the rebuild request. Resolves with the vote for the new log, or with null if the old log is intact. Rejects with "corruption"
 * if no peer sends a snapshot in time, and with "configuration" if this member cannot be rebuilt at all.
 */
export async function repair(
  parts: RepairParts,
  request: RebuildRequest,
): Promise<SavedVote | null> {
  const { logger, dataDir } = parts;
  logger.warn({ reason: request.reason }, "rebuilding this member from its peers");
  const { isLogLost, snapshotIndexMin } = request.log ? LOST_LOG : await checkLog(parts);
  let updatedRequest = request;
  if (isLogLost) {
    // The fetch moves the log aside. Save its loss and the last vote first, so that a restart still knows both.
    const savedVote = request.savedVote ?? readLastVote(parts, request);
    updatedRequest = { ...request, log: true, savedVote };
    writeRebuildRequest(dataDir, updatedRequest);
  }
  if (!isLogLost && mustKeepStore(dataDir.storePath())) {
    // The last writes may be only in the log, which continues with the new store.
    await parts.completeStore().catch((error: unknown) => {
      const reason = QuorateError.from(error).message;
      logger.warn({ reason }, "the store that is set aside may lack the last writes");
    });
  }
  // Without its log, the member needs a snapshot with every entry that it may have acknowledged.
  const options = { isLogLost, least: snapshotIndexMin };
  const { path, source } = await fetchFromAny(parts, updatedRequest, options);
  // Save which peer sent the snapshot. If the new store is damaged too, the next attempt avoids that peer.
  writeRebuildRequest(dataDir, { ...updatedRequest, source });
  dataDir.useStore(path);
  return updatedRequest.savedVote;
}

/** Opens the log to find out whether it is damaged too, although the request does not say so. */
async function checkLog(parts: RepairParts): Promise<LogCondition> {
  const { logger } = parts;
  try {
    return { isLogLost: false, snapshotIndexMin: await parts.probeLog() };
  } catch (error) {
    const known = QuorateError.from(error);
    if (known.code !== "logCorruption") throw error;
    logger.warn({ reason: known.message }, "the log is damaged, too");
    return LOST_LOG;
  }
}

/** Reads the last vote from its copy beside the damaged log. Without the vote, this member could vote twice in one term. */
function readLastVote({ dataDir }: RepairParts, { reason }: RebuildRequest): SavedVote {
  const path = join(dataDir.wal, VOTE_FILE);
  const record = existsSync(path) ? certainVote(readFileSync(path)) : null;
  if (record !== null) return { term: record.term, vote: record.vote };
  throw new QuorateError(
    "configuration",
    `${reason}; ${path} may lack the last vote: ${REPLACE_HINT}`,
  );
}

/** Asks the peers in rounds until one sends a snapshot. Returns the directory of the new store, and that peer. */
async function fetchFromAny(
  parts: RepairParts,
  request: RebuildRequest,
  options: Pick<SnapshotRequest, "isLogLost" | "least">,
): Promise<{ readonly path: string; readonly source: MemberId }> {
  const { logger, dataDir } = parts;
  const deadline = performance.now() + ROUNDS_MS_MAX;
  let reason = "no peer answers";
  while (performance.now() < deadline) {
    for (const { url, described } of await findSources(parts, request)) {
      // Move the damaged files aside only now that a peer has answered, because they may have been the only copy.
      if (request.log) dataDir.setLogAside();
      dataDir.setStoreAside();
      await assertRoom(dataDir);
      const source = described.memberId as MemberId;
      const client = parts.dial([url], "transfer");
      try {
        return { path: await fetchSnapshot(parts, client, { ...options, from: source }), source };
      } catch (error) {
        reason = QuorateError.from(error).message;
        if (reason.includes(REMOVED_REFUSAL)) throw removedError();
        logger.warn({ peer: source, reason }, "could not fetch snapshot from peer");
      } finally {
        client.close();
      }
    }
    await sleep(ROUND_PAUSE_MS);
  }
  throw new QuorateError(
    "corruption",
    `${request.reason}; no peer sent a snapshot (${reason}): start the other members, or keep a copy of the data directory and restore a snapshot`,
  );
}

/** Throws "resourceExhausted" if stores that were set aside leave no room for a snapshot as large as the smallest of them. */
async function assertRoom(dataDir: DataDir): Promise<void> {
  const sizes = await Promise.all(keptStores(dataDir).map(bytesBelow));
  const question = lackOfRoom(dataDir, Math.min(...sizes));
  if (question !== "") throw new QuorateError("resourceExhausted", question);
}

function removedError(): QuorateError {
  return new QuorateError("configuration", `${REMOVED_REFUSAL}: remove its data directory`);
}

/**
 * Returns the peers to ask, in order. If the log is lost, that is only the leader, because only the leader is sure to have every
 * entry that this member has helped to commit.
 */
async function findSources(
  parts: RepairParts,
  request: RebuildRequest,
): Promise<readonly Source[]> {
  const { config, identity, dataDir } = parts;
  const ownUrls = [...config.advertisePeerUrls, ...(config.initialCluster.get(config.name) ?? [])];
  const urls = new Set([...readPeers(dataDir), ...[...config.initialCluster.values()].flat()]);
  const peerUrls = [...urls].filter((url) => !ownUrls.some((each) => isSameUrl(each, url)));
  if (peerUrls.length === 0) {
    throw new QuorateError(
      "configuration",
      `${request.reason}; this member has no peers to rebuild it from: keep a copy of the data directory, and restore a snapshot`,
    );
  }
  const answers = await Promise.all(
    peerUrls.map(async (url) => {
      const described = await describePeer(parts.dial, url, DESCRIBE_MS).catch(() => null);
      return described === null ? null : { url, described };
    }),
  );
  const found = answers
    .filter((answer): answer is Source => answer !== null)
    .filter((source) => isPeerOf(identity, source));
  if (request.log) return found.filter(isLeader);
  // The request lists peers to avoid, whose data was divergent or damaged. If that leaves none, try them anyway: any of them may
  // have the right data.
  const preferred = found.filter(
    ({ described }) => !request.avoid.includes(described.memberId as MemberId),
  );
  const chosen = preferred.length > 0 ? preferred : found;
  // The leader comes first, because it keeps the log that follows its own snapshot. Otherwise a second copy might be needed.
  return chosen.toSorted((a, b) => Number(isLeader(b)) - Number(isLeader(a)));
}

/** Whether the source is another member of this member's cluster. */
function isPeerOf(identity: Identity, { described }: Source): boolean {
  const { clusterId, incarnation: idSeed, memberId } = described;
  const isSameCluster = clusterId === identity.clusterId && idSeed === identity.idSeed;
  return isSameCluster && memberId !== identity.memberId;
}

function isLeader({ described }: Source): boolean {
  return described.leader !== 0n && described.leader === described.memberId;
}
