/**
 * When two members exchange handshakes, decides whether one of them has forgotten data, because it runs on an empty disk or on an
 * older copy. The functions have no side effects. DESIGN.md has the rules.
 *
 * A handshake has two parts. Both members see both parts of both handshakes, and therefore reach the same verdict.
 *
 * - The standing describes the sender's disk: its term, its last index, and its recent runs.
 * - The sighting is the newest run, term, and applied index that the sender has seen of the other member.
 *
 * A member whose disk is behind a sighting of it has forgotten data.
 */
import type { Sighting, Standing } from "../../../src/api/gen/peer.ts";
import { QuorateError } from "../../../src/base/errors.ts";
import { compareHistories, type Kinship } from "./history.ts";

type Disk = Pick<Standing, "run" | "runIds" | "term" | "lastIndex">;

/** Whether the disk lacks a run, a term or an entry that a peer has seen of its member. */
export function hasForgotten(disk: Disk, seen: Sighting | null): boolean {
  if (seen === null) return false;
  return lacksRun(disk, seen) || disk.term < seen.term || disk.lastIndex < seen.index;
}

/** Whether the disk has never reached the sighted run, or has another run with the same number. */
function lacksRun({ run, runIds }: Disk, seen: Sighting | null): boolean {
  if (seen === null) return false;
  if (seen.run > run) return true;
  // The last ID is that of the current run. A run that is too old to be listed counts as present.
  const runsAgo = run - seen.run;
  const id = runIds.at(-1 - runsAgo);
  return id !== undefined && id !== seen.runId;
}

/** Returns the ID of the member's current run; 0 if it lists none. */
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
 * Whether the party has forgotten data, and has not dealt with that loss yet. A member deals with it by catching up, for example.
 * It then lists the sighted run as `settled`, so that old sightings of that run no longer count against it.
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

/** Returns this member's verdict on itself and a peer. */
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
 * Whether the party's disk may have entries that the sighted disk never had:
 *
 * - It may if it lacks the sighted run, because it may have run on its own since it was copied.
 * - It may if it is behind the sighting, but its member has settled that and carried on.
 * - Otherwise it lacks at most the end of the sighted run, and so is merely an earlier state of the sighted disk.
 */
function mayHaveBranched(party: Party): boolean {
  const { standing, seen } = party;
  if (lacksRun(standing, seen)) return true;
  const hasSettled = hasForgotten(standing, seen) && !isAccused(party);
  return hasSettled;
}

/** Returns the error for a disk that lacks data of its member. The message begins like etcd's. */
export function forgottenDataError(member: bigint): QuorateError {
  return new QuorateError(
    "configuration",
    `member ${member.toString(16)} has already been bootstrapped, and has run with data that this disk lacks. Start it on the disk that it used last (check the mounts, --data-dir and --wal-dir). If that is lost, run 'member remove ${member.toString(16)}' and 'member add', and start with an empty data directory and --initial-cluster-state=existing`,
  );
}

/** Returns the error for a process that runs on a copy of a running member's disk. */
export function duplicateMemberError(member: bigint): QuorateError {
  return new QuorateError(
    "configuration",
    `another process already runs as member ${member.toString(16)}, and this disk is a copy of its disk: to add another member, run 'member add', and start with an empty data directory and --initial-cluster-state=existing`,
  );
}
