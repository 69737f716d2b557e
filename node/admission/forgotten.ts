/**
 * Decides whether one of two members has forgotten data, from what each reports about itself and remembers of the other. Both
 * members reach the same verdict. Pure.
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
  const id = runIds.at(seen.run - run - 1);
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

/** Whether the sighting shows that the member has forgotten, and the cluster has not moved on since. */
export function isAccused({ standing, seen }: Party): boolean {
  return seen !== null && hasForgotten(standing, seen) && !standing.settled.includes(seen.runId);
}

export interface Verdict {
  readonly kinship: Kinship;
  /** The two members must exchange no Raft messages, because the same term and index could mean different entries to them. */
  readonly areApart: boolean;
  /** The peer's sighting counts against this member. A sighting by a peer with another history does not count. */
  readonly isAccused: boolean;
}

export function judge(own: Party, peer: Party): Verdict {
  const kinship = compareHistories(own.standing, peer.standing);
  const mayBeForeign = (party: Party): boolean => kinship === "unknown" && mayHaveBranched(party);
  const isForeign = kinship === "different" || mayBeForeign(peer);
  return {
    kinship,
    areApart: isForeign || mayBeForeign(own),
    isAccused: !isForeign && isAccused(own),
  };
}

/**
 * Whether the party's disk may have a history of its own. A disk that lacks only the end of the sighted run is merely an earlier
 * state of the sighted disk. Any other disk that has forgotten may have branched.
 */
function mayHaveBranched(party: Party): boolean {
  const { standing, seen } = party;
  return lacksRun(standing, seen) || (hasForgotten(standing, seen) && !isAccused(party));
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
