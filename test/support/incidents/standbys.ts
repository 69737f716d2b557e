/** A cluster and its standby. */
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { followFlag, startStandby } from "../following.ts";
import { command } from "../command-io.ts";
import { prepare, type Scene, type Series, series, type Setting } from "./scene.ts";

const ROOT = "--user=root:secret";

/** `doctor` examines the first scene, which is the one that follows at the start. Each cluster knows the other. */
const withStandby: Setting<Pair> = async (parent, body) => {
  const options = { members: 1, flags: ["--bcrypt-cost=4"] };
  const [first, second] = [await prepare(parent, options), await prepare(parent, options)];
  const passwordFile = join(second.cluster.folder, "password");
  writeFileSync(passwordFile, "secret");
  const login = ["--follow-user=root", `--follow-password-file=${passwordFile}`];
  const start = (scene: Scene): Promise<void> =>
    scene.start(
      scene.cluster.member(0),
      followFlag((scene === first ? second : first).cluster),
      ...login,
    );
  await first.cluster.use(async () => {
    await start(first);
    await first.ctl("user", "add", "root:secret");
    const flags = [followFlag(first.cluster), ...login];
    const meanwhile = async (): Promise<void> => {
      await first.ctl("auth", "enable");
    };
    const { cluster } = second;
    await startStandby(first.cluster, { kind: "quorate", cluster, flags, meanwhile });
    second.checker = null;
    for (const scene of [first, second]) scene.ctlFlags = [ROOT];
    await cluster.use(() => body(second, { other: first, passwordFile, start }));
  });
};

interface Pair {
  readonly other: Scene;
  readonly passwordFile: string;
  /** Starts the only member of one of the two, with the flags that name the other. */
  readonly start: (scene: Scene) => Promise<void>;
}

/** Whether a write to `primary` arrives at `standby`. */
function copies(primary: Scene, standby: Scene): () => Promise<boolean> {
  return async () => {
    const value = `${Date.now()}`;
    await command(["ctl", ...primary.args, "put", "copied", value]);
    return (await command(["ctl", ...standby.args, "get", "copied"])).stdout.includes(value);
  };
}

export const STANDBYS: Series = series("a standby", withStandby, [
  {
    title: "a standby has a wrong password, and copies nothing",
    alerts: ["StandbyBehind"],
    async stage(scene, { other, passwordFile, start }) {
      writeFileSync(passwordFile, "outdated");
      await start(scene);
      return {
        kind: "following",
        member: null,
        cause: /copying nothing.*authentication failed/,
        remedy: /password and certificate files/,
        follow: () => writeFileSync(passwordFile, "secret"),
        isServing: copies(other, scene),
      };
    },
  },
  {
    title: "the primary of a standby is down",
    async stage(scene, { other, start }) {
      await other.cluster.member(0).stop("SIGTERM");
      const said = { cause: /copying nothing.*ECONNREFUSED/, remedy: /Start the followed cluster/ };
      return {
        kind: "following",
        member: null,
        ...said,
        follow: () => start(other),
        isServing: copies(other, scene),
      };
    },
  },
  {
    title: "the primary has come back with an empty disk",
    alerts: ["StandbyDiffers"],
    async stage(scene, { other }) {
      const lost = other.cluster.member(0);
      await lost.stop("SIGKILL");
      rmSync(lost.dataDir, { recursive: true });
      await other.start(lost);
      const follow = async (): Promise<void> => {
        await lost.stop("SIGKILL");
        await scene.ctl("follow", "promote", "--acknowledge-data-loss");
        await scene.start(scene.cluster.member(0));
      };
      return {
        kind: "following",
        member: null,
        cause: /has diverged/,
        remedy: /promote this one/,
        follow,
      };
    },
  },
]);

export const TAKEOVERS: Series = series("takeovers", withStandby, [
  {
    title: "a cluster cannot reach the one from which it has taken over",
    alerts: ["WriterUnconfirmed"],
    async stage(scene, { other, start }) {
      await scene.ctl("follow", "switch");
      await other.cluster.member(0).stop("SIGTERM");
      const said = {
        cause: /cannot check whether the cluster at --follow-endpoints/,
        remedy: /Start or repair the other cluster/,
      };
      return { kind: "secondWriter", member: null, ...said, follow: () => start(other) };
    },
  },
  {
    title: "a cluster is frozen, because its standby has taken over",
    alerts: ["ClusterCutOff"],
    async stage(scene, { other }) {
      await other.ctl("follow", "begin");
      await other.ctl("follow", "switch");
      const said = { cause: /another cluster has taken over/, remedy: /follow begin/ };
      const follow = (): Promise<string> => scene.ctl("follow", "begin");
      return { kind: "frozen", member: null, ...said, follow, isServing: copies(other, scene) };
    },
  },
  {
    title: "a lost primary returns, and its promoted standby has a wrong password for it",
    alerts: ["TwoWriters"],
    async stage(scene, { other, passwordFile }) {
      const lost = other.cluster.member(0);
      await lost.stop("SIGKILL");
      await scene.ctl("follow", "promote", "--acknowledge-data-loss");
      writeFileSync(passwordFile, "outdated");
      // Without the flag, it cannot learn of the promotion.
      await other.start(lost);
      const follow = (): Promise<void> =>
        lost.stop("SIGTERM").then(() => scene.start(scene.cluster.member(0)));
      const said = {
        cause: /another cluster with the same history/,
        remedy: /Stop one of the two/,
      };
      return { kind: "secondWriter", member: null, ...said, follow };
    },
  },
]);
