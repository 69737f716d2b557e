/** The order in which new users try the ways to install. Only a kubelet expands the variables of the kustomization. */
import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, relative } from "node:path";
import { after, before, describe, it } from "node:test";
import { DEFAULT_REPOSITORY } from "../../../operator/runtime/config.ts";
import { until } from "../../support/tools.ts";
import { ROOT } from "../../support/scan.ts";
import { ClusterUnderTest } from "../support/cluster.ts";
import { IMAGE } from "../support/image.ts";
import { kubectl } from "../support/kubectl.ts";
import { OPERATOR_NAMESPACE, helm, operatorPods, uninstallOperator } from "../support/operator.ts";

const STEP_MS_MAX = 180_000;
const IN_NAMESPACE = `--namespace=${OPERATOR_NAMESPACE}`;

describe("an operator that is installed in one way after another", () => {
  const folder = mkdtempSync(join(tmpdir(), "install-"));
  let cluster: ClusterUnderTest | undefined;

  before(uninstallOperator);
  after(async () => {
    rmSync(folder, { recursive: true });
    await cluster?.remove();
    await uninstallOperator();
  });

  it("does not pull the default image of the plain manifest", async () => {
    await kubectl(["apply", "-f", join(ROOT, "manifests/install.yaml")]);
    const isRefused = async () =>
      JSON.stringify(await operatorPods()).includes("ErrImageNeverPull");
    await until("the kubelet refuses to pull", STEP_MS_MAX, isRefused, 500);
  });

  it("gives the kustomization's image to new members", async () => {
    const images = [{ name: DEFAULT_REPOSITORY, newName: IMAGE.repository, newTag: IMAGE.tag }];
    const resources = [relative(folder, join(ROOT, "manifests"))];
    writeFileSync(join(folder, "kustomization.yaml"), JSON.stringify({ resources, images }));
    await kubectl(["apply", "--server-side", "-k", folder]);
    await kubectl([IN_NAMESPACE, "rollout", "status", "deployment/quorate-operator"]);
    cluster = await ClusterUnderTest.create("e2e-ways", { replicas: 1, version: undefined });
    assert.equal((await cluster.ready(STEP_MS_MAX)).status?.image, IMAGE.name);
  });

  it("is taken over by Helm, and restarts no member", async () => {
    const [lives, oldPods] = [await cluster.lives(), await operatorPods()];
    const chart = join(ROOT, "charts/quorate-operator");
    const image = `--set=image.repository=${IMAGE.repository},image.tag=${IMAGE.tag}`;
    const flags = [IN_NAMESPACE, image, "--take-ownership", "--wait"];
    const { code, stderr } = await helm("install", "quorate-operator", chart, ...flags);
    assert.equal(code, 0, stderr);
    const pods = oldPods.map(({ metadata }) => `pod/${metadata.name}`);
    await kubectl([IN_NAMESPACE, "wait", "--for=delete", "--timeout=180s", ...pods]);
    await cluster.patch({ clientService: { annotations: { operator: "helm" } } });
    await cluster.ready(STEP_MS_MAX);
    assert.deepEqual(await cluster.lives(), lives);
  });
});
