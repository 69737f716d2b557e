/** Hands out the jobs that have random input again and again, each time with a fresh seed, until a deadline. */
import { randomInt } from "node:crypto";
import { type Job, nameOf } from "./jobs.ts";
import { type Task, taskOf } from "./schedule.ts";

/** Tests add to a seed, and the sum must fit into 31 bits. */
const SEED_MAX = 2 ** 28;

export class Search {
  #jobs: readonly Job[];
  readonly #secondsOf: (job: Job) => number;
  readonly #secondsLeft: () => number;
  #round: Job[] = [];

  constructor(jobs: readonly Job[], secondsOf: (job: Job) => number, secondsLeft: () => number) {
    this.#jobs = jobs;
    this.#secondsOf = secondsOf;
    this.#secondsLeft = secondsLeft;
  }

  /** Leaves out the jobs that are not expected to end in time, since the deadline would discard their work. */
  next(): Task | undefined {
    const left = this.#secondsLeft();
    const fits = (job: Job): boolean => this.#secondsOf(job) < left;
    this.#round = this.#round.filter(fits);
    if (this.#round.length === 0) this.#round = roundOf(this.#jobs.filter(fits));
    const job = this.#round.shift();
    if (job === undefined) return undefined;
    const env = { ...job.env, SEED: String(randomInt(2, SEED_MAX)) };
    return taskOf({ ...job, env, name: nameOf(job.path, env) }, this.#secondsOf(job));
  }

  /** Stops repeating the file of a failed task. Further seeds would mostly find the same bug. */
  drop(failed: string): void {
    const isOther = ({ path }: Job): boolean => !failed.startsWith(`${path} `);
    this.#jobs = this.#jobs.filter(isOther);
    this.#round = this.#round.filter(isOther);
  }
}

/** The order is random, so that short searches on different days try different files. */
function roundOf(jobs: readonly Job[]): Job[] {
  return jobs
    .flatMap((job) => Array.from({ length: job.turns }, () => ({ job, place: Math.random() })))
    .toSorted((a, b) => a.place - b.place)
    .map(({ job }) => job);
}
