/** An ordinary day: latency and CPU time far below saturation, on a new cluster for each side and round. */
import { DAY, DAY_FIGURES, DAY_KEYS } from "./bars.ts";
import { type Setting, startCluster, targetOf } from "./comparison.ts";
import { type Figures, type Side, sidesInTurn } from "./figures.ts";
import { type Phase, runPhases } from "./kubeload.ts";

/** Each phase lasts `seconds`. */
export async function compareDay(
  figures: Figures,
  setting: Setting,
  rounds: number,
  seconds: number,
): Promise<void> {
  // On an ordinary day, V8 has compiled the member's code long ago.
  const phases = ["create", "warm-up", ...Object.keys(DAY)].join();
  const flags = [`--keys=${DAY_KEYS}`, `--phases=${phases}`, `--interval=${seconds}s`];
  for (let round = 0; round < rounds; round++) {
    for (const side of sidesInTurn(round)) {
      await using cluster = await startCluster(figures.names[side], setting);
      for await (const measured of runPhases(targetOf(cluster), flags)) {
        console.error(`round ${round + 1}, ${figures.names[side]}: ${measured.phase}`);
        note(figures, side, measured);
      }
    }
  }
}

function note(figures: Figures, side: Side, measured: Phase): void {
  const title = DAY[measured.phase]?.title;
  if (title === undefined) return;
  const add = (figure: keyof typeof DAY_FIGURES, value = Number.NaN): void =>
    figures.note(`${title}: ${DAY_FIGURES[figure]}`, side, value);
  if (measured.count > 0) {
    add("p50", measured.p50Ms);
    add("p99", measured.p99Ms);
    add("get", measured.getP99Ms);
    add("watch", measured.watchP99Ms);
  }
  add("cpu", (100 * measured.serverCpuSeconds) / measured.seconds);
}
