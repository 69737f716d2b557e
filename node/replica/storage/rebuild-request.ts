/**
 * The request to rebuild this member from its peers. It is the file `REPAIR` in the data directory, because it must survive
 * restarts and crashes: it exists from the detection of damage until the rebuilt store is in use.
 */
import { QuorateError } from "../../../src/base/errors.ts";
import type { MemberId, Term } from "../../../src/raft/types.ts";
import type { DataDir } from "./data-dir.ts";

/** The remedy for a member that cannot be rebuilt. Its disk may have the only copy of some writes. */
export const REPLACE_HINT =
  "keep the data directory until the other members have a quorum, then remove the member and add a new one";

/** The member's last vote, which must survive the loss of the log. */
export interface SavedVote {
  readonly term: Term;
  readonly vote: MemberId;
}

export interface RebuildRequest {
  /** What is damaged, in one line, with file and offset if known. */
  readonly reason: string;
  /**
   * Whether the log is lost, too. Then the new store must hold all that this member may have acknowledged
   * (integrity-2 in node/replica/integrity/DESIGN.md).
   */
  readonly log: boolean;
  /** Null until the vote was read from the damaged log. */
  readonly savedVote: SavedVote | null;
  /** Members that must not be the source. */
  readonly avoid: readonly MemberId[];
  /** The member that sent the last installed snapshot. If that is damaged as well, the next attempt uses another member. */
  readonly source: MemberId | null;
  /** How often the process has restarted for this request. */
  readonly restarts: number;
}

/** Damage that a member has found in its own data. The fields mean the same as in `RebuildRequest`. */
export interface Finding {
  readonly reason: string;
  readonly log: boolean;
  readonly avoid: readonly MemberId[];
}

/** Returns the saved request, or null if there is none. Throws "configuration" if the file is invalid. */
export function readRebuildRequest(dataDir: DataDir): RebuildRequest | null {
  const text = dataDir.readText("REPAIR");
  if (text === null) return null;
  try {
    const found = JSON.parse(text) as Record<string, unknown>;
    const { reason, log, term, vote, avoid, source, restarts } = found;
    if (!Array.isArray(avoid)) throw new TypeError("no list of members");
    return {
      reason: String(reason),
      log: log === true,
      savedVote: term === undefined ? null : { term: Number(term) as Term, vote: toId(vote) },
      avoid: avoid.map(toId),
      source: source === undefined ? null : toId(source),
      restarts: Number(restarts),
    };
  } catch (error) {
    throw new QuorateError(
      "configuration",
      `${dataDir.member}/REPAIR cannot be read: ${REPLACE_HINT}`,
      error,
    );
  }
}

export function writeRebuildRequest(dataDir: DataDir, request: RebuildRequest): void {
  const { reason, log, savedVote, avoid, source, restarts } = request;
  const text = JSON.stringify({
    reason,
    log,
    ...(savedVote === null ? {} : { term: savedVote.term, vote: savedVote.vote.toString(16) }),
    avoid: avoid.map((id) => id.toString(16)),
    ...(source === null ? {} : { source: source.toString(16) }),
    restarts,
  });
  dataDir.writeText("REPAIR", text);
}

/** Called once the rebuilt store is in use. */
export function endRebuildRequest(dataDir: DataDir): void {
  dataDir.writeText("REPAIR", null);
}

/** Returns the request to save after a new finding. It keeps what the `earlier` request has recorded. */
export function planRebuildRequest(
  earlier: RebuildRequest | null,
  finding: Finding,
): RebuildRequest {
  // If the earlier request has already installed a snapshot, the damage may have come with it, so its sender is avoided.
  const damagedSource = earlier?.source ?? null;
  const avoid = new Set([...(earlier?.avoid ?? []), ...finding.avoid]);
  if (damagedSource !== null) avoid.add(damagedSource);
  return {
    reason: finding.reason,
    log: finding.log || earlier?.log === true,
    savedVote: earlier?.savedVote ?? null,
    avoid: [...avoid],
    source: null,
    restarts: (earlier?.restarts ?? 0) + 1,
  };
}

function toId(text: unknown): MemberId {
  if (typeof text !== "string" || !/^[0-9a-f]{1,16}$/.test(text)) throw new TypeError("no member");
  return BigInt(`0x${text}`) as MemberId;
}
