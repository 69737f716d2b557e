/** Many randomized runs in a worker thread. In the main thread the test runner would track millions of promises. */
import { once } from "node:events";
import { Worker } from "node:worker_threads";
import type { Verdict } from "./schedule.ts";
import type { SweepOrder } from "./sweep-worker.ts";

export interface Swept {
  readonly verdicts: readonly Verdict[];
  /** For each failed run: the seed that repeats it, the violations, and the events. */
  readonly complaints: readonly string[];
  /** One line for the log. */
  readonly summary: string;
}

/** Half of the young objects are garbage at once. A larger young generation avoids copying them. */
const YOUNG_MB = 64;

/** Stops at the first failed run. */
export async function sweep(order: SweepOrder): Promise<Swept> {
  const verdicts: Verdict[] = [];
  const worker = new Worker(new URL("./sweep-worker.ts", import.meta.url), {
    workerData: order,
    resourceLimits: { maxYoungGenerationSizeMb: YOUNG_MB },
  });
  worker.on("message", (verdict: Verdict) => verdicts.push(verdict));
  await once(worker, "exit");
  const complaints = verdicts.flatMap(({ seed, theme, breaches, story }) =>
    breaches.length === 0
      ? []
      : [`SEED=${seed} SWEEP_COUNT=1 (${theme})\n${breaches.join("\n")}\n${story.join("\n")}`],
  );
  return { verdicts, complaints, summary: summaryOf(verdicts) };
}

function summaryOf(verdicts: readonly Verdict[]): string {
  const sum = (of: (verdict: Verdict) => number): number =>
    verdicts.reduce((total, verdict) => total + of(verdict), 0);
  const themes = new Map<string, number>();
  for (const { theme } of verdicts)
    for (const each of theme.split(" and ")) themes.set(each, (themes.get(each) ?? 0) + 1);
  const each = [...themes].map(([theme, count]) => `${theme} ${count}`).join(", ");
  return `${verdicts.length} histories (${each}), ${sum(({ passes }) => passes)} passes, ${sum(({ kills }) => kills)} operators killed, ${sum(({ acknowledged }) => acknowledged)} acknowledged writes`;
}
