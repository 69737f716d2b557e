/** Disks that are lost, emptied, or damaged, and data that differs: the procedures of docs/recovery.md. */
import assert from "node:assert/strict";
import { renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { ADDS_AT_ONCE } from "../upgrade-cluster.ts";
import { initialClusterOf, type Member, restoreFlags } from "../cluster.ts";
import { divert, flip } from "../damage.ts";
import { until } from "../tools.ts";
import { command } from "../command-io.ts";
import { plain, type Scene, type Series, series, WAIT_MS } from "./scene.ts";

/** Otherwise the members could notice a difference before the doctor does. */
const UNCOMPARED = "--compare-interval=0";
const REBUILD = ["--corruption-repair", "--feature-gates=InitialCorruptCheck=true"];
const JOIN = "--initial-cluster-state=existing";

function empty({ dataDir }: Member): void {
  rmSync(dataDir, { recursive: true, force: true });
}

/** In the third block, which later writes follow. */
function damageLog({ dataDir }: Member): void {
  flip(join(dataDir, "member", "wal", "0000000000000001.wal"), 2 * 4096 + 50);
}

async function putSome(scene: Scene): Promise<void> {
  const client = scene.clientOf(...scene.cluster.members);
  for (let at = 0; at < 20; at++) await client.kv.put(`some/${at}`, "v".repeat(200));
}

async function add(scene: Scene, member: Member, running: readonly Member[]): Promise<void> {
  await scene.ctl("member", "add", member.name, `--peer-urls=${member.peerUrl}`);
  const initial = initialClusterOf([...running, member]);
  await scene.cluster.bounce(member, JOIN, `--initial-cluster=${initial}`);
}

async function replace(scene: Scene, member: Member): Promise<void> {
  const others = scene.cluster.members.filter((other) => other !== member);
  await member.stop("SIGKILL");
  await scene.ctl("member", "remove", await scene.idOf(member));
  empty(member);
  await add(scene, member, others);
}

async function makeDiffer(scene: Scene, member: Member, key: string): Promise<void> {
  await scene.clientOf(member).kv.put(key, "value");
  await member.stop("SIGTERM");
  await divert(member.dataDir, key);
}

export const DAMAGE: Series = series("damaged data", plain({}), [
  {
    title: "a member with a damaged log was rebuilt",
    alerts: ["MemberRebuilt"],
    async stage(scene) {
      const member = scene.cluster.member(2);
      await putSome(scene);
      await member.stop("SIGTERM");
      damageLog(member);
      await scene.cluster.bounce(member, "--corruption-repair");
      const said = {
        cause: /damaged, and was rebuilt/,
        remedy: /Replace the disk if it happens again/,
      };
      return { kind: "damaged", member: "m2", ...said, follow: null };
    },
  },
  {
    title: "a member exits because its log is damaged",
    async stage(scene) {
      const member = scene.cluster.member(1);
      await putSome(scene);
      await member.stop("SIGTERM");
      damageLog(member);
      using _excuse = member.mayExit();
      await scene.start(member);
      await member.exited;
      const follow = async (): Promise<void> => {
        assert.match(member.logTail(), /--corruption-repair/);
        await scene.start(member, "--corruption-repair");
      };
      return {
        kind: "down",
        member: "m1",
        cause: /nothing listens/,
        remedy: /last log line/,
        follow,
      };
    },
  },
]);

/** Only m0 is ever rebuilt, because the data of a rebuilt member does not count toward a majority. */
export const DIFFERENCES: Series = series("data that differs", plain({ flags: [UNCOMPARED] }), [
  {
    title: "a member's data differs, and no member has noticed",
    async stage(scene) {
      const member = scene.cluster.member(0);
      await makeDiffer(scene, member, "unnoticed");
      await scene.cluster.bounce(member);
      const said = { cause: /m0 differs from that of m1 and m2/, remedy: /rebuild the member/ };
      return {
        kind: "differs",
        member: "m0",
        ...said,
        follow: () => scene.start(member, ...REBUILD),
      };
    },
  },
  {
    title: "the leader finds that a member's data differs, and raises the alarm",
    alerts: ["MembersDiffer", "AlarmCorrupt"],
    async stage(scene) {
      const [member, ...others] = [0, 1, 2].map((at) => scene.cluster.member(at));
      assert.ok(member);
      for (const other of others) await scene.cluster.bounce(other, "--corrupt-check-time=2s");
      await makeDiffer(scene, member, "noticed");
      await scene.start(member, "--corrupt-check-time=2s");
      const follow = async (): Promise<void> => {
        const rebuilds = (): number => member.timesLogged("rebuilt this member");
        const before = rebuilds();
        await scene.start(member, ...REBUILD);
        await until("it is rebuilt", WAIT_MS, () => rebuilds() > before, 200);
        await scene.ctl("alarm", "disarm");
      };
      const said = { cause: /alarm CORRUPT/, remedy: /rebuild that member, and then disarm/ };
      return { kind: "differs", member: "m0", ...said, follow };
    },
  },
]);

export const LOST_DISKS: Series = series("lost disks", plain({ flags: [ADDS_AT_ONCE] }), [
  {
    title: "a member starts on an empty disk while another one is down",
    alerts: ["MemberSidelined"],
    async stage(scene) {
      const [emptied, absent] = [scene.cluster.member(1), scene.cluster.member(2)];
      await putSome(scene);
      await absent.stop("SIGTERM");
      await emptied.stop("SIGTERM");
      empty(emptied);
      await scene.start(emptied);
      const said = {
        cause: /suspended, because its disk is empty/,
        remedy: /once every voter is running/,
      };
      return { kind: "behind", member: "m1", ...said, follow: () => scene.start(absent) };
    },
  },
  {
    title: "a member's disk is lost",
    async stage(scene) {
      const member = scene.cluster.member(2);
      await member.stop("SIGKILL");
      empty(member);
      const said = { cause: /nothing listens/, remedy: /If its disk is lost, replace the member/ };
      return { kind: "down", member: "m2", ...said, follow: () => replace(scene, member) };
    },
  },
  {
    title: "a member is started as a cluster of its own",
    async stage(scene) {
      const member = scene.cluster.member(1);
      await member.stop("SIGTERM");
      empty(member);
      await scene.start(
        member,
        `--initial-cluster=m1=${member.peerUrl}`,
        "--initial-cluster-token=own",
      );
      const said = { cause: /another cluster answers/, remedy: /replace the member/ };
      return { kind: "down", member: "m1", ...said, follow: () => replace(scene, member) };
    },
  },
  {
    title: "a member is split off with --force-new-cluster while the others run",
    async stage(scene) {
      const member = scene.cluster.member(2);
      await scene.cluster.bounce(member, "--force-new-cluster");
      const said = {
        cause: /another cluster answers .* --force-new-cluster/,
        effect: /read and write different data/,
        remedy: /Stop that process now.* replace the member/,
      };
      return { kind: "down", member: "m2", ...said, follow: () => replace(scene, member) };
    },
  },
  {
    title: "two of three disks are lost for good",
    async stage(scene) {
      const [survivor, second, third] = [0, 1, 2].map((at) => scene.cluster.member(at));
      assert.ok(survivor && second && third);
      await Promise.all([second, third].map((member) => member.stop("SIGKILL")));
      const follow = async (): Promise<void> => {
        await scene.cluster.bounce(survivor, "--force-new-cluster");
        for (const member of [second, third]) empty(member);
        await add(scene, second, [survivor]);
        await add(scene, third, [survivor, second]);
      };
      const said = {
        cause: /m1 and m2 cannot be reached/,
        remedy: /lost for good, see docs\/recovery/,
      };
      return { kind: "noQuorum", member: null, ...said, follow };
    },
  },
]);

export const ONLY_MEMBER: Series = series("a single member", plain({ members: 1 }), [
  {
    title: "the only member finds its log damaged, and keeps serving",
    async stage(scene) {
      const member = scene.cluster.member(0);
      await scene.cluster.bounce(member, "--scrub-interval=1s");
      await putSome(scene);
      damageLog(member);
      const follow = async (): Promise<void> => {
        const file = join(scene.cluster.folder, "saved.db");
        await scene.ctl("snapshot", "save", file);
        await member.stop("SIGKILL");
        renameSync(member.dataDir, `${member.dataDir}.damaged`);
        const flags = restoreFlags(member, scene.cluster.initialCluster);
        assert.equal((await command(["snapshot", "restore", file, ...flags])).code, 0);
        await scene.start(member);
      };
      const said = {
        cause: /damaged data, and is still serving/,
        remedy: /restore that snapshot/,
      };
      return { kind: "damaged", member: "m0", ...said, follow };
    },
  },
]);

export const FOUNDER: Series = series(
  "a cluster that has grown from one member",
  plain({ members: 1, flags: [ADDS_AT_ONCE] }),
  [
    {
      title: "the founder starts another history on an empty disk, and is kept out",
      async stage(scene) {
        const { cluster } = scene;
        const founder = cluster.member(0);
        while (cluster.members.length < 3) {
          const running = [...cluster.members];
          await add(scene, await cluster.prepareMember(), running);
        }
        await putSome(scene);
        await founder.stop("SIGTERM");
        empty(founder);
        await scene.start(founder);
        const said = { cause: /kept out/, remedy: /Then replace the member/ };
        return { kind: "differs", member: "m0", ...said, follow: () => replace(scene, founder) };
      },
    },
  ],
);
