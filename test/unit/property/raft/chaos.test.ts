/**
 * Random steps, lost and repeated messages, crashes and membership changes never violate an invariant of Raft. One seed
 * determines a run; the first line of a failure contains the command that repeats it.
 */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { setVerifying } from "../../../../src/base/assert.ts";
import type { Random } from "../../../../src/base/ports.ts";
import { Prng } from "../../../../src/base/prng.ts";
import type { Message } from "../../../../src/raft/message.ts";
import type { Entry } from "../../../../src/raft/types.ts";
import type { MembershipChange } from "../../../support/membership.ts";
import { runs } from "../../../support/runs.ts";
import { Member, entryText, id, index, term } from "../../src/raft/member.ts";
import { SEED } from "../../../support/seed.ts";

setVerifying(true);

/** Whether a restart would leave the member unable to vote for another one in this term. */
function hasDurableVote({ id: self, log: { hardState } }: Member, at: number): boolean {
  return hardState.term > at || (hardState.term === at && hardState.vote === self);
}

class Cluster {
  readonly random: Random;
  readonly members: Member[] = [];
  inFlight: Message[] = [];
  /** By index: the entry that members applied there. */
  readonly applied: string[] = [];
  readonly checked: Map<Member, number> = new Map();
  /** By term: its leader. */
  readonly leaders: Map<number, bigint> = new Map();
  /** By term: the commit index of its leader, and how many reads that member had answered. */
  readonly atElection: Map<number, { commit: number; reads: number }> = new Map();
  /** By waiting read: the highest commit index of any member when the read arrived. */
  readonly reads: Map<number, number> = new Map();
  readonly readsSeen: Map<Member, number> = new Map();
  readonly side: Map<bigint, number> = new Map();
  /** Probability that a disk completes all its writes when it is chosen. */
  readonly diskSpeed: number;
  #request = 0;
  #text = 0;

  constructor(seed: number) {
    this.random = new Prng(seed);
    this.diskSpeed = this.random.next() < 0.4 ? 0.1 : 0.9;
    const voters = this.random.between(1, 6);
    const membership = {
      voters: Array.from({ length: voters }, (_, at) => id(at + 1)),
      learners: this.random.next() < 0.3 ? [id(voters + 1)] : [],
    };
    const config = {
      random: this.random,
      preVote: this.random.next() < 0.5,
      checkQuorum: this.random.next() < 0.5,
      skipsHeartbeats: this.random.next() < 0.5,
      inflightMessagesMax: this.random.between(1, 6),
      appendBytesMax: this.random.between(1, 20),
      uncommittedBytesMax: 200,
      cachedBytesMax: this.random.next() < 0.5 ? 0 : 2000,
    };
    for (let at = 1; at <= 6; at++) this.members.push(new Member(id(at), { membership, config }));
  }

  get highestCommit(): number {
    return Math.max(...this.members.map((member) => member.status.commit));
  }

  pick(): Member {
    const member = this.members[this.random.between(0, this.members.length)];
    assert.ok(member !== undefined);
    return member;
  }

  step(): void {
    const member = this.pick();
    const roll = this.random.next();
    if (roll < 0.3) this.deliver();
    else if (roll < 0.6) {
      if (member.raft.hasReady()) member.takeReady();
    } else if (roll < 0.7) {
      // Slow disks let writes pile up, so that entries are replaced while they are being written.
      const luck = this.random.next();
      if (luck < this.diskSpeed) while (member.writeOne());
      else if (luck < 2 * this.diskSpeed) member.writeOne();
    } else if (roll < 0.75) while (member.applyOne() && this.random.next() < 0.7);
    else if (roll < 0.83) member.tick(this.random.between(1, 4));
    else if (roll < 0.91) this.propose(member);
    else if (roll < 0.97) this.read(member);
    else if (this.random.next() < 0.5) this.disturb(member);
    else this.part();
    this.collect(member);
    this.check();
  }

  /** Messages from one side to the other are lost, until the next partition. */
  part(): void {
    const parted = this.random.next() < 0.5;
    for (const one of this.members) {
      this.side.set(one.id, parted && this.random.next() < 0.4 ? 1 : 0);
    }
  }

  collect(member: Member): void {
    for (const message of member.outbox.splice(0)) {
      // A pre-vote that is requested or granted names a term that has not begun.
      const isAhead =
        message.kind === "preVote" || (message.kind === "preVoteReply" && !message.rejected);
      if (this.leaders.get(message.term) === member.id && !isAhead)
        assert.ok(hasDurableVote(member, message.term), `${message.kind} waits for the vote`);
      if (this.side.get(message.from) === this.side.get(message.to)) this.inFlight.push(message);
    }
  }

  deliver(): void {
    for (let count = this.random.between(1, 12); count > 0 && this.inFlight.length > 0; count--) {
      // Mostly the oldest message, sometimes any: messages overtake each other.
      const at = this.random.next() < 0.8 ? 0 : this.random.between(0, this.inFlight.length);
      const message = this.inFlight[at];
      assert.ok(message !== undefined);
      const fate = this.random.next();
      if (fate > 0.03) this.inFlight.splice(at, 1); // otherwise it is delivered again later
      if (fate < 0.9) this.members[Number(message.to) - 1]?.receive(message);
    }
  }

  propose(member: Member): void {
    if (this.random.next() < 0.9) {
      member.propose(`v${this.#text++}`);
      return;
    }
    const kinds = ["addVoter", "addLearner", "remove"] as const;
    const kind = kinds[this.random.between(0, 3)] ?? "remove";
    const change: MembershipChange = { kind, id: id(this.random.between(1, 7)) };
    member.proposeChange(change);
  }

  read(member: Member): void {
    const request = ++this.#request;
    const outcome = member.raft.step({ kind: "read", request });
    if (outcome === "done") this.reads.set(request, this.highestCommit);
  }

  disturb(member: Member): void {
    const roll = this.random.next();
    const other = this.pick();
    if (roll < 0.25) this.crash(member);
    else if (roll < 0.4) member.raft.step({ kind: "campaign" });
    else if (roll < 0.5) member.raft.step({ kind: "transfer", target: other.id });
    else if (roll < 0.55) member.raft.step({ kind: "unreachable", peer: other.id });
    else if (roll < 0.6) {
      const refusals = this.random.between(0, 12);
      for (const { raft } of [member, other])
        raft.step({ kind: "disconnected", peer: member.status.leader, refusals });
    } else if (roll < 0.7) {
      member.raft.step({ kind: "snapshotEnded", peer: other.id });
    } else if (roll < 0.75) {
      // An outdated report of a write.
      const [at, of] = [this.random.between(1, 60), this.random.between(1, 30)];
      const written = member.log.term(index(Math.min(at, member.log.lastIndex())));
      if (written === of) member.raft.step({ kind: "persisted", index: index(0), term: term(of) });
    } else if (roll < 0.85) this.inFlight = this.inFlight.filter(() => this.random.next() < 0.5);
    else this.compact(member);
  }

  crash(member: Member): void {
    // A sole voter leads before its vote is durable. If the crash erases its vote, the term is free again. `collect` and
    // `checkLeader` show that such a leader has sent, committed, and answered nothing.
    for (const [at, leader] of this.leaders)
      if (leader === member.id && !hasDurableVote(member, at)) this.leaders.delete(at);
    // The process forgets its reads.
    member.restart();
    this.readsSeen.set(member, member.reads.length);
  }

  compact(member: Member): void {
    const { log, applied } = member;
    // The log can be compacted up to the applied index, and a snapshot offered, if no write in flight replaces these entries.
    if (applied.index <= log.origin.index || applied.index > log.lastIndex()) return;
    const reached = log.term(applied.index);
    if (reached === null) return;
    log.compact(applied.index, applied.membership);
    log.offered = { index: applied.index, term: reached, membership: applied.membership };
  }

  check(): void {
    for (const member of this.members) {
      const { role, commit, persisted, applied } = member.status;
      if (role === "leader") this.checkLeader(member);
      assert.ok(applied <= commit && applied <= persisted, "only what is durable is applied");
      for (let from = this.checked.get(member) ?? 0; from < member.history.length; from++) {
        this.checkApplied(member.history[from]);
      }
      this.checked.set(member, member.history.length);
      for (let from = this.readsSeen.get(member) ?? 0; from < member.reads.length; from++) {
        const state = member.reads[from];
        assert.ok(state !== undefined);
        const floor = this.reads.get(state.request);
        assert.ok(floor !== undefined, `read ${state.request} is answered once`);
        assert.ok(state.index >= floor, `read ${state.request} at ${state.index} sees ${floor}`);
        this.reads.delete(state.request);
      }
      this.readsSeen.set(member, member.reads.length);
      for (const request of member.readsLost.splice(0)) {
        assert.ok(this.reads.delete(request), `read ${request} is answered once`);
      }
    }
  }

  checkLeader(member: Member): void {
    const { term: at, commit, membership } = member.status;
    if (!this.leaders.has(at)) {
      this.leaders.set(at, member.id);
      this.atElection.set(at, { commit, reads: member.reads.length });
    }
    assert.equal(this.leaders.get(at), member.id, `term ${at} has one leader`);
    if (hasDurableVote(member, at)) return;
    assert.deepEqual(membership.voters, [member.id], "only a sole voter leads before its vote");
    const now = { commit, reads: member.reads.length };
    assert.deepEqual(now, this.atElection.get(at), "commits and reads wait for the vote");
  }

  checkApplied(entry: Entry | undefined): void {
    assert.ok(entry !== undefined);
    const text = entryText(entry);
    const known = this.applied[entry.index] ?? text;
    assert.equal(text, known, "an index is one entry, everywhere and for good");
    this.applied[entry.index] = text;
  }

  /** All faults end: the members must agree and serve again. */
  converge(): void {
    this.side.clear();
    for (let round = 0; round < 400; round++) {
      for (const member of this.members) {
        member.tick();
        member.settle();
        this.collect(member);
      }
      this.check();
      const now = this.inFlight;
      this.inFlight = [];
      for (const message of now) this.members[Number(message.to) - 1]?.receive(message);
      for (const member of this.members) {
        for (const peer of member.status.progress) {
          if (peer.state !== "snapshot" || round % 20 !== 19) continue;
          member.raft.step({ kind: "snapshotEnded", peer: peer.id });
        }
      }
      // Without check-quorum, a removed leader may never learn of its successor.
      const leader = this.members
        .toSorted((a, b) => b.status.term - a.status.term)
        .find((member) => member.status.role === "leader");
      if (leader !== undefined && round % 10 === 0) this.compact(leader);
      if (round > 100 && this.settled(leader)) return;
    }
    assert.fail("a healed cluster agrees");
  }

  settled(leader: Member | undefined): boolean {
    if (leader === undefined) return false;
    const { term: at, lastIndex, membership } = leader.status;
    return [...membership.voters, ...membership.learners].every((one) => {
      const status = this.members[Number(one) - 1]?.status;
      return status !== undefined && status.term === at && status.applied === lastIndex;
    });
  }
}

const RUNS = Number(process.env["CHAOS_RUNS"] ?? runs(600));
const FIRST = SEED;
const STEPS = 2500;

describe("Raft under any order of events", () => {
  it("never violates an invariant, and agrees once the faults end (raft-1, raft-2, raft-7, raft-8, raft-11)", () => {
    for (let seed = FIRST; seed < FIRST + RUNS; seed++) {
      const cluster = new Cluster(seed);
      try {
        for (let step = 0; step < STEPS; step++) cluster.step();
        cluster.converge();
      } catch (cause) {
        const message = cause instanceof Error ? cause.message : String(cause);
        throw new Error(`SEED=${seed} CHAOS_RUNS=1: ${message}`, { cause });
      }
    }
  });
});
