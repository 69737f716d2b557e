/** The rows of the member itself: its start, and its costs at rest. */
import { renameSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { type Cluster, restoreFlags } from "../../support/cluster.ts";
import { ownMemoryMiB } from "../../support/usage.ts";
import { targetOf } from "../comparison.ts";
import type { Fixture } from "./fixtures.ts";
import { type Cost, sinceStart, timeCall, timeCommand, withMembers } from "./meter.ts";
import { fixed, type Operation, operation, type Row } from "./row.ts";
import { ALL, type Scene } from "./scene.ts";

const REST_MS = 5_000;
/** Long enough for a client to connect. */
const CONNECT_MS = 20;

function row(name: string, fixtures: readonly Fixture[], time: Operation["time"]): Row {
  return { name, covers: [], quorate: { fixtures, time }, etcd: { fixtures, time } };
}

async function timeStart(scene: Scene, cluster: Cluster, keys: number): Promise<Cost> {
  const { ms } = await timeCall(() => scene.start(cluster));
  const cost = { ms, ...sinceStart(cluster.member(0).pid) };
  scene.enter(cluster);
  const found = await scene.client.kv.count({ prefix: ALL });
  if (found !== keys) throw new Error(`the member has ${found} keys`);
  return cost;
}

export const MEMBER_ROWS: readonly Row[] = [
  row("start of a member", ["stoppedCopy"], async (scene, { stoppedCopy }) => {
    const cluster = await scene.prepare();
    renameSync(stoppedCopy, cluster.member(0).dataDir);
    return await timeStart(scene, cluster, scene.store.keys);
  }),
  row("restore and start", ["snapshot"], async (scene, { snapshot }) => {
    const cluster = await scene.prepare();
    const line = `snapshot restore ${snapshot} ${restoreFlags(cluster.member(0)).join(" ")}`;
    const restore = await timeCommand(scene, scene.isEtcd ? `etcdutl ${line}` : line);
    const start = await timeStart(scene, cluster, scene.store.keys);
    return { ...restore, ...start, ms: restore.ms + start.ms };
  }),
  ...fixed([
    row("start of a new member", [], async (scene) => timeStart(scene, await scene.prepare(), 0)),
    row("first transaction of a new member", [], async (scene) => {
      scene.enter(await scene.start(await scene.prepare()));
      await sleep(CONNECT_MS);
      const { compare, op } = scene.library;
      const create = scene.client.kv
        .txn()
        .if(compare.modRevision("k", "=", 0))
        .do(op.put("k", "v"));
      const commit = async (): Promise<boolean> => (await create.commit()).succeeded;
      return await operation([], () => timeCall(commit)).time(scene, {});
    }),
    row("anonymous memory at rest", ["resting"], async (_, { resting }) => ({
      memberMiB: ownMemoryMiB(targetOf(resting.one).pids),
    })),
    row("five seconds of three members at rest", ["resting"], (_, { resting }) =>
      withMembers(targetOf(resting.three).pids, () => sleep(REST_MS, {})),
    ),
  ]),
];
