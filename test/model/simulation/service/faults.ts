/** The faults of a run. Each kind is on or off in a seed, and has its own frequency. */
import type { Prng } from "../../../../src/base/prng.ts";
import type { World } from "../machines/world.ts";
import { exponential, pick } from "../../../support/random.ts";
import { faultKinds, type Kind } from "./fault-kinds.ts";
import type { Member } from "./member.ts";
import type { Settings } from "./settings.ts";

export interface FaultTarget {
  readonly world: World;
  readonly clientAddress: string;
  members(): readonly Member[];
  /** So many of them vote at least. */
  readonly votersLeast: number;
}

const LASTS_MAX = 15_000;

export class Faults {
  readonly #target: FaultTarget;
  readonly #random: Prng;
  readonly #pace: number;
  readonly #kinds: ReadonlyMap<string, Kind>;
  /** How to end the faults that last. */
  readonly #ends = new Set<() => void>();
  readonly counts: Map<string, number> = new Map();
  #isOver = false;
  #hasLostCopy = false;

  /** Faults come and end `pace` times as fast as the table says. */
  constructor(
    target: FaultTarget,
    random: Prng,
    { pace, clockRates, has }: Pick<Settings, "pace" | "clockRates" | "has">,
    kindsOf: typeof faultKinds = faultKinds,
  ) {
    this.#target = target;
    this.#random = random;
    this.#pace = pace;
    const loseCopy = (): boolean => this.loseCopy();
    const all = Object.entries(kindsOf({ target, random, clockRates, has, loseCopy }));
    const share = pick(random, [0, 0.2, 0.4, 0.7]);
    this.#kinds = new Map(all.filter(([, kind]) => random.chance(kind.share ?? share)));
  }

  start(): void {
    for (const [name, kind] of this.#kinds) this.#plan(name, kind);
  }

  /** Ends all faults, and causes no more. */
  stop(): void {
    this.#isOver = true;
    for (const end of this.#ends) end();
    this.#ends.clear();
    this.#target.world.network.healAll();
  }

  /** Whether the data of one member may be lost or damaged now. Once in a run: a copy has to be left for the others. */
  loseCopy(): boolean {
    const mayLose = !this.#hasLostCopy && !this.#isOver;
    this.#hasLostCopy = true;
    return mayLose;
  }

  #plan(name: string, kind: Kind): void {
    this.#target.world.schedule.after(exponential(this.#random, kind.every / this.#pace), () => {
      if (this.#isOver) return;
      const end = kind.begin(this.#target.members());
      if (end !== null) {
        this.counts.set(name, (this.counts.get(name) ?? 0) + 1);
        this.#ends.add(end);
        const lasts = Math.min(LASTS_MAX, exponential(this.#random, kind.lasts / this.#pace));
        this.#target.world.schedule.after(lasts, () => {
          if (this.#ends.delete(end)) end();
        });
      }
      this.#plan(name, kind);
    });
  }
}
