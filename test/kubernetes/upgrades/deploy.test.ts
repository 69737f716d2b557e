/** docs/upgrade.md for an installation from `npm run deploy`, whose cluster has no `spec.version`. */
import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { NO_BUILDS, releasedBuild } from "../support/builds.ts";
import { NO_REGISTRY } from "../support/image.ts";
import { PAGE, Upgrade } from "../support/upgrade.ts";

describe("743dfa22, installed with npm run deploy", { skip: NO_BUILDS || NO_REGISTRY }, () => {
  const upgrade = new Upgrade("e2e-upgrade-deploy");
  const { cluster, oldImage, newImage } = upgrade;
  const deployOld = (): Promise<string> =>
    upgrade.type(PAGE.deploy, { cwd: releasedBuild("743dfa22").source });

  before(() => upgrade.start(deployOld));
  after(() => upgrade.stop());

  it("upgrades its operator, which restarts no member", () =>
    upgrade.changeOperator(newImage, async () => {
      const output = await upgrade.type(PAGE.deploy);
      assert.ok(output.includes(`{"spec":{"version":"${newImage.tag}"}}`), output);
    }));

  it("rolls back an upgrade whose first member does not start", () => upgrade.failAndRollBack());

  it("upgrades its members", async () => {
    await upgrade.type(PAGE.members);
    await upgrade.assertMembersRun(newImage);
  });

  it("goes back with store format 2, without a task", async () => {
    assert.equal((await cluster.get()).status?.storeFormat, 2);
    await upgrade.type(PAGE.membersBack);
    await upgrade.assertMembersRun(oldImage);
  });

  it("gets its old operator back", () => upgrade.changeOperator(oldImage, deployOld));
});
