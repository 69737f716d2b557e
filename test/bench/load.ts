/** The main table: the load of a Kubernetes control plane, on a new cluster for each side and round. */
import { availableParallelism } from "node:os";
import { DISK_ROW, MEMORY_ROW, PHASES } from "./bars.ts";
import { type Setting, startCluster, targetOf } from "./comparison.ts";
import { type Figures, type Side, sidesInTurn } from "./figures.ts";
import { MIB, type Phase, runPhases } from "./kubeload.ts";

const POD_WRITES = new Set(["create", "update", "update-compacting"]);
/** The costs are those of the pods: the heartbeats come afterward. */
const LAST_OF_PODS = "delete";

/** `flags` go to `kubeload`. Only one side runs at a time, so that its background work cannot slow the other. */
export async function compareLoad(
  figures: Figures,
  setting: Setting,
  rounds: number,
  flags: readonly string[],
): Promise<void> {
  for (let round = 0; round < rounds; round++) {
    const both: Phase[] = [];
    for (const side of sidesInTurn(round))
      both.push(...(await measureSide(figures, setting, side, flags, round)));
    for (const [name, { row }] of Object.entries(PHASES)) {
      const rates = both.filter(({ phase }) => phase === name).map(clientLimit);
      figures.noteLimit(row, Math.max(...rates));
    }
  }
}

/** The rate at which the client alone would keep all processors busy. */
function clientLimit({ count, clientCpuSeconds }: Phase): number {
  return (count * availableParallelism()) / clientCpuSeconds;
}

async function measureSide(
  figures: Figures,
  setting: Setting,
  side: Side,
  flags: readonly string[],
  round: number,
): Promise<Phase[]> {
  const cluster = await startCluster(figures.names[side], setting);
  const members = cluster.members.length;
  const phases: Phase[] = [];
  let valueBytes = 0;
  try {
    for await (const measured of runPhases(targetOf(cluster), flags)) {
      const { phase, perSecond, p99Ms, serverCpuSeconds, count } = measured;
      phases.push(measured);
      console.error(`round ${round + 1}, ${figures.names[side]}: ${phase}, ${perSecond} per s`);
      const row = PHASES[phase]?.row;
      const cpu = (serverCpuSeconds * 1e6) / count;
      if (row !== undefined)
        figures.noteWorkload(row, side, { "per s": perSecond, "p99 ms": p99Ms, "CPU us": cpu });
      if (POD_WRITES.has(phase)) valueBytes += measured.valueBytes;
      if (phase !== LAST_OF_PODS) continue;
      figures.note(DISK_ROW, side, measured.diskBytes / valueBytes / members);
      figures.note(MEMORY_ROW, side, measured.anonymousBytes / MIB / members);
    }
  } finally {
    await cluster.stop();
  }
  return phases;
}
