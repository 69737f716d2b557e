/**
 * An ordinary day: latency and CPU time far below saturation.
 *
 * Both clusters stay up for all rounds, and one idles while the other is measured. A member that idles for half a minute returns
 * memory, and V8 then compiles some code again. That adds about 15% to Quorate's CPU time at 50 writes a second.
 */
import { setTimeout as sleep } from "node:timers/promises";
import type { Cluster } from "../support/cluster.ts";
import { AFTER_LOAD, AT_REST, DAY, DAY_FIGURES, DAY_KEYS } from "./bars.ts";
import { type Setting, startCluster, targetOf } from "./comparison.ts";
import { type Figures, type Side, SIDES, sidesInTurn } from "./figures.ts";
import { type Phase, runPhases } from "./kubeload.ts";

/** Each phase of `kubeload` pauses this long before it measures. */
const PHASE_PAUSE_MS = 2_000;
const AFTER_LOAD_MS = 5_000;
const BEFORE_REST_MS = 60_000;

/** Each phase lasts `seconds`. One cluster idles while the other is measured. */
export async function compareDay(
  figures: Figures,
  setting: Setting,
  rounds: number,
  seconds: number,
): Promise<void> {
  const run = async (side: Side, cluster: Cluster, phases: readonly string[]): Promise<Phase[]> => {
    console.error(`${figures.names[side]}: ${phases.join(", ")}`);
    const flags = [`--keys=${DAY_KEYS}`, `--phases=${phases.join()}`, `--interval=${seconds}s`];
    return await Array.fromAsync(runPhases(targetOf(cluster), flags));
  };
  for (let round = 0; round < rounds; round++) {
    for (const side of sidesInTurn(round)) {
      await using cluster = await startCluster(figures.names[side], setting);
      await run(side, cluster, ["create"]);
      await sleep(AFTER_LOAD_MS - PHASE_PAUSE_MS);
      for (const measured of await run(side, cluster, ["day-500"]))
        note(figures, side, { ...measured, phase: AFTER_LOAD });
    }
  }

  await using a = await startCluster(figures.names.a, setting);
  await using b = await startCluster(figures.names.b, setting);
  const clusters = { a, b };
  const measure = async (side: Side, phases: readonly string[], skipped = 0): Promise<void> => {
    const all = await run(side, clusters[side], phases);
    for (const measured of all.slice(skipped)) note(figures, side, measured);
  };
  const busy = Object.keys(DAY).filter((phase) => phase !== AT_REST && phase !== AFTER_LOAD);
  // On an ordinary day, V8 has compiled the code for each of these loads long ago.
  for (const side of SIDES) await run(side, clusters[side], ["create", ...busy]);
  for (let round = 0; round < rounds; round++)
    for (const side of sidesInTurn(round)) await measure(side, busy);
  // The client reads all keys when it starts, so the same client also waits for the minute to pass.
  const waiting = Math.ceil(BEFORE_REST_MS / (seconds * 1000 + PHASE_PAUSE_MS));
  const atRest = Array.from({ length: waiting + rounds }, () => AT_REST);
  await Promise.all(SIDES.map((side) => measure(side, atRest, waiting)));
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
