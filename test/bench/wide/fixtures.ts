/**
 * What rows need before they are timed. A row names a fixture as `$name`, which stands for its result. What a fixture sets up
 * lasts for one repetition, unless the scene keeps it.
 */
import { cpSync, mkdirSync, rmSync, writeFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { type Cluster, freePorts, restoreFlags } from "../../support/cluster.ts";
import { Pki } from "../../support/tls.ts";
import { until } from "../../support/tools.ts";
import { startCluster } from "../comparison.ts";
import { send, timeCommand } from "./meter.ts";
import { ALL, HUNDREDTH, type Scene, TENTH } from "./scene.ts";

/** The same in decimal and in hexadecimal notation. */
export const LEASE = 7n;
export const ROOT = { name: "root", password: "secret" };
const BEFORE_REST_MS = 60_000;

export function base64(text: string): string {
  return Buffer.from(text).toString("base64");
}

/** A path that does not exist yet. */
function file(scene: Scene): string {
  const path = scene.newPath();
  scene.repetition.defer(() => rmSync(path, { recursive: true, force: true }));
  return path;
}

function copyOf(scene: Scene, source: string): string {
  const path = file(scene);
  cpSync(source, path, { recursive: true });
  return path;
}

async function unusedUrl(): Promise<string> {
  return `http://127.0.0.1:${(await freePorts(1))[0]}`;
}

function ctl(scene: Scene, endpoint: string, line: string): Promise<unknown> {
  return timeCommand(scene, `ctl --endpoints=${endpoint} ${line}`);
}

function snapshot(scene: Scene): Promise<string> {
  return scene.keep("snapshot", async () => {
    const path = scene.newPath();
    await ctl(scene, scene.cluster.endpoints, `snapshot save ${path}`);
    return path;
  });
}

/** A copy of the member's data directory. */
function stopped(scene: Scene): Promise<string> {
  return scene.keep("stopped", async () => {
    const [path, member] = [scene.newPath(), scene.cluster.member(0)];
    await member.stop("SIGTERM");
    cpSync(member.dataDir, path, { recursive: true });
    await scene.start(scene.cluster);
    await scene.client.kv.count({ prefix: ALL });
    return path;
  });
}

/** Runs the archiver until the newest revision can be restored. */
export async function timeArchiver(scene: Scene, folder: string): ReturnType<typeof timeCommand> {
  mkdirSync(folder, { recursive: true });
  const revision = await scene.revision();
  const url = new URL("/status", await unusedUrl());
  const isRestorable = async (): Promise<boolean> => {
    await sleep(45);
    const status = await (await fetch(url).catch(() => null))?.json();
    return Boolean(status?.restorableFrom) && status.revision >= revision;
  };
  const source = `--endpoints=${scene.cluster.member(0).clientUrl} --interval=1s`;
  const flags = `--store-dir=${folder} --cluster=kv ${source} --host=127.0.0.1 --port=${url.port}`;
  return await timeCommand(scene, `archive run ${flags}`, { until: isRestorable });
}

async function lease({ client: { leases }, repetition }: Scene): Promise<bigint> {
  await leases.grant(3600, { id: LEASE });
  repetition.defer(async () => {
    if ((await leases.timeToLive(LEASE)).ttl >= 0) await leases.revoke(LEASE);
  });
  return LEASE;
}

/** Removes the members that a row adds. */
function peerUrl({ client: { cluster }, repetition }: Scene): Promise<string> {
  repetition.defer(async () => {
    for (const { id, isLearner } of await cluster.list()) if (isLearner) await cluster.remove(id);
  });
  return unusedUrl();
}

/** The row runs on a new cluster without data, because it cannot be undone. */
async function spare(scene: Scene, members = 1): Promise<void> {
  scene.enter(await scene.start(await scene.prepare(members)));
}

async function root(scene: Scene): Promise<void> {
  const { auth } = scene.client;
  await scene.keep("root", async () => {
    await auth.addUser(ROOT.name, ROOT.password);
    await auth.addRole("root");
    await auth.grantRole(ROOT.name, "root");
  });
  const asRoot = scene.connect({ user: ROOT }).auth;
  scene.repetition.defer(() => asRoot.disable());
}

/** Returns the endpoint of a standby that has caught up. */
async function standby(scene: Scene): Promise<string> {
  const [seed, primary, cluster] = [file(scene), scene.cluster, await scene.prepare()];
  await ctl(scene, primary.endpoints, `snapshot save ${seed}`);
  const flags = restoreFlags(cluster.member(0)).join(" ");
  await timeCommand(scene, `snapshot restore ${seed} --follow=quorate ${flags}`);
  await scene.start(cluster, `--follow-endpoints=${primary.member(0).clientUrl}`);
  scene.repetition.defer(async () => {
    await cluster.kill();
    await ctl(scene, primary.endpoints, "alarm disarm --unfreeze");
  });
  return cluster.endpoints;
}

export const FIXTURES = {
  endpoint: (scene) => scene.cluster.endpoints,
  url: (scene) => scene.cluster.member(0).clientUrl,
  value: (scene) => scene.newValue(),
  revision: (scene) => scene.revision(),
  file,
  snapshot,
  /** For commands that may change their input. */
  snapshotCopy: async (scene) => copyOf(scene, await snapshot(scene)),
  stopped,
  stoppedCopy: async (scene) => copyOf(scene, await stopped(scene)),
  /** The flags with which a restore creates a member. */
  newMember: async (scene) => restoreFlags((await scene.prepare()).member(0)).join(" "),
  /** The flags that name an archive that is up to date. */
  async archive(scene) {
    const folder = await scene.keep("archive", async () => scene.newPath());
    await scene.keep(`archive at ${await scene.revision()}`, () => timeArchiver(scene, folder));
    return `--store-dir=${folder} --cluster=kv`;
  },
  /** The revision of a tenth of the keys, which were just written again. */
  rewritten: (scene) => scene.write(TENTH),
  /** A document with a tenth of the keys. */
  async exported(scene) {
    const path = file(scene);
    await ctl(scene, scene.cluster.endpoints, `export ${TENTH} ${path} --format=json`);
    return path;
  },
  /** A tenth of the keys was just deleted. The result is a file from which they can be loaded. */
  async deleted(scene) {
    await scene.write(TENTH);
    const [path, { rows }] = [file(scene), await scene.client.kv.getAll({ prefix: TENTH })];
    const lines = rows.map(({ key, value }) => ({
      key: scene.library.toText(key),
      value: scene.library.toText(value),
    }));
    writeFileSync(path, lines.map((line) => `${JSON.stringify(line)}\n`).join(""));
    await scene.client.kv.delete({ prefix: TENTH });
    return path;
  },
  lease,
  /** A lease with a hundredth of the keys. */
  async fullLease(scene) {
    await scene.write(HUNDREDTH, { lease: await lease(scene) });
    return LEASE;
  },
  /** The key of a lock that is held. */
  async locked(scene) {
    const body = `{"name":"${base64("door")}","lease":${await lease(scene)}}`;
    return JSON.parse(await send(scene, "/v3/lock/lock", body)).key;
  },
  /** The leader of the election `chair`, as JSON. */
  async elected(scene) {
    const body = `{"name":"${base64("chair")}","lease":${await lease(scene)},"value":"bWU="}`;
    return JSON.stringify(JSON.parse(await send(scene, "/v3/election/campaign", body)).leader);
  },
  /** The user `ann` has the role `staff`, which may read `k`. The role `guest` has nothing. */
  async accounts({ client: { auth }, repetition }) {
    await auth.addUser("ann", null);
    for (const role of ["staff", "guest"]) await auth.addRole(role);
    await auth.grantRole("ann", "staff");
    await auth.grantPermission("staff", "read", "k");
    repetition.defer(async () => {
      for (const user of await auth.users()) if (user !== "root") await auth.deleteUser(user);
      for (const role of await auth.roles()) if (role !== "root") await auth.deleteRole(role);
    });
  },
  /** Authentication can be enabled. */
  root,
  /** Authentication is enabled. The result is a token of root. */
  async token(scene) {
    await root(scene);
    await scene.client.auth.enable();
    return JSON.parse(await send(scene, "/v3/auth/authenticate", JSON.stringify(ROOT))).token;
  },
  peerUrl,
  /** The ID of a learner that was never started. */
  learner: async (scene) =>
    (await scene.client.cluster.add([await peerUrl(scene)], { learner: true })).id,
  spare: (scene) => spare(scene),
  /** The ID of a learner that has caught up. */
  async readyLearner(scene) {
    await spare(scene);
    const learner = await scene.cluster.prepareMember();
    const { id } = await scene.client.cluster.add([learner.peerUrl], { learner: true });
    scene.cluster.join(learner);
    await scene.client.kv.put("joined", "yes");
    const { kv } = scene.connect({ endpoints: [learner.clientUrl] });
    const read = () => kv.get("joined", { serializable: true, timeoutMs: 200 }).catch(() => null);
    await until("the learner has caught up", 30_000, async () => (await read()) !== null);
    return id;
  },
  /** The ID of a follower in a cluster whose first member leads. */
  async follower(scene) {
    await spare(scene, 2);
    const { maintenance, endpoints } = scene.client;
    const statuses = await Promise.all(
      endpoints.map((endpoint) => maintenance.status({ endpoint })),
    );
    const [first, second] = statuses.map(({ header }) => header.memberId);
    if (statuses[0].leader !== first) await maintenance.moveLeader(first);
    return second;
  },
  /** The version to which a new cluster can be downgraded. */
  async older(scene) {
    await spare(scene);
    const [major, minor] = (await scene.client.maintenance.status()).version.split(".");
    return `${major}.${Number(minor) - 1}`;
  },
  async downgrading(scene) {
    const version = await FIXTURES.older(scene);
    await scene.client.maintenance.downgrade("enable", version);
  },
  standby,
  /** The cluster has handed over to its standby. */
  async switched(scene) {
    await spare(scene);
    const endpoint = await standby(scene);
    await scene.cluster.bounce(scene.cluster.member(0), `--follow-endpoints=http://${endpoint}`);
    await ctl(scene, endpoint, "follow switch");
  },
  /** A new member, and three with mutual TLS, which have had no request for a minute. */
  resting: (scene) =>
    scene.keep("resting", async (): Promise<Record<"one" | "three", Cluster>> => {
      const start = async (setting: Parameters<typeof startCluster>[1]): Promise<Cluster> =>
        scene.lifetime.use(await startCluster(scene.side, setting));
      const one = await start({ members: 1 });
      const three = await start({ members: 3, tls: new Pki(scene.newPath()), httpApart: true });
      await sleep(BEFORE_REST_MS);
      return { one, three };
    }),
} satisfies Record<string, (scene: Scene) => unknown>;

export type Fixture = keyof typeof FIXTURES;
/** The results of a row's fixtures. */
export type Given = { readonly [Name in Fixture]?: Awaited<ReturnType<(typeof FIXTURES)[Name]>> };
