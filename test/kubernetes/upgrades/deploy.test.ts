/** docs/upgrade.md from 0.5.0 and back, for an installation from `npm run deploy`, whose cluster has no `spec.version`. */
import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import type { Journal } from "../../../operator/cluster/model/journal.ts";
import { until } from "../../support/tools.ts";
import { NO_BUILDS, releasedBuild } from "../support/builds.ts";
import { type ImageName, NO_REGISTRY, parseImage } from "../support/image.ts";
import { PAGE, STEP_MS_MAX, Upgrade } from "../support/upgrade.ts";

describe("0.5.0, installed with npm run deploy", { skip: NO_BUILDS || NO_REGISTRY }, () => {
  const upgrade = new Upgrade("e2e-upgrade-deploy");
  const { cluster, newImage } = upgrade;
  const deployOld = (): Promise<string> =>
    upgrade.type(PAGE.deploy, { cwd: releasedBuild("f4af8784").source });
  /** Its tag has hashes that the release's command chooses. */
  let oldImage: ImageName;

  before(async () => {
    await upgrade.start(deployOld);
    oldImage = parseImage((await cluster.get()).status?.image ?? "");
  });
  after(() => upgrade.stop());

  it("upgrades its operator, which restarts no member, and then its members", async () => {
    await upgrade.type("kubectl create secret generic root --from-literal=password=of-the-test");
    const auth = { rootSecretRef: { name: "root" } };
    const pinned = await cluster.sibling("pinned", { replicas: 3, version: oldImage.tag, auth });
    await pinned.ready(STEP_MS_MAX);
    const lives = await pinned.lives();
    await upgrade.changeOperator(newImage, async () => {
      const output = await upgrade.type(PAGE.deploy);
      assert.ok(output.includes(`{"spec":{"version":"${newImage.tag}"}}`), output);
    });
    // Only a new generation shows that the new operator has found nothing left to do.
    await pinned.patch({ clientService: { annotations: { operator: newImage.tag } } });
    await pinned.ready(STEP_MS_MAX);
    const haveAllAgreed = async (): Promise<boolean> => {
      const text = await upgrade.type("kubectl get cm pinned-journal -o jsonpath={.data.journal}");
      return Object.keys((JSON.parse(text) as Journal).comparison?.witnesses ?? {}).length === 3;
    };
    await until("the operator has compared the pinned members", STEP_MS_MAX, haveAllAgreed, 1_000);
    assert.deepEqual(await pinned.lives(), lives);
    await pinned.unmake();
    await upgrade.type(PAGE.members);
    await upgrade.assertMembersRun(newImage);
  });

  it("goes back with store format 2, without a task, and then to its old operator", async () => {
    assert.equal((await cluster.get()).status?.storeFormat, 2);
    await upgrade.type(PAGE.membersBack.replace('"0.5.0"', `"${oldImage.tag}"`));
    await upgrade.assertMembersRun(oldImage);
    await upgrade.changeOperator(oldImage, deployOld);
  });
});
