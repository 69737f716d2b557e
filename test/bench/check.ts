/** `npm run bench -- --check`: whether a commit has made Quorate much slower, or much more costly. */
import { BARS, CHECK_KEYS, DISK_ROW, MEMORY_ROW, misses, PHASES, THREE_MEMBERS } from "./bars.ts";
import { Comparison } from "./comparison.ts";
import type { Figures } from "./figures.ts";
import { compareLoad } from "./load.ts";
import { workloadsWithBars } from "./small-values.ts";

/** Another process may disturb a round, so what fails is measured again, and judged by the median of all its rounds. */
const ROUNDS = [1, 2, 2];
const LOAD_ROWS = [...Object.values(PHASES).map(({ row }) => row), DISK_ROW, MEMORY_ROW];

/** The rows that fail the check, each with a message. */
export function failures(figures: Figures): ReadonlyMap<string, string> {
  const found = new Map<string, string>();
  for (const [row, bar] of BARS) {
    const [figure, bound] = [figures.figureOf(row), bar.check];
    if (!misses(bar, figure, bound)) continue;
    const demand = bar.isCost ? ", but may be at most" : " of etcd's rate, but must be at least";
    found.set(row, `${row}: ${figure.toFixed(2)}${demand} ${bound?.toFixed(2)}`);
  }
  return found;
}

/** Measures every row that has a bar. A row fails until it is measured, so the first round is no special case. */
export async function measureChecked(figures: Figures): Promise<void> {
  for (const rounds of ROUNDS) {
    const failed = failures(figures);
    if (LOAD_ROWS.some((row) => failed.has(row)))
      await compareLoad(figures, { members: 1 }, rounds, [
        `--keys=${CHECK_KEYS}`,
        "--read-time=500ms",
      ]);
  }
  const comparison = new Comparison(figures);
  for (const setting of [
    { members: 1, prefix: "" },
    { members: 3, prefix: THREE_MEMBERS },
  ]) {
    const { prefix } = setting;
    await comparison.with(setting, async (clusters) => {
      for (const rounds of ROUNDS) {
        const failed = failures(figures);
        const due = workloadsWithBars(prefix).filter(({ name }) => failed.has(`${prefix}${name}`));
        await comparison.runWorkloads(clusters, prefix, due, rounds);
      }
    });
  }
}
