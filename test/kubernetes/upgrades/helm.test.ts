/** docs/upgrade.md from 0.1.0 and back, for an installation from Helm. That build reads only store format 1. */
import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { QUORATE_VERSION } from "../../../src/base/version.ts";
import { NO_BUILDS, releasedBuild } from "../support/builds.ts";
import { NO_REGISTRY } from "../support/image.ts";
import { PAGE, STEP_MS_MAX, Upgrade } from "../support/upgrade.ts";

const USER_IS_READY = "kubectl wait quorateuser/web --for=condition=Ready --timeout=2m";

describe("9eda67a4, installed with Helm", { skip: NO_BUILDS || NO_REGISTRY }, () => {
  const upgrade = new Upgrade("e2e-upgrade-helm");
  const { cluster, newImage } = upgrade;
  const [oldImage, secondImage] = [upgrade.image("0.1.0"), upgrade.image("0.2.0")];
  const [thirdImage, fourthImage] = [upgrade.image("0.3.0"), upgrade.image("0.4.0")];
  const fifthImage = upgrade.image("0.5.0");
  const { image, source } = releasedBuild("9eda67a4");

  before(async () => {
    await upgrade.start(async () => {
      await upgrade.type(`buildah push ${image.name} docker://${oldImage.name}`);
      const second = releasedBuild("c00d1e95").image;
      await upgrade.type(`buildah push ${second.name} docker://${secondImage.name}`);
      const third = releasedBuild("f4ed1419").image;
      await upgrade.type(`buildah push ${third.name} docker://${thirdImage.name}`);
      const fourth = releasedBuild("64cfac89").image;
      await upgrade.type(`buildah push ${fourth.name} docker://${fourthImage.name}`);
      const fifth = releasedBuild("f4af8784").image;
      await upgrade.type(`buildah push ${fifth.name} docker://${fifthImage.name}`);
      const flags = `--namespace quorate-system --create-namespace --set image.repository=${oldImage.repository} --wait`;
      await upgrade.type(`helm install quorate-operator charts/quorate-operator ${flags}`, {
        cwd: source,
      });
      const podTemplate = { metadata: { annotations: { "example.test/of": "a person" } } };
      const server = { heartbeatInterval: "150ms", electionTimeout: "1500ms" };
      await cluster.make({ version: oldImage.tag, replicas: 3, podTemplate, server });
    });
    await upgrade.type(`kubectl create -f manifests/samples/user.yaml; ${USER_IS_READY}`, {
      cwd: source,
    });
    await cluster.task("defragment", { defragment: {} }, STEP_MS_MAX);
  });
  after(async () => {
    // The user goes first, while its cluster and the operator can still finalize it.
    await upgrade.type("kubectl delete quorateusers --all").finally(() => upgrade.stop());
  });

  it("upgrades its operator with the printed command, and no member restarts", () =>
    upgrade.changeOperator(newImage, async () => {
      const output = await upgrade.type(PAGE.deploy, { exitCode: 1 });
      assert.match(output, /\/kv runs 0\.1\.0, .* to 0\.2 first/);
      await upgrade.type(/^ {2}helm .*/m.exec(output)?.[0] ?? assert.fail(output));
    }));

  it("has the new definitions, which accept its resources and the old samples", async () => {
    await upgrade.type(`kubectl diff --server-side --force-conflicts -f manifests/crd
      kubectl patch qc kv --type=merge -p '{"spec": {"unsafe": {"usersWithoutAuth": true}}}'
      kubectl label qc,quorateusers,quoratetasks --all example.test/seen-by=person
      kubectl patch quorateuser web --type=merge -p '{"spec": {"permissions": []}}'
      ${USER_IS_READY}
      kubectl wait quoratetask/defragment --for=jsonpath={.status.phase}=Complete
      kubectl create --dry-run=server --namespace=default -f '${source}/manifests/samples'`);
  });

  it("has a CA that its volumes keep", async () => {
    const owners = await upgrade.type(
      "kubectl get secret kv-ca -o 'jsonpath={.metadata.ownerReferences[*].name}'",
    );
    assert.equal(owners, "kv data-kv-0 data-kv-1 data-kv-2");
  });

  it("refuses to skip 0.2.0, and says what to do", async () => {
    await upgrade.assertRefuses(QUORATE_VERSION, /after 0\.1\.0: go to 0\.2 first/, oldImage);
    await cluster.patch({ version: oldImage.tag });
    await cluster.ready(STEP_MS_MAX);
  });

  it("rolls back an upgrade whose first member does not start", () =>
    upgrade.failAndRollBack(oldImage, secondImage));

  it("upgrades its members through 0.2.0, 0.3.0, 0.4.0, and 0.5.0", async () => {
    await upgrade.type(PAGE.membersFromFirst);
    await upgrade.assertMembersRun(secondImage);
    await upgrade.type(PAGE.membersFromSecond);
    await upgrade.assertMembersRun(thirdImage);
    await upgrade.type(PAGE.membersFromThird);
    await upgrade.assertMembersRun(fourthImage);
    await upgrade.type(PAGE.membersFromFourth);
    await upgrade.assertMembersRun(fifthImage);
    await upgrade.type(PAGE.members);
    await upgrade.assertMembersRun(newImage);
  });

  it("refuses the way back from 0.2.0 before a member stops, once a store has format 2", async () => {
    for (const earlier of [fifthImage, fourthImage, thirdImage]) {
      await upgrade.type(PAGE.membersBack.replace(fifthImage.tag, earlier.tag));
      await upgrade.assertMembersRun(earlier);
    }
    // Without the flag, members would convert after 30 minutes.
    const server = { extraArgs: { "store-format": "2" } };
    await cluster.patch({ version: secondImage.tag, server });
    await cluster.ready(STEP_MS_MAX);
    await upgrade.assertRefuses(oldImage.tag, /cannot read store format 2/, secondImage);
  });

  it("goes back after a conversion", async () => {
    await upgrade.type(PAGE.convert);
    await upgrade.type(PAGE.membersBackToFirst);
    await upgrade.assertMembersRun(oldImage);
  });

  it("gets its old operator back", () =>
    upgrade.changeOperator(oldImage, () => upgrade.type(PAGE.helmBack)));
});
