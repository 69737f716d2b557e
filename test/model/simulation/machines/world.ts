/**
 * Simulated machines with a common time and network. One thread and one seed decide everything that happens: the next event
 * begins only after all promises of the last one are settled, so the same seed always gives the same run.
 */
import { Prng } from "../../../../src/base/prng.ts";
import { Schedule } from "../clock.ts";
import type { Bucket } from "./bucket.ts";
import type { Machine } from "./machine.ts";
import { Network } from "./network.ts";

const EVENTS_PER_ITERATION = 100;

export class World {
  readonly schedule: Schedule = new Schedule();
  readonly random: Prng;
  readonly network: Network;
  readonly machines: Machine[] = [];
  /** Those of the object store, by name. */
  readonly buckets: Map<string, Bucket> = new Map();
  /** Number of events so far that did something. */
  events = 0;
  /** Set by what runs code of a process, and by what does not because the process has ended or waits for nothing any more. */
  hasRun = false;
  hasSkipped = false;
  /** Called between any two events. It throws to end the run. */
  invariant: () => void = () => {};
  #failure: unknown = null;

  constructor(seed: number) {
    this.random = new Prng(seed);
    this.network = new Network(this.schedule, this.random.fork("network"));
  }

  /**
   * Runs until `done` returns true. Resolves with false if that takes longer than `withinMs` of simulated time, and rejects if an
   * event throws.
   */
  async run(withinMs: number, done: () => boolean = () => false): Promise<boolean> {
    const until = this.schedule.now() + withinMs;
    const { promise, resolve, reject } = Promise.withResolvers<boolean>();
    let isOver = false;
    const end = (settle: () => void): void => {
      isOver = true;
      settle();
    };
    const next = (): void => {
      if (isOver) return;
      if (this.#failure !== null) end(() => reject(this.#failure));
      else if (done()) end(() => resolve(true));
      else this.#step(until, end, resolve, reject);
    };
    // Node settles all promises between two callbacks of `setImmediate`, and looks for real events only after all of them.
    const plan = (): void => {
      if (isOver) return;
      for (let count = 0; count < EVENTS_PER_ITERATION; count++) setImmediate(next);
      setImmediate(plan);
    };
    plan();
    return await promise;
  }

  /** Ends the run with an error that no event has thrown, such as a rejected promise. */
  fail(error: unknown): void {
    this.#failure ??= error;
  }

  #step(
    until: number,
    end: (settle: () => void) => void,
    resolve: (isDone: boolean) => void,
    reject: (error: unknown) => void,
  ): void {
    try {
      this.invariant();
      do {
        this.hasRun = false;
        this.hasSkipped = false;
        if (!this.schedule.step(until)) {
          this.schedule.runUntil(until);
          end(() => resolve(false));
          return;
        }
        // No promises have to settle after an event that has run no code.
      } while (this.hasSkipped && !this.hasRun);
      this.events++;
    } catch (error) {
      end(() => reject(error));
    }
  }
}
