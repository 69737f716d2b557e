/** Faults of processes, disks and links, one after the other and at the same time. */
import { setTimeout as sleep } from "node:timers/promises";
import type { Prng } from "../../../src/base/prng.ts";
import { exponential, pick } from "../../support/random.ts";
import type { Machine } from "./machines.ts";

/** Each run has a mean pause between two faults of its own, from quiet to hopeless. */
const PAUSE_MS = { min: 500, max: 3_000 };
const LASTS_MS = 1_000;
const SLOW_WRITE_MS_MAX = 100;
/** After a fault that may have ended a process, it gets this long to end before it is started again. */
const SETTLE_MS = 500;

type Fault = (machines: readonly Machine[]) => () => void;

export class Faults {
  readonly counts: Map<string, number> = new Map();
  readonly #machines: readonly Machine[];
  readonly #initialCluster: string;
  readonly #random: Prng;

  constructor(machines: readonly Machine[], initialCluster: string, random: Prng) {
    this.#machines = machines;
    this.#initialCluster = initialCluster;
    this.#random = random;
  }

  /** Causes faults for so long. Resolves when all of them have ended, and all members were started. */
  async run(milliseconds: number): Promise<void> {
    const until = performance.now() + milliseconds;
    const ending: Promise<void>[] = [];
    const kinds = Object.entries(this.#kinds());
    const pauseMs = PAUSE_MS.min * (PAUSE_MS.max / PAUSE_MS.min) ** this.#random.next();
    while (performance.now() < until) {
      await sleep(exponential(this.#random, pauseMs));
      const [name, begin] = pick(this.#random, kinds);
      this.counts.set(name, (this.counts.get(name) ?? 0) + 1);
      const end = begin(this.#machines);
      ending.push(sleep(exponential(this.#random, LASTS_MS)).then(end));
    }
    await Promise.all(ending);
    await sleep(SETTLE_MS);
    for (const machine of this.#machines) machine.start(this.#initialCluster);
  }

  #kinds(): Readonly<Record<string, Fault>> {
    const one = (): Machine => this.#any();
    const start = (machine: Machine): void => machine.start(this.#initialCluster);
    return {
      "process killed": () => {
        const victim = one();
        victim.signal("SIGKILL");
        return () => start(victim);
      },
      "all processes killed": (machines) => {
        for (const machine of machines) machine.signal("SIGKILL");
        return () => machines.forEach(start);
      },
      "process stopped": () => {
        const victim = one();
        victim.signal("SIGSTOP");
        return () => victim.signal("SIGCONT");
      },
      "member cut off": (machines) => {
        const victim = one();
        const others = machines.filter((machine) => machine !== victim);
        for (const other of others) victim.cut(other, true);
        return () => others.forEach((other) => victim.cut(other, false));
      },
      "link cut in one direction": (machines) => {
        const from = one();
        const to = one();
        if (from === to || machines.length === 1) return () => {};
        from.cut(to, true);
        return () => from.cut(to, false);
      },
      "network slow": () => {
        const victim = one();
        victim.slowLink(true);
        return () => victim.slowLink(false);
      },
      "disk slow": () => {
        const victim = one();
        victim.harmDisk(this.#random.between(1, SLOW_WRITE_MS_MAX));
        return () => victim.harmDisk(null);
      },
      "disk fails": () => {
        const victim = one();
        const excused = victim.excuse(this.#initialCluster);
        victim.harmDisk("EIO");
        return () => {
          victim.harmDisk(null);
          excused();
        };
      },
      "disk full": () => {
        const victim = one();
        const excused = victim.excuse(this.#initialCluster);
        victim.fill(true);
        return () => {
          victim.fill(false);
          excused();
        };
      },
    };
  }

  #any(): Machine {
    return pick(this.#random, this.#machines);
  }
}
