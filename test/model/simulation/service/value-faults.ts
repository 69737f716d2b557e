/**
 * Keeps the value files of a run busy, and ends members in the middle of that work. A fault at a random time would rarely meet
 * the few milliseconds between two steps of a rewrite or a start.
 */
import { Maintenance } from "../../../../src/api/gen/methods.ts";
import { exponential, pick } from "../../../support/random.ts";
import type { Faults, FaultTarget } from "./faults.ts";
import type { ScenarioParts } from "./hung-transfers.ts";
import type { Member } from "./member.ts";

/** What the disk sees of each step. */
const STEPS: Readonly<Record<string, RegExp>> = {
  created: /^open .*\.values$/,
  written: /^write .*\.values$/,
  synced: /^fsync .*\.values$/,
  drafted: /^fsync .*\.values\.draft$/,
  renamed: /^rename .*\.values$/,
  deleted: /^rm .*\.values$/,
  cut: /^ftruncate .*\.values$/,
};
/** Mean times between two actions of a kind. */
const COMPACT_MS = 300;
const DEFRAGMENT_MS = 1_000;
const DAMAGE_MS = 15_000;
/** From a step to the end of the process: before the next call, after a few, or after the work that follows. */
const DELAYS_MS = [0, 0, 1, 3, 20, 200];
const TIMEOUT_MS = 1_000;

export class ValueFaults {
  readonly #parts: ScenarioParts;
  readonly #target: FaultTarget;
  readonly #faults: Faults;
  /** The chance that a step ends its member. */
  readonly #chances: ReadonlyMap<string, number>;
  #isOver = false;

  /** Begins at once. */
  constructor(parts: ScenarioParts, target: FaultTarget, faults: Faults) {
    this.#parts = parts;
    this.#target = target;
    this.#faults = faults;
    const { client, members, random, workload } = parts;
    this.#chances = new Map(
      Object.keys(STEPS).map((step) => [
        step,
        pick(random, step === "cut" ? [0, 0.3] : [0, 0.01, 0.1]),
      ]),
    );
    for (const member of members)
      member.machine.disk.onChange = (call, path) => this.#onChange(member, `${call} ${path}`);
    this.#every(COMPACT_MS, (member) => {
      const revision = workload.seenRevision - random.between(1, 10);
      if (revision > 1) void workload.requests.compact(member, revision);
    });
    this.#every(DEFRAGMENT_MS, (member) => {
      void client.call(member, Maintenance.defragment, {}, TIMEOUT_MS);
    });
    this.#every(DAMAGE_MS, (member) => this.#damage(member));
  }

  /** The caller starts the members that are down. */
  stop(): void {
    this.#isOver = true;
  }

  #every(meanMs: number, act: (member: Member) => void): void {
    const { random, world } = this.#parts;
    world.schedule.after(exponential(random, meanMs), () => {
      if (this.#isOver) return;
      act(pick(random, this.#target.members()));
      this.#every(meanMs, act);
    });
  }

  #onChange(member: Member, change: string): void {
    const { random, world } = this.#parts;
    const step = Object.keys(STEPS).find((name) => STEPS[name]?.test(change));
    if (step === undefined || this.#isOver) return;
    this.#count(`value file ${step}`);
    if (!random.chance(this.#chances.get(step) ?? 0)) return;
    world.schedule.after(pick(random, DELAYS_MS) * random.next(), () => {
      if (this.#isOver || !member.machine.isRunning) return;
      this.#count(`ended at a value file ${step}`);
      member.kill(random.chance(0.3));
      world.schedule.after(random.between(1, 100), () => member.start());
    });
  }

  #damage(member: Member): void {
    // Otherwise the others may be no quorum, without which a member cannot be rebuilt.
    if (this.#target.votersLeast < 3 || !this.#faults.loseCopy()) return;
    this.#count("value file damaged");
    member.damageValues(pick(this.#parts.random, ["bit", "sector"] as const));
  }

  #count(name: string): void {
    const { counts } = this.#faults;
    counts.set(name, (counts.get(name) ?? 0) + 1);
  }
}
