/** The sums of many runs. */
import type { Outcome } from "./cluster.ts";
import { faultTable } from "./fault-matrix.ts";

export class Totals {
  readonly #reached = new Map<string, number>();
  #seeds = 0;
  #simulatedMs = 0;
  #events = 0;
  #operations = 0;
  #answered = 0;
  #slowest: Pick<Outcome, "seed" | "healedMs"> = { seed: 0, healedMs: 0 };

  add(outcome: Outcome): void {
    this.#seeds++;
    this.#simulatedMs += outcome.simulatedMs;
    this.#events += outcome.events;
    this.#operations += outcome.operations;
    this.#answered += outcome.answered;
    if (outcome.healedMs > this.#slowest.healedMs) this.#slowest = outcome;
    for (const [name, count] of outcome.reached)
      this.#reached.set(name, (this.#reached.get(name) ?? 0) + count);
  }

  /** What the runs have reached, how often each fault was tried, and the sums. */
  lines(): readonly string[] {
    const names = [...this.#reached].toSorted(([a], [b]) => (a < b ? -1 : 1));
    const reached = names.map(([name, count]) => `${name.padEnd(32)} ${count}`);
    return [...reached, ...faultTable(this.#reached), this.summary()];
  }

  summary(): string {
    const { seed, healedMs } = this.#slowest;
    return (
      `${this.#seeds} seeds, ${(this.#simulatedMs / 60_000).toFixed(0)} simulated minutes, ${this.#events} events, ` +
      `${this.#answered} of ${this.#operations} requests answered, healed within ${healedMs.toFixed(0)} ms (seed ${seed})`
    );
  }
}
