/** An ordinary day: latency and CPU time far below saturation. */
import { DAY, DAY_FIGURES, DAY_KEYS } from "./bars.ts";
import { type Setting, startCluster, targetOf } from "./comparison.ts";
import { type Figures, type Side, SIDES, sidesInTurn } from "./figures.ts";
import { type Phase, runPhases } from "./kubeload.ts";

const IDLE = "day-idle";

/** Each phase lasts `seconds`. One cluster idles while the other is measured. */
export async function compareDay(
  figures: Figures,
  setting: Setting,
  rounds: number,
  seconds: number,
): Promise<void> {
  await using a = await startCluster(figures.names.a, setting);
  await using b = await startCluster(figures.names.b, setting);
  const run = async (side: Side, phases: readonly string[]): Promise<Phase[]> => {
    console.error(`${figures.names[side]}: ${phases.join(", ")}`);
    const flags = [`--keys=${DAY_KEYS}`, `--phases=${phases.join()}`, `--interval=${seconds}s`];
    return await Array.fromAsync(runPhases(targetOf({ a, b }[side]), flags));
  };
  const measure = async (side: Side, phases: readonly string[]): Promise<void> => {
    for (const measured of await run(side, phases)) note(figures, side, measured);
  };
  const busy = Object.keys(DAY).filter((phase) => phase !== IDLE);
  // On an ordinary day, V8 has compiled the code for each of these loads long ago.
  for (const side of SIDES) await run(side, ["create", ...busy]);
  for (let round = 0; round < rounds; round++)
    for (const side of sidesInTurn(round)) await measure(side, busy);
  const idle = Array.from({ length: rounds }, () => IDLE);
  await Promise.all(SIDES.map((side) => measure(side, idle)));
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
