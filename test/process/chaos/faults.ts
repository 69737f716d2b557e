/** Random faults of processes, disks and links, one after the other and at the same time. */
import { setTimeout as sleep } from "node:timers/promises";
import type { Prng } from "../../../src/base/prng.ts";
import type { Cluster, Member } from "../../support/cluster.ts";
import { type Bout, boutOf, fillDisk, harmLog, pause } from "../../support/faults.ts";
import { cutRoutes, throttleLink } from "../../support/private-network.ts";
import { exponential, pick } from "../../support/random.ts";

/** Each run has a mean pause between two faults of its own, from quiet to hopeless. */
const PAUSE_MS = { min: 500, max: 3_000 };
const LASTS_MS = 1_000;
const SLOW_WRITE_MS_MAX = 100;
/** After a fault that may have ended a process, it gets this long to end before it is started again. */
const SETTLE_MS = 500;
/** After the fault of a disk, a process may still end for this long. */
const EXCUSE_MS = 2_000;

/** Causes faults for so long, and counts each kind. Resolves when all of them have ended, and all members were started. */
export async function causeFaults(
  cluster: Cluster,
  random: Prng,
  milliseconds: number,
): Promise<Map<string, number>> {
  const counts = new Map<string, number>();
  const until = performance.now() + milliseconds;
  const ending: Promise<void>[] = [];
  const kinds = Object.entries(kindsOf(cluster, random, ending));
  const pauseMs = PAUSE_MS.min * (PAUSE_MS.max / PAUSE_MS.min) ** random.next();
  while (performance.now() < until) {
    await sleep(exponential(random, pauseMs));
    const [name, begin] = pick(random, kinds);
    counts.set(name, (counts.get(name) ?? 0) + 1);
    const { end } = begin();
    ending.push(sleep(exponential(random, LASTS_MS)).then(end));
  }
  // The end of a fault may add to the list.
  for (const each of ending) await each;
  await sleep(SETTLE_MS);
  revive(cluster, cluster.members);
  return counts;
}

function revive(cluster: Cluster, members: readonly Member[]): void {
  for (const member of members) if (!member.running) cluster.restart(member);
}

function kindsOf(
  cluster: Cluster,
  random: Prng,
  ending: Promise<void>[],
): Readonly<Record<string, () => Bout>> {
  const { members } = cluster;
  const one = (): Member => pick(random, members);
  const kill = (victims: readonly Member[]): Bout => {
    for (const victim of victims) victim.signal("SIGKILL");
    return boutOf(() => revive(cluster, victims));
  };
  const cut = (from: Member, others: readonly Member[]): Bout =>
    cutRoutes(
      from,
      others.filter((other) => other !== from),
    );
  const mayEnd = (begin: (victim: Member) => Bout): Bout => {
    const victim = one();
    const excuse = victim.mayExit();
    const bout = begin(victim);
    const recover = (): void => {
      excuse[Symbol.dispose]();
      revive(cluster, [victim]);
    };
    return boutOf(() => {
      bout.end();
      ending.push(sleep(EXCUSE_MS).then(recover));
    });
  };
  return {
    "process killed": () => kill([one()]),
    "all processes killed": () => kill(members),
    "process stopped": () => pause(one()),
    "member cut off": () => cut(one(), members),
    "link cut in one direction": () => cut(one(), [one()]),
    "network slow": () => throttleLink(one()),
    "disk slow": () => harmLog(one(), random.between(1, SLOW_WRITE_MS_MAX)),
    "disk fails": () => mayEnd((victim) => harmLog(victim, "EIO")),
    "disk full": () => mayEnd(({ dataDir }) => fillDisk(dataDir)),
  };
}
