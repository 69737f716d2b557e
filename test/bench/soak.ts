/**
 * One member under the load of `npm run bench`, for longer. The exit code is 1 if a figure grows more than it may.
 *
 *   npm run bench -- soak [--keys 60000] [--minutes 30] [--rate UPDATES_PER_SECOND] [--memory-mib 1024]
 *
 * It updates, and compacts once a minute. The memory limit needs root; 0 is none. `--side` is `quorate`, `etcd`, or another
 * checkout. `--minute-seconds` shortens the minutes.
 */
import { parseArgs } from "node:util";
import { KEYS } from "./bars.ts";
import { startCluster, targetOf } from "./comparison.ts";
import { median, toLine, toTable } from "./figures.ts";
import { MIB, type Phase, runPhases } from "./kubeload.ts";
import { MemoryLimit } from "./memory-limit.ts";
import { diskMiB } from "./usage.ts";

/** The most that a figure may grow and still count as proportional, or as level. Times scatter more than sizes. */
const GROWTH_MAX = { time: 1.5, space: 1.2 };
/** Caches fill meanwhile, and the first compactions run. */
const WARM_UP_MINUTES = 2;

interface Growth {
  readonly row: string;
  readonly kind: keyof typeof GROWTH_MAX;
  readonly before: number;
  readonly after: number;
}

interface Sample extends Phase {
  readonly diskMiB: number;
}

const { values } = parseArgs({
  options: {
    keys: { type: "string", default: `${KEYS}` },
    minutes: { type: "string", default: "30" },
    "minute-seconds": { type: "string", default: "60" },
    rate: { type: "string", default: "0" },
    "memory-mib": { type: "string", default: "1024" },
    side: { type: "string", default: "quorate" },
  },
});
const keys = Number(values.keys);

/** Runs `kubeload` against a new member, and prints each phase as it ends. */
async function sample(flags: readonly string[]): Promise<Sample[]> {
  const limitBytes = Number(values["memory-mib"]) * MIB;
  using limit = limitBytes > 0 ? new MemoryLimit(limitBytes) : null;
  const wrapper = limit?.wrapper ?? [];
  const cluster = await startCluster(values.side, { members: 1, wrapper, quotaGiB: 64 });
  const samples: Sample[] = [];
  console.log(toLine(["phase", "s", "per s", "p99 ms", "compaction s", "memory MiB", "disk MiB"]));
  try {
    for await (const measured of runPhases(targetOf(cluster), flags)) {
      const { phase, seconds, perSecond, p99Ms, compactionSeconds = "" } = measured;
      const [memory, disk] = [measured.anonymousBytes / MIB, diskMiB(cluster.folder)];
      const name = `${samples.length}: ${phase}`;
      console.log(toLine([name, seconds, perSecond, p99Ms, compactionSeconds, memory, disk]));
      samples.push({ ...measured, diskMiB: disk });
    }
  } catch (thrown) {
    const member = cluster.member(0);
    console.error(`the member ${member.running ? "runs" : "has ended"}\n${member.logTail()}`);
    throw thrown;
  } finally {
    await cluster.stop();
  }
  return samples;
}

async function growWithTime(): Promise<void> {
  const minutes = Number(values.minutes);
  const third = Math.floor((minutes - WARM_UP_MINUTES) / 3);
  if (!(third > 0)) throw new Error(`--minutes must be at least ${WARM_UP_MINUTES + 3}`);
  const [, ...samples] = await sample([
    `--keys=${keys}`,
    `--phases=create${",soak".repeat(minutes)}`,
    `--interval=${values["minute-seconds"]}s`,
    `--rate=${values.rate}`,
  ]);
  const trend = (row: string, kind: Growth["kind"], of: (sample: Sample) => number): Growth => {
    const series = samples.slice(WARM_UP_MINUTES).map(of);
    return {
      row,
      kind,
      before: median(series.slice(0, third)),
      after: median(series.slice(-third)),
    };
  };
  judge(`minutes ${WARM_UP_MINUTES + 1} to ${WARM_UP_MINUTES + third}`, `the last ${third}`, [
    trend("disk space, MiB", "space", (each) => each.diskMiB),
    trend("anonymous memory, MiB", "space", (each) => each.anonymousBytes / MIB),
    trend("p99, ms", "time", (each) => each.p99Ms),
    trend("µs per update", "time", (each) => 1e6 / each.perSecond),
  ]);
}

function judge(first: string, second: string, growths: readonly Growth[]): void {
  const rows = growths.map(({ row, kind, before, after }) => {
    const most = GROWTH_MAX[kind];
    const holds = after / before <= most;
    if (!holds) process.exitCode = 1;
    return [row, before, after, after / before, holds ? `${most}` : `**${most} MISSED**`];
  });
  console.log(`\n${toTable(["", first, second, "ratio", "at most"], rows)}`);
}

// Ctrl-C also ends the member and the client. This process stays, to remove the files and the control group.
process.on("SIGINT", () => {});
await growWithTime();
