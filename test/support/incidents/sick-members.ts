/** Each kind of sick member of the benchmark, and disks that are always slow. */
import { randomBytes } from "node:crypto";
import { tmpdir } from "node:os";
import type { Member } from "../cluster.ts";
import { leaderFirst } from "../members.ts";
import type { Fault, Sickness } from "../sickness.ts";
import { type Incident, type Scene, type Series, series, sick, type Staged } from "./scene.ts";

type Expected = Omit<Staged, "member" | "follow">;

const SLOW_DISK = { kind: "slowDisk", remedy: /faster one/ } as const;
const SLOW_NETWORK = { kind: "slowNetwork", remedy: /congestion/ } as const;
const CUT = { kind: "partition", remedy: /routes, firewalls/ } as const;

/** Ending the fault stands for a faster disk, a repaired network, or CPUs of its own. */
function begin(scene: Scene, sickness: Sickness, members: readonly Member[], fault: Fault) {
  const bouts = members.map((member) => sickness.begin(member, fault));
  const end = (): void => bouts.forEach((bout) => bout.end());
  scene.cleanup.defer(end);
  scene.trickle();
  return end;
}

function on(
  role: "leader" | "follower",
  fault: Fault,
  expected: Expected,
): Incident<Sickness>["stage"] {
  return async (scene, sickness) => {
    const [leader, follower] = await leaderFirst(scene.cluster);
    const member = role === "leader" ? leader : follower;
    return { ...expected, member: member.name, follow: begin(scene, sickness, [member], fault) };
  };
}

function onAll(fault: Fault, expected: Omit<Staged, "follow">): Incident<Sickness>["stage"] {
  return (scene, sickness) => {
    return { ...expected, follow: begin(scene, sickness, scene.cluster.members, fault) };
  };
}

export const SICK_DISKS: Series = series("sick disks and processes", sick({}), [
  {
    title: "the leader's durable writes never return",
    alerts: ["HighFsyncDurations", "HighCommitDurations", "HighNumberOfFailedProposals"],
    stage: on(
      "leader",
      { kind: "writes", ms: Infinity },
      {
        ...SLOW_DISK,
        cause: /disk of m\d has hung/,
        effect: /took over from/,
      },
    ),
  },
  {
    title: "a follower's durable writes take 300 ms",
    alerts: ["MemberImpaired"],
    stage: on(
      "follower",
      { kind: "writes", ms: 300 },
      { ...SLOW_DISK, cause: /disk/, effect: /impaired/ },
    ),
  },
  {
    title: "all disks take 30 ms for each write",
    stage: onAll(
      { kind: "writes", ms: 30 },
      {
        ...SLOW_DISK,
        member: /^m\d$/,
        cause: /usually takes \d+ ms\. It should take at most 10 ms/,
      },
    ),
  },
  {
    title: "a follower runs for 50 ms in every 500",
    alerts: ["LoopStalled"],
    stage: on(
      "follower",
      { kind: "starved", runsMs: 50, everyMs: 500 },
      {
        kind: "paused",
        cause: /paused or blocked \d+ times/,
        remedy: /Find what froze it/,
      },
    ),
  },
]);

/** A member measures its reads with direct I/O, which a file system in memory may lack. */
const ON_DISK = { parent: tmpdir(), flags: ["--unsafe-no-fsync"] };

export const SICK_READS: Series = series("slow reads", sick(ON_DISK), [
  {
    title: "a follower's reads take 500 ms",
    stage: on("follower", { kind: "reads", ms: 500 }, { ...SLOW_DISK, cause: /disk/ }),
  },
  {
    title: "the leader's reads never return",
    stage: on("leader", { kind: "reads", ms: Infinity }, { ...SLOW_DISK, cause: /disk/ }),
  },
]);

export const SICK_LINKS: Series = series("sick links", sick({}), [
  {
    title: "a follower's peer traffic is 200 ms late",
    alerts: ["MemberCommunicationSlow"],
    stage: on(
      "follower",
      { kind: "late", ms: 200 },
      { ...SLOW_NETWORK, cause: /round trip between m\d and its peers/ },
    ),
  },
  {
    title: "the leader is cut off",
    alerts: ["NoLeader"],
    stage: on(
      "leader",
      { kind: "cut" },
      { ...CUT, cause: /cut off from m\d and m\d/, effect: /took over from/ },
    ),
  },
  {
    title: "nothing that a follower sends arrives",
    stage: on(
      "follower",
      { kind: "cut", only: "out" },
      { ...CUT, cause: /cut off from m\d and m\d/ },
    ),
  },
  {
    title: "nothing arrives at a follower",
    stage: on(
      "follower",
      { kind: "cut", only: "in" },
      { ...CUT, cause: /cut off from m\d and m\d/ },
    ),
  },
  {
    title: "the link between the leader and one follower is cut",
    async stage(scene, sickness) {
      const [leader, follower] = await leaderFirst(scene.cluster);
      const follow = begin(scene, sickness, [follower], { kind: "cut", peer: leader });
      const ends = [leader.name, follower.name].toSorted().join(" and ");
      const cause = new RegExp(`between ${ends} has been cut`);
      return { ...CUT, member: null, cause, effect: /m\d counts as impaired/, follow };
    },
  },
  {
    title: "a follower's links are too thin for the load",
    alerts: ["FollowerFarBehind"],
    async stage(scene, sickness) {
      const [leader, follower] = await leaderFirst(scene.cluster);
      const follow = begin(scene, sickness, [follower], { kind: "thin", kbitPerSecond: 250 });
      const client = scene.clientOf(leader);
      scene.repeat(1, () => client.kv.put("large", randomBytes(4_000)), 50);
      return { ...SLOW_NETWORK, member: follower.name, cause: /network|links?\b/, follow };
    },
  },
  {
    title: "all peer traffic is 200 ms late",
    stage: onAll(
      { kind: "late", ms: 200 },
      { ...SLOW_NETWORK, member: null, cause: /between m0, m1, and m2/ },
    ),
  },
]);
