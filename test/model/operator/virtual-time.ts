/** A clock that only advances when a test says so. */
import assert from "node:assert/strict";
import type { Time } from "../../../src/process/time.ts";
import { Schedule } from "../simulation/clock.ts";

/** A Monday, so that schedules are easy to read. */
const STARTS_AT = Date.UTC(2026, 0, 5);

export class VirtualTime implements Time {
  readonly #schedule = new Schedule();
  #skippedMs = 0;

  now(): number {
    return this.#schedule.now();
  }

  wall(): number {
    return STARTS_AT + this.#skippedMs + this.#schedule.now();
  }

  /** Sets the wall clock forward, in place of a long wait in which nothing happens. No timer runs earlier for it. */
  skip(milliseconds: number): void {
    this.#skippedMs += milliseconds;
  }

  after(milliseconds: number, act: () => void): () => void {
    let planned = true;
    this.#schedule.after(Math.max(0, milliseconds), () => {
      if (planned) act();
    });
    return () => {
      planned = false;
    };
  }

  /** Runs everything that is due within `milliseconds`. All promises settle between two steps. */
  async run(milliseconds: number): Promise<void> {
    const end = this.now() + milliseconds;
    do await settle();
    while (this.#schedule.step(end));
    this.#schedule.runUntil(end);
  }

  /** Advances the time until `holds` returns true. Fails after `milliseconds`. */
  async until(
    what: string,
    milliseconds: number,
    holds: () => boolean | Promise<boolean>,
  ): Promise<void> {
    const end = this.now() + milliseconds;
    for (;;) {
      await settle();
      if (await holds()) return;
      assert.ok(this.#schedule.step(end), `not within ${milliseconds} ms: ${what}`);
    }
  }
}

/** Waits until no promise can make progress without the clock. */
async function settle(): Promise<void> {
  await new Promise((resolve) => setImmediate(resolve));
}
