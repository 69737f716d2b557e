/** The faults of a run. Each kind has its own schedule, and all are drawn from one seed. */
import type { Prng } from "../../src/base/prng.ts";
import type { MemberId, MembershipChange } from "../../src/raft/types.ts";
import { EntryKind } from "../../src/raft/types.ts";
import type { Schedule } from "./clock.ts";
import { encodeChange } from "./state-machine.ts";
import type { Member } from "./member.ts";
import type { Network } from "./network.ts";
import { exponential, pick, type RecurringFault, type Swarm } from "./swarm.ts";
import type { Trace } from "./trace.ts";

/** The cluster as faults and clients use it. */
export interface FaultTarget {
  readonly members: ReadonlyMap<MemberId, Member>;
  readonly network: Network;
  readonly schedule: Schedule;
  readonly trace: Trace;
  readonly swarm: Swarm;
  /** Members that have not stopped permanently. */
  alive(): readonly Member[];
  crash(member: Member): void;
  restart(member: Member): void;
  /** Adds a member with an empty disk; null if there are enough. */
  join(): Member | null;
  /** The membership according to the member that has applied most. */
  membership(): { readonly voters: readonly MemberId[]; readonly learners: readonly MemberId[] };
}

export class Faults {
  readonly #cluster: FaultTarget;
  readonly #random: Prng;
  #stopped = false;

  constructor(cluster: FaultTarget, random: Prng) {
    this.#cluster = cluster;
    this.#random = random;
  }

  start(): void {
    const { swarm } = this.#cluster;
    this.#recur("partition", swarm.partition, (lasts) => this.#partition(lasts));
    this.#recur("crash", swarm.crash, (lasts) => this.#crashOne(lasts));
    this.#recur("outage", swarm.outage, (lasts) => this.#crashAll(lasts));
    this.#recur("stall", swarm.stall, (lasts) => this.#stall(lasts));
    this.#recur("slowDisk", swarm.slowDisk, (lasts) => this.#slowDisk(lasts));
    const once = (every: number): RecurringFault => ({ every, lasts: 0 });
    this.#recur("transfer", once(swarm.transferEvery), () => this.#transfer());
    this.#recur("campaign", once(swarm.campaignEvery), () => this.#campaign());
    this.#recur("change", once(swarm.changeEvery), () => this.#change());
  }

  /** Starts no new faults. The caller ends those that last. */
  stop(): void {
    this.#stopped = true;
  }

  #recur(name: string, fault: RecurringFault, strike: (lasts: number) => void): void {
    if (fault.every === 0) return;
    const random = this.#random.fork(name);
    const plan = (): void => {
      this.#cluster.schedule.after(exponential(random, fault.every), () => {
        if (this.#stopped) return;
        strike(exponential(random, fault.lasts));
        plan();
      });
    };
    plan();
  }

  #after(delay: number, act: () => void): void {
    this.#cluster.schedule.after(delay, () => {
      if (!this.#stopped) act();
    });
  }

  #someone(): Member | null {
    const up = this.#cluster.alive().filter((member) => member.up);
    if (up.length === 0) return null;
    // Faults of leaders are the most interesting.
    const leader = up.find((member) => member.role === "leader");
    if (leader !== undefined && this.#random.chance(0.4)) return leader;
    return pick(this.#random, up);
  }

  /** Splits the members in a random way, after healing any earlier partition. */
  #partition(lasts: number): void {
    const { network, trace } = this.#cluster;
    const ids = this.#cluster.alive().map((member) => member.id);
    if (ids.length < 2) return;
    const shape = pick(this.#random, SHAPES);
    network.healAll();
    const oneWay = this.#random.chance(0.3);
    this.#cut(shape, shuffle(this.#random, ids), oneWay);
    trace.reached(`partition ${shape}${oneWay ? " one-way" : ""}`);
    trace.record("part", 0, SHAPES.indexOf(shape), oneWay ? 1 : 0, shape);
    this.#after(lasts, () => {
      network.healAll();
      trace.record("heal", 0, 0, 0);
    });
  }

  #cut(shape: (typeof SHAPES)[number], ids: readonly MemberId[], oneWay: boolean): void {
    const half = Math.floor(ids.length / 2);
    const sever = (some: readonly MemberId[], others: readonly MemberId[]): void => {
      for (const a of some) {
        for (const b of others) {
          if (a === b) continue;
          this.#cluster.network.block(a, b);
          if (!oneWay) this.#cluster.network.block(b, a);
        }
      }
    };
    switch (shape) {
      case "isolated member":
        sever(ids.slice(0, 1), ids.slice(1));
        return;
      case "isolated leader": {
        const leaders = ids.filter((id) => this.#cluster.members.get(id)?.role === "leader");
        sever(
          leaders,
          ids.filter((id) => !leaders.includes(id)),
        );
        return;
      }
      case "halves":
        sever(ids.slice(0, half), ids.slice(half));
        return;
      case "three parts": {
        const third = Math.ceil(ids.length / 3);
        sever(ids.slice(0, third), ids.slice(third));
        sever(ids.slice(third, 2 * third), ids.slice(2 * third));
        return;
      }
      case "bridge":
        // The first member reaches all others, but the two halves do not reach each other.
        sever(ids.slice(1, 1 + half), ids.slice(1 + half));
        return;
      case "ring":
        // Each member reaches only its two neighbors.
        for (let at = 0; at < ids.length; at++) {
          const far = ids.filter((_, other) => {
            const distance = Math.abs(at - other);
            return distance > 1 && distance < ids.length - 1;
          });
          sever(ids.slice(at, at + 1), far);
        }
        return;
    }
  }

  #crashOne(lasts: number): void {
    const member = this.#someone();
    if (member === null) return;
    this.#cluster.trace.reached("crash");
    this.#cluster.crash(member);
    this.#after(lasts, () => this.#cluster.restart(member));
  }

  #crashAll(lasts: number): void {
    this.#cluster.trace.reached("outage of all");
    for (const member of this.#cluster.alive()) {
      if (member.up) this.#cluster.crash(member);
      this.#after(lasts * this.#random.next(), () => this.#cluster.restart(member));
    }
  }

  #stall(lasts: number): void {
    const member = this.#someone();
    if (member === null) return;
    this.#cluster.trace.reached("stall");
    this.#cluster.trace.record("stall", Number(member.id), lasts, 0);
    member.stall(lasts);
  }

  #slowDisk(lasts: number): void {
    const member = this.#someone();
    if (member === null) return;
    this.#cluster.trace.reached("slow disk");
    this.#cluster.trace.record("slow", Number(member.id), lasts, 0);
    member.diskSlow = true;
    this.#after(lasts, () => {
      member.diskSlow = false;
    });
  }

  #transfer(): void {
    const from = this.#someone();
    const { voters, learners } = this.#cluster.membership();
    if (from === null) return;
    const target = pick(this.#random, this.#random.chance(0.9) ? voters : [...voters, ...learners]);
    this.#cluster.trace.reached("transfer asked");
    this.#cluster.trace.record("transfer", Number(from.id), Number(target), 0);
    from.enqueue({ kind: "transfer", target });
  }

  #campaign(): void {
    const member = this.#someone();
    if (member === null) return;
    this.#cluster.trace.reached("campaign ordered");
    member.enqueue({ kind: "campaign" });
  }

  #change(): void {
    const member = this.#someone();
    const change = this.#drawChange();
    if (member === null || change === null) return;
    this.#cluster.trace.reached(`change ${change.kind}`);
    this.#cluster.trace.record("change", Number(member.id), Number(change.id), 0, change.kind);
    const data = encodeChange(change);
    member.enqueue({ kind: "propose", entries: [{ kind: EntryKind.membership, data }] });
  }

  #drawChange(): MembershipChange | null {
    const random = this.#random;
    const { voters, learners } = this.#cluster.membership();
    const roll = random.next();
    if (learners.length > 0 && roll < 0.4) return { kind: "addVoter", id: pick(random, learners) };
    if (voters.length + learners.length > 3 && roll < 0.7) {
      return { kind: "remove", id: pick(random, [...voters, ...learners]) };
    }
    // A removed member returns with a new id and an empty disk.
    const fresh = this.#cluster.join();
    if (fresh === null) return null;
    return { kind: random.chance(0.7) ? "addLearner" : "addVoter", id: fresh.id };
  }
}

const SHAPES = [
  "isolated member",
  "isolated leader",
  "halves",
  "three parts",
  "bridge",
  "ring",
] as const;

function shuffle<T>(random: Prng, items: readonly T[]): T[] {
  const mixed = items.slice();
  for (let at = mixed.length - 1; at > 0; at--) {
    const other = random.between(0, at + 1);
    const item = mixed[at] as T;
    mixed[at] = mixed[other] as T;
    mixed[other] = item;
  }
  return mixed;
}
