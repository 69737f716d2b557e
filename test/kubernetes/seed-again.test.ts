// @needs prometheus, kubeload
// @shares
/** A standby whose etcd comes back without the newest write, at a higher and compacted revision. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { POD } from "../../operator/kube/resources.ts";
import { api } from "./support/api.ts";
import { ClusterUnderTest } from "./support/cluster.ts";
import { createNamespace, installOperator } from "./support/operator.ts";
import { Plugin } from "./support/plugin.ts";
import { DATA, NO_PROGRAMS, startPrograms } from "./support/program.ts";
import { Toolbox } from "./support/toolbox.ts";

const namespace = "e2e-seed-again";
const DONE_MS_MAX = 360_000;

/** Each etcd has the same cluster ID, because it has the same flags. Resolves with its URL. */
async function startEtcd(name) {
  const urls = [
    "--listen-client-urls=http://0.0.0.0:2379",
    "--advertise-client-urls=http://etcd:2379",
  ];
  const command = ["etcd", `--data-dir=${DATA}/etcd`, ...urls];
  const programs = [{ name: "etcd", command, probe: { port: 2379, path: "/health" } }];
  await startPrograms({ namespace, name }, { programs, files: {} });
  return `http://${(await api.get(POD, { namespace, name })).status.podIP}:2379`;
}

it(
  "a new seed sets the data aside, and the printed commands restore and delete it",
  { skip: NO_PROGRAMS },
  async () => {
    await installOperator();
    await createNamespace(namespace);
    const [lost, restored] = [await startEtcd("lost"), await startEtcd("restored")];
    const cluster = await ClusterUnderTest.create(namespace, {
      replicas: 1,
      follow: { etcd: { endpoints: [lost] } },
    });
    const listed = async (count) => {
      const isSo = ({ status }) => (status.setAside?.length ?? 0) === count;
      await cluster.until(`${count} copies are set aside`, isSo, DONE_MS_MAX);
      return (await cluster.ready(DONE_MS_MAX)).status.setAside;
    };
    try {
      await cluster.untilCondition("Following", "True", DONE_MS_MAX);
      await cluster.ready(DONE_MS_MAX);
      const box = await Toolbox.start(cluster.ref);
      const at = (url, ...words) => box.run("quorate", "ctl", `--endpoints=${url}`, ...words);
      const order = () => box.ctl("get", "order", "--print-value-only");
      await at(lost, "put", "order", "today");
      assert.equal(await order(), "today");
      for (let revision = 2; revision <= 6; revision++)
        await at(restored, "put", "order", "yesterday");
      await at(restored, "compact", "6");
      await cluster.patch({ follow: { etcd: { endpoints: [restored] } } });

      const [copy] = await listed(1);
      await cluster.untilCondition("Following", "True", DONE_MS_MAX);
      assert.equal(await order(), "yesterday");
      await new Plugin(namespace).shell(copy.restoreCommand);
      const copies = await listed(2);
      assert.equal(await order(), "today");
      for (const [at, { deleteCommand }] of copies.entries()) {
        await new Plugin(namespace).shell(deleteCommand);
        await listed(copies.length - at - 1);
      }
    } finally {
      await cluster.remove();
    }
  },
);
