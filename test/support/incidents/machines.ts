/** Processes that end or hang, and machines that lack CPU time, memory, disk space, or the right time. */
import { readFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { setTimeout as sleep } from "node:timers/promises";
import { assertDefined } from "../../../src/base/assert.ts";
import { findLeader } from "../client.ts";
import { mountSmall } from "../small-disk.ts";
import { commandOf } from "../cluster.ts";
import { until } from "../tools.ts";
import { ControlGroup } from "../control-groups.ts";
import { fillDisk, pause, setClock, withWrongClock } from "../faults.ts";
import { leaderFirst } from "../members.ts";
import { plain, prepare, type Series, series, type Setting, STABLE, WAIT_MS } from "./scene.ts";

export const PROCESSES: Series = series("processes that end or hang", STABLE, [
  {
    title: "the leader crashed, and its supervisor started it again",
    async stage(scene) {
      const [leader, ...followers] = await leaderFirst(scene.cluster);
      await leader.stop("SIGKILL");
      // A leader that returns quickly can be elected again.
      await findLeader(followers, WAIT_MS);
      await scene.cluster.bounce(leader);
      // A harmless pause, as on a busy machine, must not displace the crash.
      using _paused = pause(...followers);
      await sleep(350);
      const said = { cause: /killed or crashed/, effect: /took over from/, remedy: /previous log/ };
      return { kind: "crashed", member: leader.name, ...said, follow: null };
    },
  },
  {
    title: "the leader is killed while a client renews a lease there",
    alerts: ["MembersDown", "LeasesLost"],
    async stage(scene) {
      const [leader] = await leaderFirst(scene.cluster);
      const client = scene.clientOf(leader);
      const { id } = await client.leases.grant(5);
      let renewals = 0;
      scene.repeat(1, () => client.leases.renew(id).then(() => renewals++), 300);
      await until("the lease was renewed", WAIT_MS, () => renewals >= 5);
      await leader.stop("SIGKILL");
      return {
        kind: "down",
        member: leader.name,
        cause: /nothing listens/,
        effect: /took over from .* 1 lease ended/,
        remedy: /start it/,
        follow: () => scene.start(leader),
      };
    },
  },
  {
    title: "the leader's machine does not respond",
    async stage(scene) {
      const [leader] = await leaderFirst(scene.cluster);
      scene.cleanup.use(pause(leader));
      return {
        kind: "down",
        member: leader.name,
        cause: /paused or hangs/,
        effect: /took over from/,
        remedy: /restart it if it hangs/,
        follow: () => leader.stop("SIGKILL").then(() => scene.start(leader)),
      };
    },
  },
  {
    title: "a member was added and never started",
    alerts: ["TargetsMissing"],
    async stage(scene) {
      const added = await scene.cluster.prepareMember();
      scene.cluster.members.pop();
      await scene.ctl("member", "add", added.name, "--learner", `--peer-urls=${added.peerUrl}`);
      const id = await scene.idOf(added);
      const said = { cause: /was added, but has never started/, remedy: /or remove it/ };
      return { kind: "down", member: id, ...said, follow: () => scene.ctl("member", "remove", id) };
    },
  },
  {
    title: "two of three members are down",
    alerts: ["InsufficientMembers", "HighNumberOfFailedGRPCRequests"],
    async stage(scene) {
      const lost = [scene.cluster.member(1), scene.cluster.member(2)];
      await Promise.all(lost.map((member) => member.stop("SIGKILL")));
      return {
        kind: "noQuorum",
        member: null,
        cause: /m1 and m2 cannot be reached/,
        remedy: /Start the missing members/,
        follow: () => Promise.all(lost.map((member) => scene.start(member))),
      };
    },
  },
]);

export const PAUSES: Series = series("a pause", STABLE, [
  {
    title: "the leader was paused until another one took over",
    alerts: ["HighNumberOfLeaderChanges"],
    async stage(scene) {
      const [leader, ...followers] = await leaderFirst(scene.cluster);
      using _paused = pause(leader);
      await findLeader(followers, WAIT_MS);
      const said = {
        cause: /paused or blocked/,
        effect: /took over from/,
        remedy: /what froze it/,
      };
      return { kind: "paused", member: leader.name, ...said, follow: null };
    },
  },
]);

interface Machine {
  readonly group: ControlGroup;
  readonly disk: string;
}

/** m2 has a control group, a clock, and a disk of its own. */
const withMachine: Setting<Machine> = async (parent, body) => {
  const disk = mountSmall(256);
  if (typeof disk === "string") throw new Error(disk);
  using _disk = disk;
  using group = new ControlGroup("cpu");
  const scene = await prepare(parent, {});
  await scene.cluster.use(async (cluster) => {
    cluster.member(2).command = [...group.prefix, ...withWrongClock()];
    const flagsOf = (at: number): string[] => (at === 2 ? [`--data-dir=${disk.path}/data`] : []);
    await Promise.all(cluster.members.map((member, at) => cluster.bounce(member, ...flagsOf(at))));
    await body(scene, { group, disk: disk.path });
  });
};

export const RESOURCES: Series = series("a machine that lacks something", withMachine, [
  {
    title: "a CPU limit throttles a member",
    stage(scene, { group }) {
      group.limitCpu(0.02);
      scene.cleanup.defer(() => group.limitCpu(null));
      const client = scene.clientOf(scene.cluster.member(2));
      const stop = scene.repeat(4, () => client.kv.put("throttled", "v"), 10);
      const follow = (): void => {
        stop();
        group.limitCpu(null);
      };
      return {
        kind: "throttled",
        member: "m2",
        cause: /CPU limit/,
        remedy: /Raise its CPU limit/,
        follow,
      };
    },
  },
  {
    title: "a member's clock is ten minutes ahead",
    stage({ cluster }) {
      setClock(cluster.member(2), 600_000);
      const said = { cause: /10 min ahead of the others/, remedy: /time service/ };
      return { kind: "clock", member: "m2", ...said, follow: () => setClock(cluster.member(2), 0) };
    },
  },
  {
    title: "a member's disk is full",
    alerts: ["LogFull", "StateTransfersFailing"],
    stage(scene, { disk }) {
      // The member may use a few more blocks meanwhile.
      const full = fillDisk(disk, 256 * 1024);
      scene.trickle();
      const said = { cause: /disk of m2 is full/, remedy: /Free or add disk space/ };
      return { kind: "diskFull", member: "m2", ...said, follow: full.end };
    },
  },
]);

/** Files in memory would count toward the limit, and could not be reclaimed. */
const withMemoryGroup: Setting<ControlGroup> = async (_parent, body) => {
  using group = new ControlGroup("memory");
  const command = [...group.prefix, ...commandOf("quorate")];
  const setting = plain({ members: 1, command, flags: ["--unsafe-no-fsync"] });
  await setting(tmpdir(), (scene) => body(scene, group));
};

export const MEMORY: Series = series("little memory", withMemoryGroup, [
  {
    title: "a member is near its memory limit",
    stage(scene, group) {
      // The limit follows the process, which returns memory while it is idle.
      const limit = async (): Promise<void> => {
        const status = readFileSync(`/proc/${scene.cluster.member(0).pid}/status`, "utf8");
        const kibibytes = Number(assertDefined(/VmRSS:\s*(\d+)/.exec(status), "it runs")[1]);
        group.limitMemory(Math.round(1.08 * 1024 * kibibytes));
      };
      const stop = scene.repeat(1, limit, 200);
      const follow = (): void => {
        stop();
        group.limitMemory(null);
      };
      const said = { cause: /of its memory limit/, remedy: /Raise its memory limit/ };
      return { kind: "memory", member: "m0", ...said, follow };
    },
  },
]);
