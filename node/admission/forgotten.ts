/**
 * Decides whether one of two members has forgotten data, because it runs on an empty disk or on an older copy. Pure.
 *
 * Each member reports its standing, which describes its disk, and its sighting of the other member, which is what it has last
 * seen of that member's disk. Both members therefore reach the same verdict. A standing lists the member's recent runs. A run is
 * one lifetime of the process, and has a number and a random ID.
 */
import type { Sighting, Standing } from "../../src/api/gen/peer.ts";
import { QuorateError } from "../../src/base/errors.ts";
import { compareHistories, type Kinship } from "./history.ts";

type Disk = Pick<Standing, "run" | "runIds" | "term" | "lastIndex">;

/** Whether the disk lacks a run, a term or an entry that a peer has seen of its member. */
export function hasForgotten(disk: Disk, seen: Sighting | null): boolean {
  if (seen === null) return false;
  return lacksRun(disk, seen) || disk.term < seen.term || disk.lastIndex < seen.index;
}

function lacksRun({ run, runIds }: Disk, seen: Sighting | null): boolean {
  if (seen === null) return false;
  if (seen.run > run) return true;
  // The last ID is that of the current run. A run that is too old to be listed counts as present.
  const runsAgo = run - seen.run;
  const id = runIds.at(-1 - runsAgo);
  return id !== undefined && id !== seen.runId;
}

export function runIdOf({ runIds }: Standing): bigint {
  return runIds.at(-1) ?? 0n;
}

/** One of two members that meet. */
export interface Party {
  readonly standing: Standing;
  /** What the other member has seen of this one. */
  readonly seen: Sighting | null;
}

/**
 * Whether the sighting shows that the member has forgotten data, and still counts. A sighting no longer counts once the member
 * has settled that run, for example because it has caught up since.
 */
export function isAccused({ standing, seen }: Party): boolean {
  return seen !== null && hasForgotten(standing, seen) && !standing.settled.includes(seen.runId);
}

export interface Verdict {
  /** Whether the two logs have the same history, so that a term and an index mean the same entry in both. */
  readonly kinship: Kinship;
  /** The two members must exchange no Raft messages, because the same term and index could mean different entries to them. */
  readonly areApart: boolean;
  /** The peer's sighting counts against this member. A sighting by a peer with another history does not count. */
  readonly isAccused: boolean;
}

export function judge(own: Party, peer: Party): Verdict {
  const kinship = compareHistories(own.standing, peer.standing);
  // If the logs do not reveal whether the history is shared, a disk that may have branched is treated as having another history.
  const mayHaveOtherHistory = (party: Party): boolean =>
    kinship === "unknown" && mayHaveBranched(party);
  const peerHasOtherHistory = kinship === "different" || mayHaveOtherHistory(peer);
  return {
    kinship,
    areApart: peerHasOtherHistory || mayHaveOtherHistory(own),
    isAccused: !peerHasOtherHistory && isAccused(own),
  };
}

/**
 * Whether the party's disk may have entries that the sighted disk never had. That is so if the disk lacks the sighted run, or if
 * its member has settled the sighting and carried on. A disk that only lacks the end of the sighted run is merely an earlier
 * state of the sighted disk.
 */
function mayHaveBranched(party: Party): boolean {
  const { standing, seen } = party;
  if (lacksRun(standing, seen)) return true;
  const hasSettled = hasForgotten(standing, seen) && !isAccused(party);
  return hasSettled;
}

/** Returns the error for a disk that lacks data of its member. The message begins like etcd's. */
export function forgotten(member: bigint): QuorateError {
  return new QuorateError(
    "configuration",
    `member ${member.toString(16)} has already been bootstrapped, and has run with data that this disk lacks. Start it on the disk that it used last (check the mounts, --data-dir and --wal-dir). If that is lost, run 'member remove ${member.toString(16)}' and 'member add', and start with an empty data directory and --initial-cluster-state=existing`,
  );
}

export function duplicate(member: bigint): QuorateError {
  return new QuorateError(
    "configuration",
    `another process already runs as member ${member.toString(16)}, and this disk is a copy of its disk: to add another member, run 'member add', and start with an empty data directory and --initial-cluster-state=existing`,
  );
}
