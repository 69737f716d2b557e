/**
 * Raft reduced to its results: a log that a quorum of voters extends, the membership in it, and disks that hold a prefix of it.
 * Losing too many disks loses acknowledged writes, as in reality.
 */
import type { Prng } from "../../../src/base/prng.ts";
import type { Identity } from "../../../node/replica/storage/data-dir.ts";

/** A member that lacks more entries gets a snapshot first, so the time of a join does not grow with the age of the cluster. */
const ENTRIES_AFTER_SNAPSHOT = 1000;

export interface Seat {
  readonly id: string;
  readonly url: string;
  readonly learner: boolean;
  /** Empty until the member has started once. */
  readonly name: string;
}

export type Entry =
  | { readonly kind: "write"; readonly id: number }
  | { readonly kind: "seats"; readonly seats: readonly Seat[] };

/** The data on one volume. */
export interface Disk {
  identity: Identity | null;
  removed: boolean;
  /** Number of log entries on this disk. */
  index: number;
  /** The data cannot be read: a member that starts with it exits with an error. */
  isDamaged: boolean;
  /** Peers have seen more of its member than it has: the member exits, until it is forced into a new cluster. */
  isOlderCopy?: boolean;
  /** A majority has continued without entries that it has committed: the member exits. */
  isNewerCopy?: boolean;
  /** Why its member runs without taking part. Unlike earlier releases, it does not exit. */
  sidelined?: string;
  /** How often its store was replaced with a copy of the leader's. Absent if it never was. */
  snapshots?: number;
  /** The writes that restores have set aside, by their nonces. */
  setAside?: Map<string, readonly number[]>;
}

export function emptyDisk(): Disk {
  return { identity: null, removed: false, index: 0, isDamaged: false };
}

/** A running member and its disk. */
export interface Running {
  readonly pod: string;
  readonly disk: Disk;
}

export class ConsensusError extends Error {
  override readonly name = "ConsensusError";
}

/** One cluster, identified by its cluster ID. A restore or a quorum recovery begins another one. */
export class Lineage {
  readonly clusterId: string;
  readonly entries: Entry[];
  term = 1;
  /** ID of the leader. */
  leader: string | null = null;
  /** A quorum recovery continued without this cluster, so its remaining disks may be deleted. */
  isGivenUp = false;
  readonly #random: Prng;

  constructor(clusterId: string, seed: Seat, random: Prng) {
    this.clusterId = clusterId;
    this.entries = [{ kind: "seats", seats: [seed] }];
    this.#random = random;
  }

  seatsAt(index: number): readonly Seat[] {
    for (let at = Math.min(index, this.entries.length) - 1; at >= 0; at--) {
      const entry = this.entries[at];
      if (entry?.kind === "seats") return entry.seats;
    }
    return [];
  }

  /** The membership in the leader's log. */
  get seats(): readonly Seat[] {
    return this.seatsAt(this.entries.length);
  }

  /** Keeps the leader while it has a quorum. Otherwise elects the member with the longest log that can get one. */
  elect(running: readonly Running[]): void {
    const byId = new Map(running.map((each) => [idOf(each.disk), each]));
    const leader = this.leader === null ? undefined : byId.get(this.leader);
    if (leader !== undefined && this.#hasQuorum(leader, byId)) return;
    this.leader = null;
    const sorted = running.toSorted((a, b) => b.disk.index - a.disk.index);
    for (const candidate of sorted) {
      if (!this.#hasQuorum(candidate, byId)) continue;
      this.leader = idOf(candidate.disk);
      this.term++;
      // Entries that the new leader lacks are lost. If one was acknowledged, `Judges` reports it.
      this.entries.length = candidate.disk.index;
      for (const { disk } of running) disk.index = Math.min(disk.index, candidate.disk.index);
      return;
    }
  }

  #hasQuorum(candidate: Running, byId: ReadonlyMap<string, Running>): boolean {
    const voters = this.seatsAt(candidate.disk.index).filter(({ learner }) => !learner);
    if (!voters.some(({ id }) => id === idOf(candidate.disk))) return false;
    const votes = voters.filter(({ id }) => {
      const voter = byId.get(id);
      return voter !== undefined && voter.disk.index <= candidate.disk.index;
    });
    return votes.length >= Math.floor(voters.length / 2) + 1;
  }

  /** Sends each running member some of the entries that it lacks. A new member, or one that is far behind, gets a snapshot. */
  replicate(running: readonly Running[], onSnapshot: (disk: Disk, from: string) => void): void {
    if (this.leader === null) return;
    const snapshotIndex = this.entries.length - ENTRIES_AFTER_SNAPSHOT;
    for (const { disk } of running) {
      if (disk.index >= this.entries.length || !this.#random.chance(0.6)) continue;
      if (disk.index === 0 || disk.index < snapshotIndex) onSnapshot(disk, this.leader);
      disk.index = Math.min(this.entries.length, Math.max(disk.index + 5, snapshotIndex));
    }
  }

  /** Appends an entry to the leader and a quorum of voters. Throws if there is none. */
  propose(entry: Entry, running: readonly Running[]): void {
    this.elect(running);
    if (this.leader === null) throw new ConsensusError("etcdserver: no leader");
    // A membership change is committed by the voters from before it.
    const { seats } = this;
    const voters = new Set(seats.filter(({ learner }) => !learner).map(({ id }) => id));
    const needed = Math.floor(voters.size / 2) + 1;
    const able = running.filter(({ disk }) => voters.has(idOf(disk)));
    if (able.length < needed) throw new ConsensusError("etcdserver: request timed out");
    this.entries.push(entry);
    const end = this.entries.length;
    const leader = running.find(({ disk }) => idOf(disk) === this.leader);
    if (leader !== undefined) leader.disk.index = end;
    const others = able.filter((each) => each !== leader);
    let have = leader !== undefined && voters.has(idOf(leader.disk)) ? 1 : 0;
    // The last members always accept the entry if a quorum needs them.
    for (const [at, { disk }] of others.entries()) {
      const left = others.length - at;
      if (have + left <= needed || this.#random.chance(0.7)) {
        disk.index = end;
        have++;
      }
    }
  }

  reseat(seats: readonly Seat[], running: readonly Running[]): void {
    this.propose({ kind: "seats", seats }, running);
    const gone = (id: string): boolean => !seats.some((seat) => seat.id === id);
    for (const { disk } of running) if (gone(idOf(disk))) disk.removed = true;
    if (this.leader !== null && gone(this.leader)) this.leader = null;
  }

  get writes(): readonly number[] {
    return writesOf(this.entries);
  }

  has(write: number): boolean {
    return this.entries.some((entry) => entry.kind === "write" && entry.id === write);
  }
}

export function writesOf(entries: readonly Entry[]): readonly number[] {
  return entries.flatMap((entry) => (entry.kind === "write" ? [entry.id] : []));
}

export function idOf(disk: Disk): string {
  return disk.identity === null ? "" : disk.identity.memberId.toString(16);
}
