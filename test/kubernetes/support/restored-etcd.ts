/** A standby whose etcd comes back without the newest write, at a higher and compacted revision. */
import assert from "node:assert/strict";
import type { TestContext } from "node:test";
import type { SetAsideStatus } from "../../../operator/api/gen/types.ts";
import type { KubeObject } from "../../../operator/kube/api.ts";
import { POD } from "../../../operator/kube/resources.ts";
import { api } from "./api.ts";
import { ClusterUnderTest } from "./cluster.ts";
import { createNamespace, installOperator } from "./operator.ts";
import { DATA, startPrograms } from "./program.ts";
import { Toolbox } from "./toolbox.ts";

const DONE_MS_MAX = 360_000;

export interface Standby {
  readonly cluster: ClusterUnderTest;
  /** Resolves with "today", which only the standby has, or with "yesterday" after a new seed. */
  readonly order: () => Promise<string>;
  /** Makes the standby follow the etcd that was restored. */
  readonly restoreEtcd: () => Promise<void>;
  /** Waits until the status lists this many copies, and the cluster is ready. */
  readonly listed: (count: number) => Promise<readonly SetAsideStatus[]>;
}

/** Each etcd has the same cluster ID, because it has the same flags. Resolves with its URL. */
async function startEtcd(namespace: string, name: string): Promise<string> {
  const urls = [
    "--listen-client-urls=http://0.0.0.0:2379",
    "--advertise-client-urls=http://etcd:2379",
  ];
  const command = ["etcd", `--data-dir=${DATA}/etcd`, ...urls];
  const programs = [{ name: "etcd", command, probe: { port: 2379, path: "/health" } }];
  await startPrograms({ namespace, name }, { programs, files: {} });
  const pod = await api.get<KubeObject & { status: { podIP: string } }>(POD, { namespace, name });
  return `http://${pod?.status.podIP}:2379`;
}

export async function startStandby(
  test: TestContext,
  namespace: string,
  spec: object = {},
): Promise<Standby> {
  await installOperator();
  await createNamespace(namespace);
  const [lost, restored] = await Promise.all([
    startEtcd(namespace, "lost"),
    startEtcd(namespace, "restored"),
  ]);
  const following = (url: string): object => ({ follow: { etcd: { endpoints: [url] } } });
  const cluster = await ClusterUnderTest.create(namespace, {
    replicas: 1,
    ...following(lost),
    ...spec,
  });
  test.after(() => cluster.remove());
  await cluster.untilCondition("Following", "True", DONE_MS_MAX);
  await cluster.ready(DONE_MS_MAX);
  const box = await Toolbox.start(cluster.ref);
  const at = (url: string, ...words: string[]): Promise<string> =>
    box.run("quorate", "ctl", `--endpoints=${url}`, ...words);
  const read = (...flags: string[]): Promise<string> =>
    box.ctl("get", "order", "--print-value-only", ...flags);
  await at(lost, "put", "order", "today");
  assert.equal(await read(), "today");
  for (let revision = 2; revision <= 6; revision++) await at(restored, "put", "order", "yesterday");
  await at(restored, "compact", "6");
  return {
    cluster,
    // A standby that cannot follow answers only serializable reads.
    order: () => read("--consistency=s"),
    restoreEtcd: () => cluster.patch(following(restored)),
    async listed(count) {
      await cluster.until(
        `${count} copies are set aside`,
        ({ status }) => (status?.setAside?.length ?? 0) === count,
        DONE_MS_MAX,
      );
      return (await cluster.ready(DONE_MS_MAX)).status?.setAside ?? [];
    },
  };
}
