/** docs/upgrade.md from 0.5.0 and back, for an installation from Helm. */
import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { NO_BUILDS, releasedBuild } from "../support/builds.ts";
import { NO_REGISTRY } from "../support/image.ts";
import { PAGE, STEP_MS_MAX, Upgrade } from "../support/upgrade.ts";

const USER_IS_READY = "kubectl wait quorateuser/web --for=condition=Ready --timeout=2m";

describe("0.5.0, installed with Helm", { skip: NO_BUILDS || NO_REGISTRY }, () => {
  const upgrade = new Upgrade("e2e-upgrade-helm");
  const { cluster, newImage } = upgrade;
  const oldImage = upgrade.image("0.5.0");
  const { image, source } = releasedBuild("f4af8784");

  before(async () => {
    await upgrade.start(async () => {
      await upgrade.type(`buildah push ${image.name} docker://${oldImage.name}`);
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

  it("refuses a version that is too old, and one that skips a minor version", async () => {
    await upgrade.assertRefuses("0.4.0", /too old, .* specify 0\.5\.0 or later/, oldImage);
    await cluster.patch({ version: oldImage.tag });
    await cluster.ready(STEP_MS_MAX);
    await upgrade.assertRefuses("0.7.0", /after 0\.5\.0: go to 0\.6 first/, oldImage);
    await cluster.patch({ version: oldImage.tag });
    await cluster.ready(STEP_MS_MAX);
  });

  it("rolls back an upgrade whose first member does not start", () =>
    upgrade.failAndRollBack(oldImage, newImage));

  it("upgrades its members", async () => {
    await upgrade.type(PAGE.members);
    await upgrade.assertMembersRun(newImage);
  });

  it("goes back", async () => {
    await upgrade.type(PAGE.membersBack);
    await upgrade.assertMembersRun(oldImage);
  });

  it("gets its old operator back", () =>
    upgrade.changeOperator(oldImage, () => upgrade.type(PAGE.helmBack)));
});
